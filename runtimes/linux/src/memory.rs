//! The memory of the program that makes a call.

use crate::errno::{CallError, CallResult};

/// The missing feature, if a runtime cannot answer a bad address as Linux does.
pub const BAD_ADDRESS: &str = "an invalid address in a system call";

/// Access to the structures that a call's arguments point to. A bad address gives `EFAULT`.
pub trait CallerMemory {
    /// Copies bytes from the program.
    fn read_bytes(&self, address: u64, length: usize) -> CallResult<Vec<u8>>;

    /// Copies bytes to the program.
    fn write_bytes(&self, address: u64, bytes: &[u8]) -> CallResult;

    /// Copies bytes that a read has already taken from their source. At a bad address, Linux would
    /// leave some or all of them there.
    fn store_input(&self, address: u64, bytes: &[u8]) -> CallResult {
        let stored = self.write_bytes(address, bytes);
        stored.map_err(|_| CallError::NotSimulated(BAD_ADDRESS.to_owned()))
    }

    /// Reads a string that ends with a zero byte.
    fn path_at(&self, address: u64) -> CallResult<Vec<u8>>;

    /// Reads a number of 64 bits.
    fn number_at(&self, address: u64) -> CallResult<i64> {
        field_at(&self.read_bytes(address, size_of::<i64>())?, 0).map(i64::from_ne_bytes)
    }

    /// Writes a number of 64 bits.
    fn set_number_at(&self, address: u64, number: i64) -> CallResult {
        self.write_bytes(address, &number.to_ne_bytes())
    }

    /// Reads an `int`.
    fn read_int(&self, address: u64) -> CallResult<i32> {
        int_at(&self.read_bytes(address, size_of::<i32>())?, 0)
    }
}

/// A field of a structure. A structure that is too short gives `EINVAL`.
pub(crate) fn field_at<const N: usize>(bytes: &[u8], offset: usize) -> CallResult<[u8; N]> {
    let field = bytes.get(offset..).and_then(<[u8]>::first_chunk);
    field.copied().ok_or(CallError::Errno(libc::EINVAL))
}

pub(crate) fn int_at(bytes: &[u8], offset: usize) -> CallResult<i32> {
    field_at(bytes, offset).map(i32::from_ne_bytes)
}

pub(crate) fn word_at(bytes: &[u8], offset: usize) -> CallResult<u64> {
    field_at(bytes, offset).map(u64::from_ne_bytes)
}

/// A length that a program has passed as an `int`.
#[inline]
pub(crate) fn length_of(value: i32) -> CallResult<usize> {
    usize::try_from(value).map_err(|_| CallError::Errno(libc::EINVAL))
}

/// The address and the length in each `iovec` of an array.
pub(crate) fn read_buffers(
    memory: &dyn CallerMemory,
    address: u64,
    count: u64,
) -> CallResult<Vec<[u64; 2]>> {
    if count > libc::UIO_MAXIOV as u64 {
        return Err(CallError::Errno(libc::EINVAL));
    }
    let entries = memory.read_bytes(address, count as usize * size_of::<libc::iovec>())?;
    let decode = |entry: &[u8; size_of::<libc::iovec>()]| match word_at(entry, 8)? {
        length if length > i64::MAX as u64 => Err(CallError::Errno(libc::EINVAL)),
        length => Ok([word_at(entry, 0)?, length]),
    };
    entries.as_chunks().0.iter().map(decode).collect()
}
