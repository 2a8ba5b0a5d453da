//! Type-erased operations and return values.
//!
//! Clients, operators and histories work with every service, so they store operations as
//! [`Value`]s. The service's own code downcasts each value to its real type.

use std::any::Any;
use std::fmt;
use std::rc::Rc;

use serde::Serialize;

use crate::util::codec;

/// An operation or a return value. Only its service knows the type.
#[derive(Clone)]
pub struct Value(Rc<dyn AnyValue>);

trait AnyValue: fmt::Debug {
    fn as_any(&self) -> &dyn Any;
    fn measure(&self) -> (u64, u64);
    fn memory(&self) -> u64;
}

impl<T: fmt::Debug + Serialize + 'static> AnyValue for T {
    fn as_any(&self) -> &dyn Any {
        self
    }

    fn measure(&self) -> (u64, u64) {
        codec::measure(self)
    }

    fn memory(&self) -> u64 {
        codec::memory_of(self)
    }
}

impl Value {
    /// Hides the type of an operation or a return value.
    pub fn new<T: fmt::Debug + Serialize + 'static>(value: T) -> Value {
        Value(Rc::new(value))
    }

    /// Downcasts the value. Panics if its type is not `T`.
    pub fn get<T: 'static>(&self) -> &T {
        self.0.as_any().downcast_ref().expect("a value of this service")
    }

    /// The digest and the size on the wire.
    pub(crate) fn measure(&self) -> (u64, u64) {
        self.0.measure()
    }

    /// The estimated memory, in bytes.
    pub(crate) fn memory(&self) -> u64 {
        self.0.memory()
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
