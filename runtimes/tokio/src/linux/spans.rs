//! The open spans of `tracing` in one boot.
//!
//! The registry of `tracing-subscriber` would do this too, but it keeps its state in statics and
//! thread-locals. A span could then not travel to another host in a shared value.

use std::collections::BTreeMap;
use std::fmt::{Debug, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};

use tracing_core::span::{Attributes, Current, Id, Record};
use tracing_core::{Event, Field, Metadata};

use super::thread::Thread;

/// No code of the program runs while this is locked, so no thread ever waits for it.
#[derive(Default)]
pub(super) struct Spans(Mutex<SpanTable>);

#[derive(Default)]
struct SpanTable {
    open: BTreeMap<u64, OpenSpan>,
    /// Pairs of a thread's handle and a span, with the latest entry last.
    entered: Vec<(usize, u64)>,
    latest_id: u64,
}

struct OpenSpan {
    metadata: &'static Metadata<'static>,
    /// Each field follows a space.
    fields: String,
    parent: Option<u64>,
    /// Each child counts as a handle.
    handles: usize,
}

fn thread_handle() -> usize {
    Thread::current().map_or(0, |thread| thread.handle.get())
}

/// The ids of two boots differ, so that a span from another host means nothing here.
fn first_id() -> u64 {
    Thread::current().map_or(0, |thread| {
        (thread.process.host.index() as u64) << 48 | u64::from(thread.process.incarnation) << 32
    })
}

fn describe_fields(values: &Record<'_>) -> String {
    let mut text = String::new();
    // Only the value can report an error. The text then keeps its start.
    values.record(&mut |field: &Field, value: &dyn Debug| _ = write!(text, " {field}={value:?}"));
    text
}

impl SpanTable {
    fn innermost(&self) -> Option<u64> {
        self.entered.iter().rfind(|(thread, _)| *thread == thread_handle()).map(|(_, span)| *span)
    }

    fn parent(&self, named: Option<&Id>, is_contextual: bool) -> Option<u64> {
        let parent = if is_contextual { self.innermost() } else { named.map(Id::into_u64) };
        // The id may come from another host.
        parent.filter(|number| self.open.contains_key(number))
    }
}

impl Spans {
    fn table(&self) -> MutexGuard<'_, SpanTable> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn open(&self, attributes: &Attributes<'_>) -> Id {
        let fields = describe_fields(&Record::new(attributes.values()));
        let parent = self.table().parent(attributes.parent(), attributes.is_contextual());
        if let Some(parent) = parent {
            self.add_handle(&Id::from_u64(parent));
        }
        let table = &mut *self.table();
        table.latest_id = table.latest_id.max(first_id()) + 1;
        table.open.insert(
            table.latest_id,
            OpenSpan { metadata: attributes.metadata(), fields, parent, handles: 1 },
        );
        Id::from_u64(table.latest_id)
    }

    pub(super) fn add_fields(&self, id: &Id, values: &Record<'_>) {
        let fields = describe_fields(values);
        self.table().open.entry(id.into_u64()).and_modify(|span| span.fields += &fields);
    }

    pub(super) fn add_handle(&self, id: &Id) {
        self.table().open.entry(id.into_u64()).and_modify(|span| span.handles += 1);
    }

    /// Returns whether that has closed the span.
    pub(super) fn drop_handle(&self, id: &Id) -> bool {
        let (mut table, mut next) = (self.table(), Some(id.into_u64()));
        while let Some(number) = next.take()
            && let Some(span) = table.open.get_mut(&number)
        {
            span.handles -= 1;
            if span.handles == 0 {
                next = span.parent;
                table.open.remove(&number);
            }
        }
        !table.open.contains_key(&id.into_u64())
    }

    pub(super) fn enter(&self, id: &Id) {
        self.table().entered.push((thread_handle(), id.into_u64()));
    }

    pub(super) fn exit(&self, id: &Id) {
        let entered = &mut self.table().entered;
        if let Some(index) =
            entered.iter().rposition(|entry| *entry == (thread_handle(), id.into_u64()))
        {
            entered.remove(index);
        }
    }

    pub(super) fn current(&self) -> Current {
        let table = self.table();
        match table.innermost().and_then(|number| table.open.get_key_value(&number)) {
            Some((number, span)) => Current::new(Id::from_u64(*number), span.metadata),
            None => Current::none(),
        }
    }

    /// The start of the event's line, such as `connection: request{id=7}: `.
    pub(super) fn describe_around(&self, event: &Event<'_>) -> String {
        let (table, mut text) = (self.table(), String::new());
        let mut next = table.parent(event.parent(), event.is_contextual());
        while let Some(span) = next.and_then(|number| table.open.get(&number)) {
            text = match span.fields.trim_start() {
                "" => format!("{}: {text}", span.metadata.name()),
                fields => format!("{}{{{fields}}}: {text}", span.metadata.name()),
            };
            next = span.parent;
        }
        text
    }
}
