//! Turns one checker of several rules into one invariant per rule.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_sim::{Invariant, InvariantError, Node, NodeId, Observation, View, Watch, invariant};

/// A rule of a paper or a handout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rule {
    /// The name of its invariant.
    pub(crate) name: &'static str,
    /// The rule and its source. `seedbed grade` prints this text.
    pub(crate) about: &'static str,
}

impl Rule {
    /// Reports that `host` has broken this rule.
    pub(crate) fn broken_by(self, host: NodeId, message: String) -> RuleResult {
        Err(BrokenRule { rule: self, error: Box::new(InvariantError::new(message).hosts(&[host])) })
    }
}

#[derive(Debug)]
pub(crate) struct BrokenRule {
    pub(crate) rule: Rule,
    pub(crate) error: Box<InvariantError>,
}

impl BrokenRule {
    /// Names an item that the explanation of the failure should follow.
    pub(crate) fn concerning(self, item: &str) -> BrokenRule {
        BrokenRule { rule: self.rule, error: Box::new(self.error.item(item)) }
    }
}

pub(crate) type RuleResult = Result<(), BrokenRule>;

struct SharedChecker<C> {
    check: C,
    /// The number of observations that `check` has seen.
    observed: u64,
    broken: Option<BrokenRule>,
}

/// The invariants of `rules`. They share `check`, which sees each observation once.
pub(crate) fn invariants_of<N: Node>(
    rules: &[Rule],
    watches: Watch,
    check: impl FnMut(&Observation<'_, N>, &View<'_, N>) -> RuleResult + 'static,
) -> Vec<Box<dyn Invariant<N>>> {
    let shared = Rc::new(RefCell::new(SharedChecker { check, observed: 0, broken: None }));
    let invariant_of = |&rule: &Rule| {
        let shared = Rc::clone(&shared);
        let mut observed = 0;
        invariant::<N>(rule.name, rule.about, watches, move |seen, world| {
            let shared = &mut *shared.borrow_mut();
            observed += 1;
            if observed > shared.observed {
                shared.observed = observed;
                shared.broken = (shared.check)(seen, world).err();
            }
            match shared.broken.take_if(|broken| broken.rule == rule) {
                Some(broken) => Err(broken.error),
                None => Ok(()),
            }
        })
    };
    rules.iter().map(invariant_of).collect()
}
