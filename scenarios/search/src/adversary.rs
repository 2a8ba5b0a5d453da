//! The scheduler from the proof of Fischer, Lynch and Paterson (1985, lemma 3).
//!
//! A state is *bivalent* if two schedules from it lead to different first replies. The adversary
//! takes the oldest message in flight. It searches for the shortest detour after which that message
//! arrives and the state is still bivalent. Every message therefore arrives, but no host decides.
//!
//! Two such schedules are the *witnesses*. Random walks find them. They use their own random
//! words, so the adversary cannot foresee a host's coin flips.

use seedbed_run::schedule::{EarlyEnd, ScheduleStep};
use seedbed_sim::control::{Input, InputEvent, Kernel, Stop};
use seedbed_sim::{NodeId, Rng};

use super::explore::{Rules, explore};
use super::moves::Simulator;

/// The longest random schedule that looks for a reply.
const WALK_STEPS: usize = 100;
/// The random schedules and the detour states of each attempt. Most deliveries need only the first.
const EFFORTS: [(usize, u32); 3] = [(4, 20), (40, 50), (400, 50)];

pub(crate) struct Adversary {
    /// Invariant: allows no duplicates and no requests.
    rules: Rules,
    rng: Rng,
    /// The schedules that last led to two different replies.
    witnesses: [Vec<ScheduleStep>; 2],
    /// The hosts of the timers that have fired, if `timeouts` limits them.
    fired: Vec<NodeId>,
    /// False once no detour was found. A univalent state stays univalent.
    pub(crate) is_delaying: bool,
}

impl Adversary {
    pub(crate) fn new(rules: &Rules, rng: Rng) -> Self {
        let rules = Rules { duplicates: false, requests: Vec::new(), ..rules.clone() };
        let (witnesses, fired) = Default::default();
        Adversary { rules, rng, witnesses, fired, is_delaying: true }
    }

    /// Counts a step that was taken. Returns true if its host has used up its `timeouts`, which
    /// makes earlier plans invalid.
    pub(crate) fn ends_timeouts(&mut self, Input { host, event }: Input) -> bool {
        let (InputEvent::Timer(_), Some(limit)) = (event, self.rules.timeouts) else {
            return false;
        };
        self.fired.push(host);
        let is_last = self.fired.iter().filter(|other| **other == host).count() == limit as usize;
        if is_last {
            self.rules.timers.retain(|other| *other != host);
            self.witnesses = Default::default();
        }
        is_last
    }

    /// Plans the next steps. Returns no steps if no input is left.
    pub(crate) fn plan(
        &mut self,
        simulator: &mut Simulator<'_>,
    ) -> Result<Vec<ScheduleStep>, EarlyEnd> {
        let kernel = simulator.settled.kernel();
        let oldest = kernel
            .schedule()
            .in_flight()
            .map(|(input, _)| input)
            .find(|input| self.rules.allows(*input));
        let Some(next) = oldest.or_else(|| self.rng.pick(&self.timers(kernel, None)).copied())
        else {
            return Ok(Vec::new());
        };
        let mut detour = Vec::new();
        if self.is_delaying {
            let found = self.find_detour(simulator, next)?;
            self.is_delaying = found.is_some();
            detour = found.unwrap_or_default();
        }
        // The hosts flip their own coins. After a different flip, the detour needs a new plan.
        let mut flips = None;
        for length in 1..=detour.len() {
            let taken = simulator.attempt(&detour[..length])?;
            flips = flips.or(taken.filter(|taken| taken.drawn > 0).map(|_| length));
        }
        let inputs = detour.iter().map(|step| step.input).chain([next]);
        let steps = inputs.map(|input| self.rules.step(input, None));
        Ok(steps.take(flips.unwrap_or(usize::MAX)).collect())
    }

