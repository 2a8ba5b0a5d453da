//! The format of a file on disk: a sequence of records, each a header and a payload.
//!
//! | bytes of the header | content |
//! |---|---|
//! | 0..8 | one byte for the kind (1 = bytes, 2 = blank, 3 = version), then the length |
//! | 8..16 | the offset in the file, or the version |
//! | 16..24 | the serial number |
//! | 24..32 | the checksum of the payload |
//! | 32..40 | the checksum of bytes 0..32 |
//!
//! All fields are little-endian. Only a record of the kind *bytes* has a payload.

use seedbed_common::Content;
use seedbed_sim::digest::Digest;

/// Section 5.2: each block of 64 KB has its own checksum, so a read verifies only the blocks that
/// it needs.
const BLOCK_BYTES: usize = 64 * 1024;

pub(super) const HEADER_BYTES: usize = 40;

/// The part of a header that its own checksum covers.
const FIELD_BYTES: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordKind {
    Bytes = 1,
    /// Content that has only a length.
    Blank = 2,
    Version = 3,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Header {
    pub(super) kind: RecordKind,
    pub(super) len: u64,
    /// The offset in the file. In a version record, the version.
    pub(super) offset: u64,
    pub(super) serial: u64,
    pub(super) payload_checksum: u64,
}

impl Header {
    /// The length of the whole record on disk.
    pub(super) fn record_len(&self) -> u64 {
        let payload_len = if self.kind == RecordKind::Bytes { self.len } else { 0 };
        HEADER_BYTES as u64 + payload_len
    }

    fn encode(&self) -> [u8; HEADER_BYTES] {
        let kind_and_len = self.kind as u64 | self.len << 8;
        let fields = [kind_and_len, self.offset, self.serial, self.payload_checksum];
        let mut bytes = [0; HEADER_BYTES];
        for (word, field) in bytes.as_chunks_mut().0.iter_mut().zip(fields) {
            *word = field.to_le_bytes();
        }
        let header_checksum = checksum(&bytes[..FIELD_BYTES]);
        bytes[FIELD_BYTES..].copy_from_slice(&header_checksum.to_le_bytes());
        bytes
    }

    /// Decodes the header at the start of `log`, if it is valid.
    pub(super) fn decode(log: &[u8]) -> Option<Header> {
        let (words, _) = log.get(..HEADER_BYTES)?.as_chunks::<8>();
        let [kind_and_len, offset, serial, payload_checksum, header_checksum] =
            std::array::from_fn(|index| u64::from_le_bytes(words[index]));
        if header_checksum != checksum(&log[..FIELD_BYTES]) {
            return None;
        }
        let kind = match kind_and_len & 0xff {
            1 => RecordKind::Bytes,
            2 => RecordKind::Blank,
            3 => RecordKind::Version,
            _ => return None,
        };
        Some(Header { kind, len: kind_and_len >> 8, offset, serial, payload_checksum })
    }
}

pub(super) fn encode_version(version: u64) -> [u8; HEADER_BYTES] {
    let kind = RecordKind::Version;
    Header { kind, len: 0, offset: version, serial: 0, payload_checksum: 0 }.encode()
}

/// Encodes one write, with a record for each block.
pub(super) fn encode_write(mut offset: u64, content: &Content, serial: u64) -> Vec<u8> {
    let Some(bytes) = content.bytes() else {
        let kind = RecordKind::Blank;
        let header = Header { kind, len: content.len(), offset, serial, payload_checksum: 0 };
        return header.encode().to_vec();
    };
    let mut log = Vec::with_capacity(bytes.len() + HEADER_BYTES);
    for block in bytes.chunks(BLOCK_BYTES) {
        let len = block.len() as u64;
        let payload_checksum = checksum(block);
        let header = Header { kind: RecordKind::Bytes, len, offset, serial, payload_checksum };
        log.extend(header.encode());
        log.extend(block);
        offset += len;
    }
    log
}

/// The checksum is never 0, so zeroed bytes are not a valid header.
pub fn checksum(bytes: &[u8]) -> u64 {
    let mut digest = Digest::new();
    digest.fold_bytes(bytes);
    digest.value() | 1
}
