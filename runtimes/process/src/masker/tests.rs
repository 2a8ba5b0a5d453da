use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use seedbed_linux::exits::ExitReason;

use super::*;
use crate::{LogTail, quote_line};

const AWKWARD: &str = "tu/l\"ip 7+Q\\x%41é🔑'>?~";

fn masker_of(values: &[(&str, &str)]) -> Masker {
    Masker::new(&Vec::from_iter(values.iter().map(|(key, value)| Secret::of_variable(key, value))))
}

fn mask_writes(masker: &Masker, writes: &[&[u8]]) -> String {
    let mut streams = masker.during(StreamMasker::of_run);
    let mut masked = Vec::new();
    for write in writes {
        masked.extend(&*streams.mask("own", write));
        streams.mask("other", b"interleaved");
    }
    String::from_utf8_lossy(&masked).into_owned()
}

fn escaped_spellings() -> Vec<String> {
    let url = utf8_percent_encode(AWKWARD, NON_ALPHANUMERIC).to_string();
    let units = AWKWARD.encode_utf16().map(|unit| format!("\\u{unit:04X}"));
    let json = r#"tu\/l\"ip 7+Q\\x%41\u00e9\ud83d\udd11'\u003e?~"#;
    vec![
        AWKWARD.to_owned(),
        AWKWARD.escape_debug().to_string(),
        AWKWARD.escape_default().to_string(),
        AWKWARD.as_bytes().escape_ascii().to_string(),
        json.to_owned(),
        json.escape_debug().to_string(),
        units.collect(),
        "tu/l%22ip+7%2bQ%5cx%2541%c3%a9%f0%9f%94%91'%3e?~".to_owned(),
        r"tu\/l%22ip%207+Q%5Cx%2541%C3%A9%F0%9F%94%91\u0027%3E?~".to_owned(),
        utf8_percent_encode(json, NON_ALPHANUMERIC).to_string(),
        url.replace('%', "%25"),
        url,
        AWKWARD.replace('\'', "''"),
        r#"tu/l"ip 7+Q\\x%41\xe9\U0001f511\'>?~"#.to_owned(),
    ]
}

#[test]
fn every_escaped_spelling_becomes_the_reference() {
    let masker = masker_of(&[("A", AWKWARD)]);
    for spelling in escaped_spellings() {
        let text = format!("100% of \\d=\"{spelling}\"&é");
        assert_eq!(masker.mask(&text), "100% of \\d=\"${env.A}\"&é", "{spelling}");
    }
}

#[test]
fn base64_is_masked_as_a_whole_word_at_each_alignment() {
    for value in ["s3cret", "hunter2", "hunter22", AWKWARD] {
        let masker = masker_of(&[("A", value)]);
        let mut messages = ["", "u:", "me:", "you:"].map(|user| format!("{user}{value}")).to_vec();
        messages.extend([format!("{value}\n"), serde_json::json!({ "a": value }).to_string()]);
        for message in messages {
            let standard = STANDARD.encode(&message);
            let in_url = utf8_percent_encode(&standard, NON_ALPHANUMERIC).to_string();
            for word in [URL_SAFE.encode(&message), standard.replace('/', "\\/"), in_url, standard]
            {
                assert_eq!(masker.mask(&format!("Basic {word}.")), "Basic ${env.A}.", "{word}");
            }
        }
    }
}

#[test]
fn settings_stay_and_weak_passwords_go() {
    let is_masked = |key, value| masker_of(&[(key, value)]).mask(value) != value;
    for value in ["1", "on", "yes", "true", "False", "8080", "65535", "info", "debug", "test"] {
        assert!(!is_masked("KEYCLOAK_SHIPPING", value), "{value}");
    }
    for value in ["hunter2", "s3cret", "secret", "123456", "x7Qz"] {
        assert!(is_masked("WORD", value), "{value}");
    }
    for key in ["DB_PASSWORD", "PGPASSWORD#2", "pin", "API_KEY_1"] {
        assert!(is_masked(key, "root") && is_masked(key, "1234"), "{key}");
        assert!(!is_masked(key, "true") && !is_masked(key, "1"), "{key}");
    }
    let file = Secret { key: "db".to_owned(), value: b"admin\n".to_vec(), is_file: true };
    assert_eq!(Masker::new(&[file]).mask("as admin."), "as ${env.db}.");
}

