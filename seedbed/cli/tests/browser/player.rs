//! Uses the playground as a person does: with the mouse, and by the labels of its buttons.

use std::io::{BufRead, BufReader};
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use serde_json::json;

use crate::browser::chromium::Browser;

/// A browser, and the server of `seedbed play`.
pub struct Player {
    browser: Browser,
    server: Child,
    address: String,
    pub folder: PathBuf,
}

/// `seedbed play`, or a plain file server if `PLAYGROUND_SITE` names the folder of the static site.
fn server_command() -> Command {
    let Some(site) = std::env::var_os("PLAYGROUND_SITE") else {
        let mut command = Command::new(env!("CARGO_BIN_EXE_seedbed"));
        command.args(["play", "--port", "0", "--no-open"]);
        return command;
    };
    let mut command = Command::new("python3");
    command.args(["-u", "-m", "http.server", "0", "--bind", "127.0.0.1", "--directory"]);
    command.arg(site).stderr(Stdio::null());
    command
}

impl Player {
    /// Starts both in the scratch folder of this name.
    pub fn start(name: &str) -> Player {
        let folder = crate::browser::scratch(name);
        let mut browser = Browser::start(&folder);
        browser.emulate("screen", "light");
        let mut server =
            server_command().current_dir(&folder).stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(server.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        let address = line.trim().split(['(', ')']).find(|part| part.starts_with("http:"));
        Player { browser, server, address: address.unwrap().to_owned(), folder }
    }

    /// Opens the page, paused. `fragment` is empty or starts with `#`.
    pub fn load(&mut self, fragment: &str) {
        self.browser.visit(&self.address, fragment);
        self.wait_for("$('#cluster, #notice') && !$('#open-chooser').disabled");
        self.await_run();
    }

    /// Waits until the page shows the answer to the last click.
    pub fn await_run(&mut self) {
        self.wait_for("$('header[aria-busy=false]')");
        self.settle();
    }

    /// Clicks an element, and expects that the engine accepts the edit.
    #[track_caller]
    pub fn apply(&mut self, selector: &str) {
        self.click(selector);
        self.await_run();
        assert_eq!(self.text("#notice[role=alert], dialog [role=alert]"), "");
    }

    /// Clicks the first button whose text starts with `label`, in the open dialog if there is one.
    #[track_caller]
    pub fn choose(&mut self, label: &str) {
        self.settle();
        let is_found = self.eval(&format!(
            "$('[data-chosen]')?.removeAttribute('data-chosen');
             $$('button, summary', $('dialog') ?? document)
               .find((button) => button.textContent.trim().startsWith({label:?}))
               ?.toggleAttribute('data-chosen')"
        ));
        assert_eq!(is_found, true, "no button {label:?} in {:?}", self.texts("dialog button"));
        self.apply("[data-chosen]");
    }

    pub fn open_menu(&mut self, host: &str) {
        self.click(&format!("[data-host={host}] .host-name"));
        self.settle();
    }

    /// Chooses from the menu of a host.
    #[track_caller]
    pub fn on_host(&mut self, host: &str, label: &str) {
        self.open_menu(host);
        self.choose(label);
    }

    #[track_caller]
    pub fn request(&mut self, host: &str, text: &str) {
        self.open_menu(host);
        self.fill("#request", text);
        self.choose("Send");
    }

    /// Replaces the text of a field.
    pub fn fill(&mut self, selector: &str, text: &str) {
        self.eval(&format!("$({selector:?}).focus(); $({selector:?}).select()"));
        self.call("Input.insertText", json!({ "text": text }));
    }

    /// Sets a list or a slider.
    pub fn set(&mut self, selector: &str, value: &str) {
        self.eval(&format!(
            "$({selector:?}).value = {value:?};
             for (const type of ['input', 'change']) $({selector:?}).dispatchEvent(new Event(type))"
        ));
    }

    /// Drags the slider ahead.
    pub fn advance(&mut self, milliseconds: u64) {
        let target = self.eval(&format!("$('#time').valueAsNumber + {milliseconds}e6"));
        // The slider grows if the first drag reaches its end.
        for _ in 0..2 {
            self.set("#time", &target.to_string());
        }
    }

    /// Presses the button Step until an element matches.
    #[track_caller]
    pub fn step_until(&mut self, selector: &str) {
        let is_found = self.eval(&format!(
            "(async () => {{
               const find = (selector) => document.querySelector(selector);
               for (let step = 0; step < 5000 && !find({selector:?}); step++) {{
                 await find('#step').click();
               }}
               return Boolean(find({selector:?}));
             }})()"
        ));
        assert_eq!(is_found, true, "{selector} never appears: {}", self.text("aside"));
    }

    /// The description of a host, such as `n1, leader, term 2`.
    pub fn status(&mut self, host: &str) -> String {
        self.eval(&format!("$('[data-host={host}]').ariaLabel")).as_str().unwrap().to_owned()
    }

    pub fn count(&mut self, selector: &str) -> usize {
        self.texts(selector).len()
    }

    pub fn fragment(&mut self) -> String {
        self.eval("location.hash").as_str().unwrap().to_owned()
    }
}

impl Deref for Player {
    type Target = Browser;

    fn deref(&self) -> &Browser {
        &self.browser
    }
}

impl DerefMut for Player {
    fn deref_mut(&mut self) -> &mut Browser {
        &mut self.browser
    }
}

impl Drop for Player {
    fn drop(&mut self) {
        self.server.kill().ok();
        self.server.wait().ok();
    }
}
