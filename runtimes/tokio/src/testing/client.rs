//! [`Client`], the handle of a future that runs on another host.

use std::any::{Any, type_name};
use std::fmt::{self, Debug};
use std::panic::Location;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use futures_util::future::{Either, select};
use seedbed_sim::NodeId;

use super::calls::{self, with_state};
use super::protocol::{FINISHES, RETURNS_OK};
use super::state::{Awaited, BODY_HOST, Caller, LocalFuture, RunningClient, TestEffect};
use crate::Error;

/// The property of an unknown run in which a client may have returned an error.
const UNREAD_RESULT: &str = "unread-result";

/// A future on another host. Await the handle to get its output.
///
/// | the test | then |
/// |---|---|
/// | awaits the handle | The output is the test's to judge, even an error. |
/// | never awaits it | The test waits for the client at its end. An error fails the run. |
/// | stops awaiting it, as `timeout` does, and drops it | The client is cancelled. |
///
/// A client ends with the process of its host. Awaiting it then fails the run; see
/// [`Client::unless_crashed`]. A client that the test never awaits must return with some seed.
pub struct Client<T> {
    number: u64,
    slot: Arc<OutputSlot<T>>,
    was_polled: bool,
}

struct OutputSlot<T> {
    host: NodeId,
    caller: Caller,
    inspect: fn(&T) -> Inspection,
    content: Mutex<SlotContent<T>>,
}

enum SlotContent<T> {
    Empty,
    Full(T),
    /// The test has taken the output, or has declared that it does not matter.
    Closed,
}

/// The meaning of an output that the test has not read.
pub(super) enum Inspection {
    Success,
    Error(String),
    /// The output is or contains a `Result` whose variant is not visible to generic code.
    Opaque,
}

pub(super) fn inspect_result<T: 'static, E: Debug>(result: &Result<T, E>) -> Inspection {
    match result {
        Ok(output) => inspect_any(output),
        Err(error) => Inspection::Error(format!("{error:?}")),
    }
}

/// Rust cannot ask whether a generic type is some `Result`, so this tries the usual ones.
pub(super) fn inspect_any<T: 'static>(output: &T) -> Inspection {
    fn with_error<E: Debug + 'static>(output: &dyn Any) -> Option<Inspection> {
        output.downcast_ref::<Result<(), E>>().map(inspect_result)
    }
    // `join!` and `join_all` put results into a tuple or a list.
    let result_path = type_name::<Result<(), ()>>().split('<').next();
    let has_result = result_path.is_some_and(|path| type_name::<T>().contains(path));
    with_error::<Error>(output)
        .or_else(|| with_error::<std::io::Error>(output))
        .or_else(|| with_error::<Box<dyn std::error::Error>>(output))
        .unwrap_or(if has_result { Inspection::Opaque } else { Inspection::Success })
}

impl<T> OutputSlot<T> {
    fn content(&self) -> MutexGuard<'_, SlotContent<T>> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn close(&self) -> Option<T> {
        match std::mem::replace(&mut *self.content(), SlotContent::Closed) {
            SlotContent::Full(output) => Some(output),
            SlotContent::Empty | SlotContent::Closed => None,
        }
    }

    /// Ends the run if the slot has an output that is not a success.
    fn judge_unread(&self) {
        let SlotContent::Full(output) = &*self.content() else { return };
        let caller = self.caller;
        match (self.inspect)(output) {
            Inspection::Success => {}
            Inspection::Error(error) => {
                let text = format!("has a client that returned an error: {error}\nat {caller}");
                calls::violate(RETURNS_OK, self.host, &text)
            }
            Inspection::Opaque => {
                let text = format!(
                    "has a client whose `Result` the test never reads, at {caller}: await the \
                     handle, call `detach` on it, or use `sim.try_client`"
                );
                calls::give_up(UNREAD_RESULT, self.host, &text)
            }
        }
    }
}

