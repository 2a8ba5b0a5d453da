//! A race that needs a stall, from the sweep to its explanation.

use serde_json::json;

use crate::programs::{PYTHON, assert_says, ready_folder, script_scenario};

/// The main thread sleeps instead of waiting for its worker.
const SLEEPS_AND_HOPES: &str = r#"
import _thread, os, time
for name in map(str, range(200)):
    _thread.start_new_thread(os.mkdir, (name,))
    time.sleep(0.002)
    if not os.path.exists(name):
        print("BAD: the worker is late", flush=True)
time.sleep(1000)
"#;

#[test]
#[ignore = "needs python3 and user namespaces"]
fn the_explanation_of_a_race_shows_the_stall() {
    let folder = ready_folder();
    let scenario = script_scenario(json!([PYTHON, "-S", "-c", SLEEPS_AND_HOPES]));
    folder.write("race.json", scenario.to_string());
    let run = |command: &str| folder.run(&format!("{command} --allow-run {PYTHON}"));

    let failing = (0..20).find(|seed| run(&format!("run race.json --seed {seed}")).code == 100);
    let seed = failing.expect("a seed stalls the worker");
    let explanation = run(&format!("explain failures/script-{seed}.json")).stdout;
    assert!(explanation.contains("stalls thread"), "{explanation}");

    let calm = run(&format!("run race.json --seed {seed} --set params.process.stall_max=0s"));
    assert_says(&calm, 0, &["PASS"]);
}
