//! Describes HTTP/1 (RFC 9112).

use httparse::{Header, Status};

use crate::describe::describe_raw;
use crate::describe::stream::{Parser, Unparsed};
use crate::describe::values::show_text;

const HEADERS_MAX: usize = 128;
/// The headers that tell a retry from a new request, or that direct the client.
const SHOWN_HEADERS: [&str; 5] =
    ["idempotency-key", "x-request-id", "if-match", "location", "retry-after"];
const RESPONSE_START: &[u8] = b"HTTP/1.";

pub(crate) fn detect(first: &[u8]) -> Option<Box<dyn Parser>> {
    let method_len = first.iter().take_while(|byte| byte.is_ascii_uppercase()).count();
    let targets = [" /", " *", " http"].map(str::as_bytes);
    let has_target = targets.iter().any(|start| first[method_len..].starts_with(start));
    let is_http = (method_len > 0 && has_target) || first.starts_with(RESPONSE_START);
    is_http.then(|| Box::new(Http1::default()) as _)
}

#[derive(Default)]
struct Http1 {
    /// The missing bytes of the body, or of its current chunk.
    body_left: usize,
    /// Whether a further chunk follows.
    is_chunked: bool,
}

fn complete<T, E>(result: Result<Status<T>, E>) -> Result<T, Unparsed> {
    match result {
        Ok(Status::Complete(value)) => Ok(value),
        Ok(Status::Partial) => Err(Unparsed::Incomplete),
        Err(_) => Err(Unparsed::Invalid),
    }
}

impl Http1 {
    fn parse_head(&mut self, bytes: &[u8], parts: &mut Vec<String>) -> Result<usize, Unparsed> {
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let is_response = bytes.starts_with(b"HTTP/");
        let (len, first, second) = if is_response {
            let mut response = httparse::Response::new(&mut headers);
            let len = complete(response.parse(bytes))?;
            (len, response.code.unwrap_or_default().to_string(), response.reason)
        } else {
            let mut request = httparse::Request::new(&mut headers);
            let len = complete(request.parse(bytes))?;
            (len, request.method.unwrap_or_default().to_owned(), request.path)
        };
        parts.push(show_text(format!("{first} {}", second.unwrap_or_default()).as_bytes()));

        // A response without a length lasts until the connection closes (section 6.3).
        *self = Http1 { body_left: if is_response { usize::MAX } else { 0 }, is_chunked: false };
        for Header { name, value } in headers.iter().take_while(|header| !header.name.is_empty()) {
            match name.to_ascii_lowercase().as_str() {
                "content-length" => self.body_left = show_text(value).parse().unwrap_or(0),
                "transfer-encoding" => *self = Http1 { body_left: 0, is_chunked: true },
                known if SHOWN_HEADERS.contains(&known) => {
                    parts.push(format!("{name}: {}", show_text(value)));
                }
                _ => {}
            }
        }
        Ok(len)
    }
}

impl Parser for Http1 {
    fn parse(&mut self, bytes: &[u8], parts: &mut Vec<String>) -> Result<usize, Unparsed> {
        // The response to `HEAD` announces a body that never comes.
        if bytes.starts_with(RESPONSE_START) || RESPONSE_START.starts_with(bytes) {
            return self.parse_head(bytes, parts);
        }
        if self.body_left > 0 {
            let len = self.body_left.min(bytes.len());
            self.body_left -= len;
            parts.push(describe_raw(&bytes[..len]));
            return Ok(len);
        }
        // A line break follows each chunk.
        if let [b'\r' | b'\n', ..] = bytes {
            return Ok(1);
        }
        if !self.is_chunked {
            return self.parse_head(bytes, parts);
        }
        let (len, size) = complete(httparse::parse_chunk_size(bytes))?;
        *self = Http1 { body_left: size as usize, is_chunked: size > 0 };
        if size == 0 && parts.is_empty() {
            parts.push("end of the body".to_owned());
        }
        Ok(len)
    }

    fn separator(&self) -> &'static str {
        ", "
    }
}