impl<T: 'static> Client<T> {
    #[track_caller]
    pub(super) fn start(
        host: NodeId,
        future: LocalFuture<T>,
        inspect: fn(&T) -> Inspection,
    ) -> Client<T> {
        let (caller, content) = (Location::caller(), Mutex::new(SlotContent::Empty));
        let slot = Arc::new(OutputSlot { host, caller, inspect, content });
        let (of_task, of_check) = (slot.clone(), Arc::downgrade(&slot));
        let task = async move {
            let output = future.await;
            if matches!(*of_task.content(), SlotContent::Empty) {
                *of_task.content() = SlotContent::Full(output);
            }
            let has_handle = Arc::strong_count(&of_task) > 1;
            if !has_handle {
                of_task.judge_unread();
            }
        };
        // A handle may outlive the body, for example in a task that never ends.
        let check = move || {
            if let Some(slot) = of_check.upgrade() {
                slot.judge_unread();
            }
        };
        with_state(|state| state.final_checks.push(Box::new(check)));
        Client { number: enqueue(host, caller, Box::pin(task)), slot, was_polled: false }
    }
}

/// Hands a task to its host, and returns the number of the client.
fn enqueue(host: NodeId, caller: Caller, task: LocalFuture<()>) -> u64 {
    with_state(|state| {
        state.clients_started += 1;
        let number = state.clients_started;
        state.clients.insert(number, RunningClient { host, caller, is_detached: false });
        state.host(host).queue.push(Box::pin(async move {
            with_state(|state| state.note_client_start(caller, true));
            calls::emit(TestEffect::Note(format!("starts the client of {caller}")));
            let cancellation = pin!(calls::until(Awaited::Client(number)));
            if let Either::Right(_) = select(cancellation, task).await {
                calls::emit(TestEffect::Note(format!("finishes the client of {caller}")));
                end(number);
            }
        }));
        number
    })
}

fn end(number: u64) {
    with_state(|state| {
        if let Some(client) = state.clients.remove(&number) {
            state.note_client_end(client.caller, true);
        }
    });
}

impl<T> Client<T> {
    /// Waits for the output. Returns `None` if the client's host goes down first.
    pub async fn unless_crashed(mut self) -> Option<T> {
        self.allow_crash();
        std::future::poll_fn(|cx| self.poll_output(cx)).await
    }

    /// Whether the client has returned, or its host has gone down.
    pub fn is_finished(&self) -> bool {
        with_state(|state| state.holds(Awaited::Client(self.number)))
    }

    /// Cancels the client: its host drops the future. An error that it has already returned still
    /// fails the run.
    pub fn abort(self) {
        self.allow_crash();
        end(self.number);
    }

    /// Lets the client run in the background. The test ignores its output, and may end before it.
    pub fn detach(mut self) {
        self.allow_crash();
        self.was_polled = false;
        self.slot.close();
        with_state(|state| {
            if let Some(client) = state.clients.get_mut(&self.number) {
                client.is_detached = true;
            }
        });
    }

    fn allow_crash(&self) {
        with_state(|state| state.note_client_end(self.slot.caller, true));
    }

    fn poll_output(&mut self, cx: &Context<'_>) -> Poll<Option<T>> {
        self.was_polled = true;
        ready!(calls::poll(Awaited::Client(self.number), cx));
        let output = self.slot.close();
        if output.is_some() && calls::me() == BODY_HOST {
            let (host, caller) = (self.slot.host, self.slot.caller);
            with_state(|state| state.last_awaited = Some((host, caller, state.now)));
        }
        Poll::Ready(output)
    }
}

impl<T> Future for Client<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        let Some(output) = ready!(self.poll_output(cx)) else {
            let text = format!(
                "went down before its client returned\n\
                 help: if the test expects this, await `unless_crashed()` of the handle\nat {}",
                self.slot.caller
            );
            calls::violate(FINISHES, self.slot.host, &text)
        };
        Poll::Ready(output)
    }
}

impl<T> Drop for Client<T> {
    fn drop(&mut self) {
        if self.was_polled && !self.is_finished() {
            self.slot.close();
            end(self.number);
        }
        // The body may be returning an error of its own, which is the better message. So a
        // verdict on this output waits for the end of the test, where a check needs the slot.
        if let SlotContent::Full(output) = &*self.slot.content()
            && !matches!((self.slot.inspect)(output), Inspection::Success)
        {
            std::mem::forget(self.slot.clone());
        }
    }
}

impl<T> Debug for Client<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Client").field(self.slot.caller).finish()
    }
}
