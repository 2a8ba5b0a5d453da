//! The captures come from real clients and servers. In each, `>` begins a write of the client and
//! `<` one of the server, with percent-encoded bytes. The next line has its description.

use seedbed_sim::rng::mix;

use super::*;

const CAPTURES: [&str; 8] = [
    include_str!("captures/asyncpg.txt"),
    include_str!("captures/curl.txt"),
    include_str!("captures/mysql2.txt"),
    include_str!("captures/node-postgres.txt"),
    include_str!("captures/psycopg2.txt"),
    include_str!("captures/pymysql.txt"),
    include_str!("captures/redis-cli.txt"),
    include_str!("captures/redis-py.txt"),
];

struct CapturedWrite {
    bytes: Vec<u8>,
    description: &'static str,
}

fn unescape(text: &str) -> Vec<u8> {
    let mut pieces = text.split('%');
    let mut bytes = Vec::from(pieces.next().unwrap());
    for piece in pieces {
        bytes.push(u8::from_str_radix(&piece[..2], 16).unwrap());
        bytes.extend(&piece.as_bytes()[2..]);
    }
    bytes
}

/// Both directions of all captures.
fn streams() -> Vec<Vec<CapturedWrite>> {
    let writes = |capture: &'static str, sign: &str| {
        let pairs = capture.lines().zip(capture.lines().skip(1));
        let writes = pairs.filter_map(|(line, next)| {
            let bytes = unescape(line.strip_prefix(sign)?);
            Some(CapturedWrite { bytes, description: next.trim_start() })
        });
        writes.collect()
    };
    CAPTURES.iter().flat_map(|capture| [writes(capture, "> "), writes(capture, "< ")]).collect()
}

fn describe_next(decoder: &mut StreamDecoder, bytes: &[u8]) -> String {
    decoder.describe(bytes).unwrap_or_else(|| describe_raw(bytes))
}

fn describe_first(bytes: &[u8]) -> String {
    describe_next(&mut StreamDecoder::default(), bytes)
}

#[test]
fn the_traffic_of_real_clients_is_readable() {
    for stream in streams() {
        let mut decoder = StreamDecoder::default();
        for CapturedWrite { bytes, description } in stream {
            assert_eq!(describe_next(&mut decoder, &bytes), description);
        }
    }
}

#[test]
fn split_writes_lose_no_message() {
    let letters = |text: &str| text.replace([' ', ',', ';'], "").replace("1byte", "");
    for size in [1, 2, 7, 50] {
        for stream in streams() {
            let mut decoder = StreamDecoder::default();
            for CapturedWrite { bytes, description } in stream {
                let text: String =
                    bytes.chunks(size).filter_map(|piece| decoder.describe(piece)).collect();
                let is_kept = letters(&text).contains(&letters(description));
                assert!(is_kept || bytes.len() == 1, "{size}: `{text}` lacks `{description}`");
            }
        }
    }
}

#[test]
fn damaged_bytes_give_short_printable_texts() {
    let mut random = 0;
    for stream in streams() {
        for round in 0..500 {
            let mut decoder = StreamDecoder::default();
            for write in &stream {
                random = mix(random, round);
                let (mut bytes, [byte, choice, ..]) = (write.bytes.clone(), random.to_be_bytes());
                let place = random as usize % bytes.len();
                match choice % 10 {
                    0 => bytes.truncate(place),
                    1 => bytes[place] = byte,
                    2 => bytes[place] = 0,
                    3 => bytes[place..].fill(0xfe),
                    _ => {}
                }
                let text = describe_next(&mut decoder, &bytes);
                assert!(text.len() < 5_000 && !text.contains(char::is_control), "{text:?}");
            }
        }
    }
}

#[test]
fn a_huge_or_deep_value_is_not_kept() {
    let mut decoder = StreamDecoder::default();
    decoder.describe(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000\r\n");
    assert_eq!(decoder.describe(&[b'x'; 50_000]).unwrap(), "SET k <100000 bytes>");
    assert_eq!(decoder.describe(&[b'x'; 50_000]), None);
    assert_eq!(decoder.describe(b"\r\n*1\r\n$4\r\nPING\r\n").unwrap(), "PING");
    assert_eq!(decoder.describe(&b"*1\r\n".repeat(100_000)), None);
}

#[test]
fn a_login_shows_no_password() {
    assert_eq!(describe_first(b"*2\r\n$4\r\nAUTH\r\n$6\r\nsecret\r\n"), "AUTH");
}

#[test]
fn http_1_is_shown_by_method_path_and_status() {
    assert_eq!(describe_first(b"GET /a?b HTTP/1.1\r\nhost: n1\r\n\r\n"), "GET /a?b");
    assert_eq!(describe_first(b"HTTP/1.1 404 Not Found\r\n\r\nsorry"), "404 Not Found, sorry");
}

#[test]
fn other_bytes_are_quoted_or_counted() {
    assert_eq!(describe_first(b"SET x 1\r\n"), "SET x 1");
    assert_eq!(describe_first(&[0, 159, 3]), "3 bytes");
    assert!(describe_first("é".repeat(300).as_bytes()).ends_with("é..., 600 bytes"));
}
