//! Seeded projects that combine overrides, `extends`, `include`, profiles and files of variables.

use std::collections::{BTreeMap, BTreeSet};
use std::env;

use seedbed_compose::ProjectFlags;
use seedbed_sim::rng::{Purpose, Rng, Streams};

use super::docker::{self, Agreement};
use super::project::{FOLDER, Project};

/// Each of these folders has the same files of variables, with other values.
const FOLDERS: [&str; 4] = ["", "deploy/", "base/", "part/"];

/// Keys of a service, and their values. ` | ` separates those, and `#` becomes a new number.
const KEYS: [(&str, &str); 23] = [
    ("command", "[run, '#'] | run # $A | \"run '${B:-b #}'\" | [run, $COMPOSE_PROJECT_NAME]"),
    ("entrypoint", "[env] | env X=# | [] | ''"),
    ("environment", "[A=#, B] | [C, 'D=${A:-#}'] | {A: #, C: } | {B: '${C-#}', D: #.50} | [] | {}"),
    ("environment", "[A=1] | [A=2, A=#] | {A: !reset null} | {B: !override 0#} | {D: 0#8, SET: }"),
    ("env_file", "a.env | b.env | [a.env, b.env] | [b.env, a.env] | [./a.env] | [b.env, ./b.env]"),
    ("env_file", "[{path: r.env, format: raw}] | [{path: no.env, required: false}, '${E:-a}.env']"),
    ("volumes", "[./d#:/d] | ['./d:/d:ro', data:/data] | [/data] | [logs:/d, '../e#:/e:ro,rw']"),
    ("volumes", "[{type: bind, source: ./d#, target: /d}] | [{type: tmpfs, target: /e}] | []"),
    ("tmpfs", "/t# | [/t#, /u#] | ['/s:size=#m']"),
    ("secrets", "[one] | [two, one] | [{source: two, target: one}] | [{source: one, target: /k}]"),
    ("configs", "[conf] | [{source: conf, target: /c#}] | [{source: more, target: /conf}]"),
    (
        "networks",
        "[front] | [back, default] | {front: {aliases: [n#]}} | {back: } | {front: !reset }",
    ),
    ("healthcheck", "{test: check #} | {test: [CMD, c#], interval: #s} | {retries: #}"),
    ("healthcheck", "{disable: true} | {disable: false, timeout: 1m#s} | {test: !reset null}"),
    ("restart", "always | 'no' | 'on-failure:#' | unless-stopped"),
    ("deploy", "{replicas: 2} | {restart_policy: {max_attempts: #}} | {replicas: '${N:-1}'}"),
    ("ulimits", "{nofile: 500#} | {nofile: {soft: 600#, hard: 9000000}} | {memlock: -1}"),
    ("user", "u# | '${A:-#}' | ''"),
    ("working_dir", "/w# | /$COMPOSE_PROJECT_NAME"),
    ("read_only", "true | false | '${YES:-false}'"),
    ("stop_grace_period", "#s | 1m#s"),
    ("profiles", "[test] | [debug, test] | ['${PROFILE}'] | []"),
    ("labels", "[a=#] | {a: #} | {a: !reset null}"),
];
/// Most of these values are refused, so they must neither vanish nor stay by mistake.
const RARE_KEYS: [(&str, &str); 3] = [
    ("dns", "10.0.0.1 | 8.8.8.8 | [8.8.4.4] | []"),
    ("extra_hosts", "[hh=10.0.0.1] | ['hh:host-gateway'] | {hh: host-gateway}"),
    ("sysctls", "[a=1] | {} | []"),
];
/// The keys of a service that uses the service `d`.
const DEPENDENCIES: [(&str, &str); 3] = [
    ("depends_on", "[d] | {d: {condition: service_healthy}} | {d: !reset null} | []"),
    ("depends_on", "{d: {condition: service_completed_successfully, required: false}} | [d]"),
    ("links", "[d] | ['d:alias#']"),
];
const DEFINITIONS: &str = "A=a# | export B=\"b $A\\t#\" | C='$A #' | D=${B:-d}${SET} | A=$A.# | \
    B | C= | E=b | N=2 | YES=true | PROFILE=test | D: ${COMPOSE_PROJECT_NAME} | SET=lost";
