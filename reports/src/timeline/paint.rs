//! The kinds of marks on a timeline.

/// The look and the meaning of a mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Paint {
    /// Its class in `viewer/assets/timeline.css`, which has the colours of both themes.
    pub class: &'static str,
    pub form: Form,
    /// Its colour in a picture file, as `0xRRGGBB`.
    pub colour: u32,
    /// Its entry in the legend. Empty if the mark explains itself.
    pub meaning: &'static str,
}

/// Each outcome has its own form, so that it does not depend on colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    Bar,
    /// A bar with a light label.
    DarkBar,
    /// The outline of a bar.
    Frame,
    Dot,
    Cross,
    Ring,
}

const fn paint(class: &'static str, form: Form, colour: u32, meaning: &'static str) -> Paint {
    Paint { class, form, colour, meaning }
}

pub(crate) const RULE: Paint = paint("grid", Form::Bar, 0xe2e6eb, "");
pub(crate) const COMPRESSED: Paint = paint("compressed", Form::Bar, 0xf1eefc, "compressed time");
pub(crate) const VIOLATION: Paint = paint("alarm", Form::Bar, 0xbf3a0a, "violation");
pub(crate) const FAULT: Paint = paint("injected", Form::Bar, 0xf3dd94, "");
pub(crate) const NEEDED_FAULT: Paint = paint("culpable", Form::Bar, 0xf8bfa5, "needed fault");
pub(crate) const MILESTONE: Paint = paint("milestone", Form::Bar, 0x57616c, "");

pub(crate) const IDLE: Paint = paint("idle", Form::Bar, 0xe6eaef, "");
pub(crate) const TRYING: Paint = paint("trying", Form::Bar, 0xa99cff, "");
/// The classes are those of the bands in the space-time diagram.
pub(crate) const ROLES: [Paint; 4] = [
    TRYING,
    paint("leading", Form::DarkBar, 0x323f4e, ""),
    paint("down", Form::Frame, 0x7f7f7f, "down"),
    paint("paused", Form::Bar, 0xcbeff3, "paused"),
];
pub(crate) const DELIVERY: Paint = paint("delivery", Form::Bar, 0x222222, "learns a value");
/// For the first kind of task in a run, and for the later kinds.
pub(crate) const COMPLETED: [Paint; 2] =
    [paint("task0", Form::Bar, 0xa8d1f2, ""), paint("task1", Form::Bar, 0x9fdcc3, "")];
pub(crate) const UNFINISHED: Paint =
    paint("unfinished", Form::Frame, 0xa8468a, "unfinished attempt");

pub(crate) const OK: Paint = paint("ok", Form::Dot, 0x00805e, "ok");
pub(crate) const FAILED: Paint = paint("failed", Form::Cross, 0xa8468a, "failed");
pub(crate) const UNKNOWN: Paint = paint("unknown", Form::Ring, 0x8f6c00, "unknown outcome");
pub(crate) const ANSWERED: Paint = Paint { meaning: "got a reply", ..OK };
pub(crate) const UNANSWERED: Paint = Paint { meaning: "no reply", ..UNKNOWN };

/// The most frequent kinds of messages, and then all others.
pub(crate) const MESSAGES: [Paint; 5] = [
    paint("sent0", Form::Bar, 0x0072b2, ""),
    paint("sent1", Form::Bar, 0xe69f00, ""),
    paint("sent2", Form::Bar, 0xcc79a7, ""),
    paint("sent3", Form::Bar, 0x56b4e9, ""),
    paint("sent4", Form::Bar, 0x7f7f7f, ""),
];
