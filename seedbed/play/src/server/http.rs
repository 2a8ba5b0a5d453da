//! Serves the embedded page and its requests, to that page only.

use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Body, Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use crate::{TEXT_BYTES_MAX, error_answer, page_files};

/// With a fixed port, a link still works after the user has rebuilt the program.
const USUAL_PORT: u16 = 7333;

/// Further connections wait in the kernel. A browser opens about six.
const CONNECTIONS_MAX: usize = 64;
const HEADER_BYTES_MAX: usize = 64 << 10;
/// The time that a client may take for its headers, and again for its body.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after `accept` has failed, for example for lack of descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

const JSON: &str = "application/json";
const POLICY: &str = "default-src 'self'; img-src 'self' data:; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'";

type HttpRequest = hyper::Request<Incoming>;
type Reply = Response<Full<Bytes>>;
type AnswerFn = Arc<dyn Fn(&Value) -> String + Send + Sync>;

pub(crate) struct PageServer {
    listener: TcpListener,
    port: u16,
}

impl PageServer {
    pub(crate) fn bind(port: Option<u16>) -> io::Result<PageServer> {
        let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
        let listener = port.map_or_else(|| bind(USUAL_PORT).or_else(|_| bind(0)), bind)?;
        let port = listener.local_addr()?.port();
        listener.set_nonblocking(true)?;
        Ok(PageServer { listener, port })
    }

    pub(crate) fn address(&self) -> String {
        format!("http://127.0.0.1:{}/", self.port)
    }

    /// Returns only if the server cannot start.
    pub(crate) fn serve(self, answer: AnswerFn) -> io::Result<()> {
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let listener = tokio::net::TcpListener::from_std(self.listener)?;
            let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
            loop {
                let slot = slots.clone().acquire_owned().await;
                let Ok((stream, _)) = listener.accept().await else {
                    sleep(ACCEPT_PAUSE).await;
                    continue;
                };
                // An answer goes on after its client has left, so it keeps the slot too.
                let answer = answer.clone();
                let with_slot = move |request: &Value| {
                    let _slot = &slot;
                    answer(request)
                };
                tokio::spawn(serve_connection(stream, Arc::new(with_slot)));
            }
        })
    }
}

async fn serve_connection(stream: TcpStream, answer: AnswerFn) {
    let service = service_fn(|request| {
        let reply = route(request, answer.clone());
        async { Ok::<_, Infallible>(reply.await) }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(READ_TIMEOUT)
        .max_buf_size(HEADER_BYTES_MAX)
        .keep_alive(false)
        .title_case_headers(true)
        .serve_connection(TokioIo::new(stream), service);
    // The browser may have left the page.
    let _ = connection.await;
}

fn header<'a>(request: &'a HttpRequest, name: &str) -> Option<&'a str> {
    request.headers().get(name).map(|value| value.to_str().unwrap_or_default())
}

async fn route(request: HttpRequest, answer: AnswerFn) -> Reply {
    // Another site can point its own name at 127.0.0.1 (DNS rebinding). A tunnel changes the port.
    let host = header(&request, "Host").unwrap_or_default();
    if !matches!(host.split(':').next(), Some("127.0.0.1" | "localhost")) {
        return refusal(403, "use the host name 127.0.0.1 or localhost");
    }
    if header(&request, "Origin").is_some_and(|origin| origin != format!("http://{host}")) {
        return refusal(403, "only the playground's own page may use this server");
    }
    match (request.method(), request.uri().path()) {
        (&Method::POST, "/answer") => answer_body(request, answer).await,
        (&Method::GET, "/") => file("/index.html"),
        (&Method::GET, path) => file(path),
        _ => refusal(405, "use GET, or POST to /answer"),
    }
}

async fn answer_body(request: HttpRequest, answer: AnswerFn) -> Reply {
    // A form of another site cannot send this type, even in a browser that omits `Origin`.
    if header(&request, "Content-Type") != Some(JSON) {
        return refusal(415, "the content type must be application/json");
    }
    if request.body().size_hint().lower() > TEXT_BYTES_MAX as u64 {
        return refusal(413, &format!("a link or file may have at most {TEXT_BYTES_MAX} bytes"));
    }
    let body = Limited::new(request.into_body(), TEXT_BYTES_MAX).collect();
    let Ok(Ok(body)) = timeout(READ_TIMEOUT, body).await else {
        return refusal(400, "the request is incomplete or too long");
    };
    // Each answer gets a thread, so that a long run does not delay the files of the page.
    let work = move || match serde_json::from_slice(&body.to_bytes()) {
        Ok(json) => reply(200, JSON, answer(&json).into()),
        Err(error) => refusal(400, &format!("invalid request: {error}")),
    };
    let result = tokio::task::spawn_blocking(work).await;
    result.unwrap_or_else(|error| refusal(500, &error.to_string()))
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
    let mut response = Response::builder().status(status);
    for (name, value) in [
        ("Content-Type", content_type),
        ("Content-Security-Policy", POLICY),
        ("Cross-Origin-Resource-Policy", "same-origin"),
        ("X-Content-Type-Options", "nosniff"),
        ("Cache-Control", "no-store"),
    ] {
        response = response.header(name, value);
    }
    response.body(body.into()).expect("the headers are valid")
}