const SETTINGS: [(&str, &str); 4] = [
    ("COMPOSE_PROJECT_NAME", "p# | "),
    ("COMPOSE_PROFILES", "test | debug, other | * | "),
    ("COMPOSE_DISABLE_ENV_FILE", "true | 0"),
    ("COMPOSE_ENV_FILES", "{folder}/a.env | {folder}/deploy/b.env,{folder}/a.env | "),
];
const RESOURCES: &str = "
volumes: {data: , logs: }
networks: {front: , back: }
secrets: {one: {file: a.env}, two: {environment: SET}}
configs: {conf: {content: 'x $A'}, more: {file: ./b.env}}
";
const CHANGED_RESOURCES: &str = "volumes: {logs: {name: data}} | volumes: {data: } | volumes: | \
    networks: {back: {name: front}} | configs: {conf: {content: y#}} | name: n# | \
    secrets: {one: !override {file: b.env}} | name: ${COMPOSE_PROJECT_NAME:-n#}";

struct Generator {
    rng: Rng,
    number: u32,
    project: Project,
    /// The keys that each service has in the main file. Compose allows only these to be empty.
    main_keys: BTreeMap<String, BTreeSet<&'static str>>,
}

impl Generator {
    fn one_in(&mut self, count: u64) -> bool {
        self.rng.below(count) == 0
    }

    fn choose(&mut self, choices: &str) -> String {
        self.number += 1;
        let choices = Vec::from_iter(choices.split(" | "));
        self.rng.pick(&choices).unwrap().replace('#', &self.number.to_string())
    }

    fn definitions(&mut self) -> String {
        (0..self.rng.below(5)).map(|_| self.choose(DEFINITIONS) + "\n").collect()
    }

