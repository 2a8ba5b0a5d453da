//! Drives Chromium through the DevTools protocol, on a pipe.

use std::io::{BufRead, BufReader, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

/// Chromium reads commands from descriptor 3, and answers on descriptor 4.
const LAUNCH: &str = "exec chromium --headless --remote-debugging-pipe --disable-gpu \
    --disable-quic --no-first-run --disable-background-networking --disable-component-update \
    --disable-sync --disable-dev-shm-usage --no-startup-window \"$@\" 3<&0 4<&0";

/// A browser with one tab. An uncaught error in a page's script fails the test.
pub struct Browser {
    process: Child,
    pipe: BufReader<UnixStream>,
    session: Option<Value>,
    calls: u64,
    is_loaded: bool,
    /// The network requests that pages made, including those that the security policy blocked.
    requests: Vec<String>,
    /// The server of the open page. Requests to it are expected.
    server: Option<String>,
}

impl Browser {
    /// Starts a browser of 1280 by 900 pixels, with its profile in `folder`.
    pub fn start(folder: &Path) -> Browser {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let is_installed =
            std::env::split_paths(&path).any(|folder| folder.join("chromium").is_file());
        assert!(is_installed, "chromium is missing: run `.ci/install chromium`");
        let (ours, theirs) = UnixStream::pair().unwrap();
        ours.set_read_timeout(Some(Duration::from_secs(120))).unwrap();
        let is_root = folder.metadata().unwrap().uid() == 0;
        let process = Command::new("sh")
            .args(["-c", LAUNCH, "sh", &format!("--user-data-dir={}/profile", folder.display())])
            .args(is_root.then_some("--no-sandbox"))
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::null())
            .stderr(std::fs::File::create(folder.join("chromium.log")).unwrap())
            .spawn()
            .unwrap();
        let pipe = BufReader::new(ours);
        let mut browser = Browser {
            process,
            pipe,
            session: None,
            calls: 0,
            is_loaded: false,
            requests: Vec::new(),
            server: None,
        };
        let mut tab = browser.call("Target.createTarget", json!({ "url": "about:blank" }));
        tab["flatten"] = true.into();
        browser.session = Some(browser.call("Target.attachToTarget", tab)["sessionId"].take());
        for domain in ["Page", "Runtime", "Network", "Log"] {
            browser.call(&format!("{domain}.enable"), json!({}));
        }
        browser.resize(1280);
        browser
    }

    fn receive(&mut self) -> Value {
        let mut bytes = Vec::new();
        self.pipe.read_until(0, &mut bytes).expect("Chromium answers");
        assert_eq!(bytes.pop(), Some(0), "Chromium exited; see chromium.log");
        let message: Value = serde_json::from_slice(&bytes).unwrap();
        let details = &message["params"];
        match message["method"].as_str().unwrap_or_default() {
            "Page.loadEventFired" => self.is_loaded = true,
            "Runtime.exceptionThrown" => panic!("error in the page: {details}"),
            "Log.entryAdded" if details["entry"]["source"] == "security" => {
                self.requests.push(details["entry"]["text"].to_string());
            }
            "Network.requestWillBeSent" => {
                let url = details["request"]["url"].as_str().unwrap();
                let is_page = details["type"] == "Document" && url.starts_with("file:");
                let is_own = self.server.as_ref().is_some_and(|server| url.starts_with(server));
                if !is_page && !is_own && !url.starts_with("data:") {
                    self.requests.push(url.to_owned());
                }
            }
            _ => {}
        }
        message
    }

    pub fn call(&mut self, method: &str, params: Value) -> Value {
        self.calls += 1;
        let mut call = json!({ "id": self.calls, "method": method, "params": params });
        if let Some(session) = &self.session {
            call["sessionId"] = session.clone();
        }
        self.pipe.get_mut().write_all(format!("{call}\0").as_bytes()).unwrap();
        loop {
            let mut message = self.receive();
            if message["id"] == self.calls {
                assert!(message["error"].is_null(), "{method}: {message}");
                return message["result"].take();
            }
        }
    }

    /// Loads a file. `fragment` is empty or starts with `#`.
    pub fn open(&mut self, file: &Path, fragment: &str) {
        assert!(file.is_file(), "{} is missing", file.display());
        // The query string forces a reload. Changing only the fragment would not reload the page.
        self.navigate(&format!("file://{}?{}{fragment}", file.display(), self.calls));
    }

    /// Loads the page at the root of a server, such as `http://127.0.0.1:8000/`.
    pub fn visit(&mut self, server: &str, fragment: &str) {
        self.server = Some(server.to_owned());
        self.navigate("about:blank");
        self.navigate(&format!("{server}{fragment}"));
    }

    fn navigate(&mut self, url: &str) {
        self.is_loaded = false;
        self.call("Page.navigate", json!({ "url": url }));
        while !self.is_loaded {
            self.receive();
        }
    }

    /// Evaluates JavaScript, and awaits the result if it is a promise. The script can select
    /// elements with `$` and `$$`.
    pub fn eval(&mut self, script: &str) -> Value {
        let params = json!({
            "expression": script, "returnByValue": true, "awaitPromise": true,
            "includeCommandLineAPI": true,
        });
        let mut answer = self.call("Runtime.evaluate", params);
        assert!(answer["exceptionDetails"].is_null(), "{script}: {answer}");
        answer["result"]["value"].take()
    }

    #[track_caller]
    pub fn wait_for(&mut self, condition: &str) {
        for attempt in 0..500 {
            if self.eval(&format!("Boolean({condition})")) == true {
                return;
            }
            std::thread::sleep(Duration::from_millis((10 + 10 * attempt).min(250)));
        }
        panic!("never true: {condition}");
    }

    /// Waits until the next frame is painted.
    pub fn settle(&mut self) {
        self.eval("new Promise((done) => requestAnimationFrame(() => setTimeout(done)))");
    }

    /// The texts of the visible elements that match.
    pub fn texts(&mut self, selector: &str) -> Vec<String> {
        let shown = "filter((it) => it.checkVisibility() && it.getClientRects().length)";
        let script = format!("$$({selector:?}).{shown}.map((it) => it.textContent)");
        serde_json::from_value(self.eval(&script)).unwrap()
    }

    pub fn text(&mut self, selector: &str) -> String {
        self.texts(selector).join("\n")
    }

    pub fn resize(&mut self, width: u32) {
        let size =
            json!({ "width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false });
        self.call("Emulation.setDeviceMetricsOverride", size);
        self.settle();
    }

    /// `media` is `screen` or `print`. `scheme` is `light` or `dark`.
    pub fn emulate(&mut self, media: &str, scheme: &str) {
        let features = json!([
            { "name": "prefers-color-scheme", "value": scheme },
            // The playground then starts paused, so a test decides the time of each click.
            { "name": "prefers-reduced-motion", "value": "reduce" },
        ]);
        self.call("Emulation.setEmulatedMedia", json!({ "media": media, "features": features }));
    }

    /// Presses a key, such as `c` or `ArrowLeft`.
    pub fn press(&mut self, key: &str) {
        let (text, code) = match key {
            "Enter" => ("\r", 13),
            "Tab" => ("", 9),
            "Escape" => ("", 27),
            _ => (if key.len() == 1 { key } else { "" }, 0),
        };
        for phase in ["keyDown", "keyUp"] {
            let event =
                json!({ "type": phase, "key": key, "text": text, "windowsVirtualKeyCode": code });
            self.call("Input.dispatchKeyEvent", event);
        }
    }

    pub fn click(&mut self, selector: &str) {
        self.drag(selector, 0.0);
    }

    /// Presses the mouse in the middle of an element, and releases it `pixels` to the right.
    pub fn drag(&mut self, selector: &str, pixels: f64) {
        self.eval(&format!("$({selector:?}).scrollIntoView({{ block: 'nearest' }})"));
        let area = self.eval(&format!("$({selector:?}).getBoundingClientRect().toJSON()"));
        let edge = |name: &str| area[name].as_f64().unwrap();
        let (x, y) = (edge("left").midpoint(edge("right")), edge("top").midpoint(edge("bottom")));
        for (phase, x) in
            [("mousePressed", x), ("mouseMoved", x + pixels), ("mouseReleased", x + pixels)]
        {
            let event = json!({ "type": phase, "x": x, "y": y, "button": "left", "clickCount": 1 });
            self.call("Input.dispatchMouseEvent", event);
        }
    }

    /// The texts that overlap each other, or that stick out of their picture or the page.
    pub fn layout_defects(&mut self) -> Value {
        self.eval(include_str!("overlaps.js"))
    }

    #[track_caller]
    pub fn assert_no_overlaps(&mut self, widths: &[u32]) {
        for width in widths {
            self.resize(*width);
            assert_eq!(
                self.layout_defects(),
                json!([]),
                "{width} pixels: {}",
                self.eval("location.href")
            );
        }
    }

    /// Saves a picture for the documents, if `cargo xtask pictures` has named their folder.
    pub fn save_picture(&mut self, name: &str, width: u32, height: u32) {
        let Some(folder) = std::env::var_os("BROWSER_PICTURES") else { return };
        let size =
            json!({ "width": width, "height": height, "deviceScaleFactor": 1.5, "mobile": false });
        self.call("Emulation.setDeviceMetricsOverride", size);
        self.click(".brand");
        self.settle();
        let shot = self.call("Page.captureScreenshot", json!({}));
        let bytes = STANDARD.decode(shot["data"].as_str().unwrap()).unwrap();
        std::fs::write(Path::new(&folder).join(name), bytes).unwrap();
    }

    /// This check applies to all pages opened since the browser started.
    #[track_caller]
    pub fn assert_no_requests(&mut self) {
        self.settle();
        assert!(self.requests.is_empty(), "{:?}", self.requests);
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        self.process.kill().ok();
        self.process.wait().ok();
    }
}

#[test]
#[ignore = "needs chromium"]
fn overlaps_and_requests_are_detected() {
    let folder = crate::browser::scratch("detectors");
    let mut browser = Browser::start(&folder);
    let html = "<!doctype html><p>a<p style='margin-top: -30px'>b</p><img src='missing.png'>\
                <svg width=50><text y=20>c</text><text y=24>d</text><text x=45 y=60>far</text>";
    std::fs::write(folder.join("bad.html"), html).unwrap();
    browser.open(&folder.join("bad.html"), "");
    assert_eq!(browser.layout_defects(), json!(["sticks out: far", "a | b", "c | d"]));
    assert!(browser.requests[0].ends_with("missing.png"));
}
