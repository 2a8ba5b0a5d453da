//! How a client operation ended.
//!
//! Workloads get an [`Outcome`] from the simulator, and history checks get one from the checkers.
//! Neither package depends on the other, so the type has a package of its own. Both re-export it.

/// How an operation ended. The names are those of Jepsen.
///
/// ```
/// # use seedbed_outcome::Outcome;
///
/// assert_eq!(Outcome::Ok("abc").map(str::len), Outcome::Ok(3));
/// assert_eq!(Outcome::Info.map(str::len), Outcome::Info);
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome<R> {
    /// The operation took effect and returned this result.
    Ok(R),
    /// The operation did not take effect, and never will.
    Fail,
    /// The operation may have taken effect, or may do so later. In a history, an operation that has
    /// not completed also has this outcome.
    Info,
}

impl<R> Outcome<R> {
    /// Applies `change` to the result.
    pub fn map<T>(self, change: impl FnOnce(R) -> T) -> Outcome<T> {
        match self {
            Outcome::Ok(ret) => Outcome::Ok(change(ret)),
            Outcome::Fail => Outcome::Fail,
            Outcome::Info => Outcome::Info,
        }
    }
}