    fn find_detour(
        &mut self,
        simulator: &mut Simulator<'_>,
        next: Input,
    ) -> Result<Option<Vec<ScheduleStep>>, EarlyEnd> {
        for (walks, states) in EFFORTS {
            if self.is_bivalent(simulator, &[], Some(next), walks)? {
                return Ok(Some(Vec::new()));
            }
            if !self.is_bivalent(simulator, &[], None, walks)? {
                continue;
            }
            let rules = Rules { withheld: Some(next), states, ..self.rules.clone() };
            let (found, _) = explore(simulator, &rules, &mut |simulator, detour, _| {
                self.is_bivalent(simulator, detour, Some(next), walks)
            });
            if let Some(detour) = found? {
                return Ok(Some(detour));
            }
            // The proof of the lemma shows that a prefix of a witness is a detour, if a long one.
            for witness in self.witnesses.clone() {
                let longest = witness.iter().take_while(|step| step.input != next).count();
                for detour in (1..=longest).map(|length| &witness[..length]) {
                    if self.is_bivalent(simulator, detour, Some(next), walks)? {
                        return Ok(Some(detour.to_vec()));
                    }
                }
            }
        }
        Ok(None)
    }

    /// Whether two different first replies follow `detour` and `next`. Tries the last witnesses and
    /// then `walks` random schedules. If it succeeds, it stores the new witnesses.
    fn is_bivalent(
        &mut self,
        simulator: &mut Simulator<'_>,
        detour: &[ScheduleStep],
        next: Option<Input>,
        walks: usize,
    ) -> Result<bool, EarlyEnd> {
        let mut first: Option<(u64, Vec<ScheduleStep>)> = None;
        for number in 0..self.witnesses.len() + walks {
            simulator.attempt(&[])?;
            let last = next.map(|next| self.rules.step(next, Some(self.rng.next())));
            let kernel = simulator.tried.kernel_mut();
            for step in detour.iter().chain(&last) {
                if step.take(kernel).is_none() || !kernel.schedule().replies().is_empty() {
                    return Ok(false);
                }
            }
            let start = self.witnesses.get(number).cloned().unwrap_or_default();
            let (reply, steps) = self.walk(kernel, start);
            simulator.spend(detour.len() + 1 + steps.len())?;
            match (reply, &mut first) {
                (Some(reply), None) => first = Some((reply, steps)),
                (Some(reply), Some((other, its_steps))) if reply != *other => {
                    self.witnesses = [std::mem::take(its_steps), steps];
                    return Ok(true);
                }
                _ => {}
            }
        }
        Ok(false)
    }

    /// Takes those steps of `start` that are still available, then random ones, until a host
    /// replies. Returns the digest of the reply, and the steps taken.
    fn walk(
        &mut self,
        kernel: &mut Kernel,
        start: Vec<ScheduleStep>,
    ) -> (Option<u64>, Vec<ScheduleStep>) {
        // As in the proof, one host may be slow: it takes no steps and its messages do not arrive.
        let slow = self.rng.below(self.rules.hosts.len() as u64 + 1) as usize;
        let slow = self.rules.hosts.get(slow).copied();
        let (mut start, mut steps) = (start.into_iter(), Vec::new());
        for _ in 0..start.len() + WALK_STEPS {
            let Some(step) = start.next().or_else(|| self.random_step(kernel, slow)) else { break };
            let Some(taken) = step.take(kernel) else { continue };
            steps.push(step);
            if let Some(&(_, reply)) = kernel.schedule().replies().first() {
                return (Some(reply), steps);
            }
            if taken.stop != Stop::Idle {
                break;
            }
        }
        (None, steps)
    }

    fn random_step(&mut self, kernel: &Kernel, slow: Option<NodeId>) -> Option<ScheduleStep> {
        let is_timely = |input: &Input| {
            Some(input.host) != slow
                && !matches!(input.event, InputEvent::Message { from, .. } if Some(from) == slow)
        };
        let mut inputs: Vec<Input> =
            kernel.schedule().in_flight().map(|pending| pending.0).filter(is_timely).collect();
        if inputs.is_empty() || self.rng.below(3) == 0 {
            inputs.extend(self.timers(kernel, slow));
        }
        let input = *self.rng.pick(&inputs)?;
        Some(self.rules.step(input, Some(self.rng.next())))
    }

    fn timers(&self, kernel: &Kernel, except: Option<NodeId>) -> Vec<Input> {
        let hosts = self.rules.timers.iter().filter(|host| Some(**host) != except);
        let hosts = hosts.filter(|_| self.rules.timeouts != Some(0));
        hosts.flat_map(|host| kernel.schedule().armed_timers(*host)).collect()
    }
}