    /// A service in one line. It extends one of `bases`, if any.
    fn service(&mut self, name: &str, bases: &str, keys: &[(&'static str, &str)]) -> String {
        let mut entries = BTreeMap::new();
        for &(key, values) in keys {
            let is_dependency = DEPENDENCIES.iter().any(|(other, _)| *other == key);
            if self.one_in(3) || (name == "d" && (is_dependency || key == "profiles")) {
                continue;
            }
            let is_in_main = self.main_keys.get(name).is_some_and(|keys| keys.contains(key));
            let value = self.choose(values);
            let value = match self.rng.below(12) {
                0 => "!reset null".to_owned(),
                1 if !value.contains("!reset") => format!("!override {value}"),
                2 | 3 if is_in_main && !["depends_on", "networks"].contains(&key) => String::new(),
                _ => value,
            };
            entries.insert(key, value);
        }
        if !bases.is_empty() && self.one_in(2) {
            entries.insert("extends", self.choose(bases));
        }
        if !self.main_keys.contains_key(name) {
            entries.insert("image", "image".to_owned());
            entries.insert("command", self.choose("[first, '#']"));
            let set = entries.iter().filter(|(_, value)| !value.contains("!reset"));
            self.main_keys.insert(name.to_owned(), set.map(|(key, _)| *key).collect());
        }
        let entries = Vec::from_iter(entries.iter().map(|(key, value)| format!("{key}: {value}")));
        format!("{{{} }}", entries.join(" , "))
    }

    /// A file with some of these services, each of which has a list of bases.
    fn file(&mut self, services: &[(&str, &str)], keys: &[(&'static str, &str)]) -> String {
        let shared = self.service("shared", "", keys);
        self.main_keys.remove("shared");
        let mut text = format!("x-{}: &shared {shared}\nservices:\n", self.choose("shared#"));
        for (name, bases) in services {
            let mut service = self.service(name, bases, keys);
            if *name != "d" && self.one_in(6) {
                service.insert_str(1, &self.choose("<<: *shared,  | <<: [*shared], "));
            }
            text += &format!("  {name}: {service}\n");
        }
        text
    }
}

/// A project uses only a few keys, so that its files often change the same ones.
fn generate(seed: u64) -> (Project, ProjectFlags) {
    let rng = Streams::new(seed).open(Purpose::Fault, 0);
    let mut make = Generator { rng, number: 0, project: Project::new(&[]), main_keys: [].into() };
    let mut keys = Vec::from_iter(KEYS.into_iter().chain(DEPENDENCIES).filter(|_| make.one_in(5)));
    keys.extend(RARE_KEYS.into_iter().filter(|_| make.one_in(12)));
    let mut flags = super::on_host();
    for folder in FOLDERS {
        let raw = make.choose("A='$B #'\nC | D=#\n B | SET");
        make.project.add(&format!("{folder}r.env"), raw);
        for name in ["a.env", "b.env", ".env"] {
            let mut text = make.definitions();
            if name == ".env" && make.one_in(3) {
                let (setting, values) = *make.rng.pick(&SETTINGS).unwrap();
                text += &format!("{setting}={}\n", make.choose(values).replace(FOLDER, "."));
            }
            if name != ".env" || !make.one_in(4) {
                make.project.add(&format!("{folder}{name}"), text);
            }
        }
    }

    let (home, up) = if make.one_in(3) { ("deploy/", "../") } else { ("", "") };
    let base = make.file(&[("x", "y | {file: ../part/z.yaml, service: z}"), ("y", "")], &keys);
    make.project.add("base/base.yaml", base);
    let base = make.file(&[("z", "")], &keys);
    make.project.add("part/z.yaml", base);
    let in_file = format!("{{file: {up}base/base.yaml, service: x}}");
    let bases = format!("b | {{service: b}} | {in_file}");
    let mut services = vec![("a", &*bases), ("b", &*in_file)];
    let mut main = RESOURCES.to_owned();
    if make.one_in(3) {
        let part = make.file(&[("c", "{file: ../base/base.yaml, service: y}")], &keys);
        make.project.add("part/compose.yaml", part);
        let changes = make.file(&[("c", "")], &keys);
        make.project.add("part/more.yaml", changes);
        let entry = make.choose(
            "@compose.yaml | {path: [@compose.yaml, @more.yaml]} | @compose.yaml, @compose.yaml | \
             {path: @compose.yaml, env_file: a.env} | {path: @compose.yaml, project_directory: @.}",
        );
        main += &format!("include: [{}]\n", entry.replace('@', &format!("{up}part/")));
        if make.one_in(2) {
            services.push(("c", "b"));
        }
    }
    main += &make.file(&[&services[..], &[("d", "")]].concat(), &keys);
    make.project.add(&format!("{home}compose.yaml"), main);

    let mut names = vec![format!("{home}compose.yaml")];
    for name in ["compose.override.yaml", "base/later.yaml", "compose.override.yml"] {
        if !make.one_in(3) {
            let mut text = make.file(&services, &keys) + &make.choose(CHANGED_RESOURCES);
            if make.one_in(6) {
                text += &format!("\n---\n{}", make.file(&services, &keys));
            }
            make.project.add(name, text);
            names.push(name.to_owned());
        }
    }
    match make.rng.below(if home.is_empty() { 5 } else { 3 }) {
        0 => flags.files = names.iter().map(Into::into).collect(),
        1 => {
            let separator = make.choose(": | ,");
            let shell = &mut make.project.shell;
            shell.insert("COMPOSE_FILE".to_owned(), names.join(&separator));
            shell.insert("COMPOSE_PATH_SEPARATOR".to_owned(), separator);
        }
        2 => {
            let text = format!("COMPOSE_FILE={}\n", names.join(":"));
            make.project.files.entry(".env".to_owned()).or_default().extend(text.bytes());
        }
        _ => {}
    }
    for (name, values) in SETTINGS.into_iter().chain([("A", "s# | "), ("C", "s#")]) {
        if make.one_in(8) {
            let value = make.choose(values);
            make.project.shell.insert(name.to_owned(), value);
        }
    }
    if make.one_in(8) {
        flags.env_files = vec!["b.env".into(), ".env".into()];
        make.project.files.entry(".env".to_owned()).or_default();
    }
    if keys.iter().any(|(key, _)| *key == "profiles") && make.one_in(2) {
        flags.profiles.push(make.choose("test | *"));
    }
    (make.project, flags)
}

#[test]
#[ignore = "needs docker-compose: run `cargo xtask audit compose/reader`"]
fn generated_projects_mean_the_same_as_in_docker_compose() {
    let program = docker::program().expect("SEEDBED_DOCKER_COMPOSE names the program");
    let seeds = env::var("SEEDBED_SEEDS").unwrap_or_else(|_| "0..200".to_owned());
    let (first, end) = seeds.split_once("..").expect("a range such as 0..200");
    let seeds = first.parse::<u64>().unwrap()..end.parse().unwrap();
    let (mut counts, mut wrong) = (BTreeMap::<Agreement, usize>::new(), Vec::new());
    for seed in seeds.clone() {
        let (project, flags) = generate(seed);
        match docker::compare(&program, &project.write(), &flags) {
            Ok(agreement) => *counts.entry(agreement).or_default() += 1,
            Err(difference) => {
                println!("seed {seed}: {difference}");
                if wrong.is_empty() {
                    println!("{project}--- arguments\n{flags:?}\n");
                }
                wrong.push(seed);
            }
        }
    }
    println!("{counts:?}");
    assert!(wrong.is_empty(), "these seeds differ: {wrong:?}");
    let same = counts.get(&Agreement::SameScenario).copied().unwrap_or_default();
    assert!(2 * same >= seeds.count(), "most projects were refused, so little was compared");
}
