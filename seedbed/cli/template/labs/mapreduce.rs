//! Your coordinator and your worker. README.md is the handout.

// Delete this line when your code uses all that is declared here.
#![allow(unused, reason = "the skeleton has no code yet")]

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed::prelude::{Deserialize, Message, NodeId, Serialize};
use seedbed_labs::mapreduce::{JobContext, Participant, output_name, partition};

/// The messages between the coordinator and the workers. Add variants and fields.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum JobMessage {
    AskForTask,
}

/// The timers of both participants. Add those that you need. A variant may have fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum JobTimer {
    AskAgain,
}

#[derive(Serialize)]
pub struct Coordinator {}

impl Participant for Coordinator {
    type Message = JobMessage;
    type Timer = JobTimer;

    fn boot(ctx: &mut JobContext<'_, Self>) -> Coordinator {
        Coordinator {}
    }

    fn on_message(&mut self, ctx: &mut JobContext<'_, Self>, from: NodeId, message: JobMessage) {
        // Your code.
    }

    fn on_timer(&mut self, ctx: &mut JobContext<'_, Self>, timer: JobTimer) {
        // Your code.
    }
}

#[derive(Serialize)]
pub struct Worker {}

impl Participant for Worker {
    type Message = JobMessage;
    type Timer = JobTimer;

    fn boot(ctx: &mut JobContext<'_, Self>) -> Worker {
        ctx.send(ctx.coordinator(), JobMessage::AskForTask);
        Worker {}
    }

    fn on_message(&mut self, ctx: &mut JobContext<'_, Self>, from: NodeId, message: JobMessage) {
        // Your code.
    }

    fn on_timer(&mut self, ctx: &mut JobContext<'_, Self>, timer: JobTimer) {
        // Your code.
    }
}
