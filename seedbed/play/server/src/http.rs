//! Serves the embedded page and its requests, to that page only.

use std::io::{self, Cursor, Read, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::{mem, thread};

use seedbed_play::{TEXT_BYTES_MAX, error_answer, page_files};
use serde_json::Value;
use tiny_http::{Header, Method, Request, Response, Server};

/// With a fixed port, a link still works after the user has rebuilt the program.
const USUAL_PORT: u16 = 7333;

/// `tiny_http` allocates the announced length of an unread body when it drops the request. A failed
/// allocation would end the server, so a longer request gets no reply, and is never dropped.
const DISCARDED_BYTES_MAX: usize = 1 << 30;

const JSON: &str = "application/json";
const POLICY: &str = "default-src 'self'; img-src 'self' data:; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'";

type Reply = Response<Cursor<Vec<u8>>>;
type AnswerFn<'a> = &'a (dyn Fn(&Value) -> String + Sync);

pub(crate) struct PageServer {
    server: Server,
    port: u16,
}

impl PageServer {
    pub(crate) fn bind(port: Option<u16>) -> io::Result<PageServer> {
        let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
        let listener = port.map_or_else(|| bind(USUAL_PORT).or_else(|_| bind(0)), bind)?;
        let port = listener.local_addr()?.port();
        let server = Server::from_listener(listener, None).map_err(io::Error::other)?;
        Ok(PageServer { server, port })
    }

    pub(crate) fn address(&self) -> String {
        format!("http://127.0.0.1:{}/", self.port)
    }

    /// Gives each request a thread, so that a long run does not delay the files of the page.
    pub(crate) fn serve(&self, answer: AnswerFn<'_>) {
        thread::scope(|scope| {
            for mut request in self.server.incoming_requests() {
                if request.body_length().is_some_and(|length| length > DISCARDED_BYTES_MAX) {
                    mem::forget(request);
                    continue;
                }
                scope.spawn(move || {
                    let reply = route(&mut request, answer);
                    // The browser may have left the page.
                    let _ = respond_and_close(request, reply);
                });
            }
        });
    }
}

/// Asks the browser to close the connection. After a burst of connections, `tiny_http` may not read
/// one of them until another has closed. It also ignores a `Connection` header of a response.
fn respond_and_close(request: Request, reply: Reply) -> io::Result<()> {
    let mut bytes = Vec::new();
    reply.raw_print(&mut bytes, request.http_version().clone(), &[], false, None)?;
    let headers = bytes.iter().position(|byte| *byte == b'\n').expect("a status line") + 1;
    bytes.splice(headers..headers, *b"Connection: close\r\n");
    let mut writer = request.into_writer();
    writer.write_all(&bytes)?;
    writer.flush()
}

fn header<'a>(request: &'a Request, name: &'static str) -> Option<&'a str> {
    let found = request.headers().iter().find(|header| header.field.equiv(name));
    found.map(|header| header.value.as_str())
}

fn route(request: &mut Request, answer: AnswerFn<'_>) -> Reply {
    // Another site can point its own name at 127.0.0.1 (DNS rebinding). A tunnel changes the port.
    let host = header(request, "Host").unwrap_or_default();
    if !matches!(host.split(':').next(), Some("127.0.0.1" | "localhost")) {
        return refusal(403, "use the host name 127.0.0.1 or localhost");
    }
    if header(request, "Origin").is_some_and(|origin| origin != format!("http://{host}")) {
        return refusal(403, "only the playground's own page may use this server");
    }
    match (request.method(), request.url().split('?').next().unwrap_or_default()) {
        (Method::Post, "/answer") => answer_body(request, answer),
        (Method::Get, "/") => file("/index.html"),
        (Method::Get, path) => file(path),
        _ => refusal(405, "use GET, or POST to /answer"),
    }
}

fn answer_body(request: &mut Request, answer: AnswerFn<'_>) -> Reply {
    // A form of another site cannot send this type, even in a browser that omits `Origin`.
    if header(request, "Content-Type") != Some(JSON) {
        return refusal(415, "the content type must be application/json");
    }
    if request.body_length().is_some_and(|length| length > TEXT_BYTES_MAX) {
        return refusal(413, &format!("a link or file may have at most {TEXT_BYTES_MAX} bytes"));
    }
    match serde_json::from_reader(request.as_reader().take(TEXT_BYTES_MAX as u64)) {
        Ok(json) => reply(200, JSON, answer(&json).into()),
        Err(error) => refusal(400, &format!("invalid request: {error}")),
    }
}

fn file(path: &str) -> Reply {
    let Some((_, bytes)) = page_files().find(|(name, _)| path.strip_prefix('/') == Some(name))
    else {
        return refusal(404, "the page has no such file");
    };
    let content_type = match path.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    };
    reply(200, content_type, bytes.into())
}

fn refusal(status: u16, message: &str) -> Reply {
    reply(status, JSON, error_answer(message).into())
}

fn reply(status: u16, content_type: &str, body: Vec<u8>) -> Reply {
    let mut response = Response::from_data(body).with_status_code(status);
    for (name, value) in [
        ("Content-Type", content_type),
        ("Content-Security-Policy", POLICY),
        ("Cross-Origin-Resource-Policy", "same-origin"),
        ("X-Content-Type-Options", "nosniff"),
        ("Cache-Control", "no-store"),
    ] {
        response.add_header(Header::from_bytes(name, value).expect("the headers are ASCII"));
    }
    response.with_chunked_threshold(usize::MAX)
}