#[test]
fn a_key_is_masked_whole_line_by_line_and_in_wrapped_base64() {
    let key = "-----BEGIN KEY-----\n\
               MC4CAQAwBQYDK2VwBCIEIHr0aZ1kq7vXw3uYtN5mLp8sJd2fGh6jKl9oQe4rTy\n\
               Zx8Wq1==\n-----END KEY-----\n";
    let masker = masker_of(&[("A", key)]);
    assert_eq!(masker.mask(&format!("{key:?}")), r#""${env.A}\n""#);
    let encoded = STANDARD.encode(key);
    let wrapped = encoded.as_bytes().chunks(64).map(|line| str::from_utf8(line).unwrap());
    for line in key.lines().chain(wrapped) {
        assert_eq!(masker.mask(line), "${env.A}", "{line}");
    }
}

#[test]
fn base64_that_is_wrapped_anywhere_leaves_at_most_three_letters_in_a_line() {
    let masker = masker_of(&[("A", "tulip-7Qx93z")]);
    let encoded = STANDARD.encode("tulip-7Qx93z");
    for at in 1..encoded.len() {
        let (first, second) = encoded.split_at(at);
        for (line, own) in [(format!("AAAA{first}"), first), (format!("{second}AAAA"), second)] {
            assert_eq!(masker.mask(&line) == "${env.A}", own.len() > 3, "{line}");
        }
    }
    let by_chance = format!("{} and so on", &encoded[..4]);
    assert_eq!(masker.mask(&by_chance), by_chance);
}

#[test]
fn an_escaped_login_is_masked_within_base64() {
    let login = STANDARD.encode("client:p%40ss%2Fword-9");
    assert_eq!(masker_of(&[("A", "p@ss/word-9")]).mask(&login), "${env.A}");
}

#[test]
fn the_password_of_a_url_is_masked_alone_too() {
    let masker = masker_of(&[("URL", "pg://me:p%40ss-9@db/shop")]);
    let text = "pg://me:p%40ss-9@db/shop refuses p@ss-9 for me";
    assert_eq!(masker.mask(text), "${env.URL} refuses ${env.URL} for me");
}

#[test]
fn overlapping_secrets_leave_nothing_and_references_stay() {
    let masker = masker_of(&[("db_secret", "secret"), ("B", "cret-key")]);
    let masked = masker.mask("secret-key, secret");
    assert_eq!(masked, "${env.db_secret}, ${env.db_secret}");
    assert_eq!(masker.mask(&masked), masked);
    let names = ["secret-store".to_owned()];
    assert_eq!(
        masker.mask_around("secret-store: secret", &names),
        "secret-store: ${env.db_secret}"
    );
}

#[test]
fn a_split_at_any_byte_shows_at_most_two_letters() {
    let masker = masker_of(&[("A", AWKWARD)]);
    for spelling in escaped_spellings().into_iter().chain([STANDARD.encode(AWKWARD)]) {
        // The third letter ends here at the latest, even with two layers of escapes.
        let shown_max = if spelling.starts_with("\\u") { 17 } else { 7 };
        let text = format!("<{spelling}>").into_bytes();
        let halves = (1..text.len()).map(|at| vec![&text[..at], &text[at..]]);
        for writes in halves.chain([text.chunks(1).collect()]) {
            let masked = mask_writes(&masker, &writes);
            let hidden = masked.trim_end_matches('>').trim_end_matches(['*', '=']);
            assert!(masked.len() == text.len() && hidden.len() <= 1 + shown_max, "{masked}");
        }
    }
    let masker = masker_of(&[("A", "hunter2")]);
    assert_eq!(mask_writes(&masker, &[b"a hu", b"nter2 b"]), "a hu***** b");
    assert_eq!(mask_writes(&masker, &[b"a hun", b"ter2 b"]), "a ******* b");
    assert_eq!(mask_writes(&masker, &[b"a hu", b"b"]), "a hub");
}

#[test]
fn a_secret_in_two_chunks_is_masked_and_their_sizes_stay() {
    let masker = masker_of(&[("A", "hunter2")]);
    let body = b"5\r\n=hunt\r\n4\r\ner2&\r\n";
    for at in [0, 8, 10, 11, 13] {
        let masked = mask_writes(&masker, &[&body[..at], &body[at..]]);
        assert_eq!(masked, "5\r\n=****\r\n4\r\n***&\r\n");
    }
}

#[test]
fn a_secret_is_masked_before_its_text_is_cut() {
    let masker = masker_of(&[("A", "tulip-7Qx93")]);
    let line = format!("{}tulip-7Qx93", " ".repeat(292));
    assert_eq!(masker.during(|| quote_line(&line)).trim(), "${env.A}");
    assert_eq!(quote_line(&line).trim(), "tulip-7Q...", "the run has ended");
    assert_eq!(masker.mask_process_name("worker tulip-7Q"), "worker ${env.A}");
}

#[test]
fn the_value_does_not_choose_the_line_that_explains_an_exit() {
    for value in ["tulip-7Qx93", "never-fails"] {
        let mut tail = LogTail::default();
        tail.extend(&["error: no disk".to_owned(), format!("bye {value}")], Default::default());
        let exit = masker_of(&[("A", value)]).during(|| tail.describe_exit(&ExitReason::Code(1)));
        assert!(exit.ends_with("error: no disk"), "{exit}");
    }
}
