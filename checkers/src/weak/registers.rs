//! Views a model as a set of read/write registers, one per key.

use std::fmt;
use std::hash::Hash;

use crate::models::{Keyed, KeyedOp, Kv, KvOp, KvRet, Model, Register, RegisterOp, RegisterRet};

/// A read or write of a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegisterAccess<'a, V> {
    /// A read that returned this value.
    Read(&'a V),
    /// A read without a result, which is ignored.
    ReadUnanswered,
    /// The register is set to this value.
    Write(&'a V),
}

/// A [`Model`] in which some operations are plain reads and writes of one register per
/// [`Model::Key`].
pub trait Registers: Model {
    /// The value of a register.
    type Value: Clone + Eq + Hash + fmt::Debug;

    /// The value before the first write.
    fn initial(&self) -> &Self::Value;

    /// Interprets `op` with the result `ret`. `None` if it is not a plain read or write.
    fn access<'a>(
        &'a self,
        op: &'a Self::Op,
        ret: Option<&'a Self::Ret>,
    ) -> Option<RegisterAccess<'a, Self::Value>>;
}

impl<V: Clone + Eq + Hash + fmt::Debug> Registers for Register<V> {
    type Value = V;

    fn initial(&self) -> &V {
        Register::initial(self)
    }

    fn access<'a>(
        &'a self,
        op: &'a RegisterOp<V>,
        ret: Option<&'a RegisterRet<V>>,
    ) -> Option<RegisterAccess<'a, V>> {
        match (op, ret) {
            (RegisterOp::Read, Some(RegisterRet::Value(value))) => {
                Some(RegisterAccess::Read(value))
            }
            (RegisterOp::Read, None) => Some(RegisterAccess::ReadUnanswered),
            (RegisterOp::Write(value), None | Some(RegisterRet::Done)) => {
                Some(RegisterAccess::Write(value))
            }
            (RegisterOp::Read | RegisterOp::Write(_) | RegisterOp::CompareAndSet(..), _) => None,
        }
    }
}

/// A delete counts as a write of [`Kv::missing`].
impl<K, V> Registers for Kv<K, V>
where
    Kv<K, V>: Model<Op = KvOp<K, V>, Ret = KvRet<V>>,
    V: Clone + Eq + Hash + fmt::Debug,
{
    type Value = V;

    fn initial(&self) -> &V {
        self.missing()
    }

    fn access<'a>(
        &'a self,
        op: &'a KvOp<K, V>,
        ret: Option<&'a KvRet<V>>,
    ) -> Option<RegisterAccess<'a, V>> {
        match (op, ret) {
            (KvOp::Get(_), Some(KvRet::Value(value))) => Some(RegisterAccess::Read(value)),
            (KvOp::Get(_), None) => Some(RegisterAccess::ReadUnanswered),
            (KvOp::Put(_, value), None | Some(KvRet::Done)) => Some(RegisterAccess::Write(value)),
            (KvOp::Delete(_), None | Some(KvRet::Done)) => {
                Some(RegisterAccess::Write(self.missing()))
            }
            (
                KvOp::Get(_)
                | KvOp::Put(..)
                | KvOp::Append(..)
                | KvOp::Delete(_)
                | KvOp::CompareAndSet(..),
                _,
            ) => None,
        }
    }
}

impl<K: Clone + Eq + Hash + fmt::Debug, M: Registers> Registers for Keyed<K, M> {
    type Value = M::Value;

    fn initial(&self) -> &M::Value {
        self.model().initial()
    }

    fn access<'a>(
        &'a self,
        op: &'a KeyedOp<K, M::Op>,
        ret: Option<&'a M::Ret>,
    ) -> Option<RegisterAccess<'a, M::Value>> {
        self.model().access(&op.op, ret)
    }
}
