//! A name is any bytes on Linux, but UTF-8 on the simulated disk.

/// The last 256 characters of Unicode, which are for private use, each stand for one byte.
const FIRST_ESCAPE: u32 = 0x10_ff00;

fn escape(byte: &u8) -> char {
    char::from_u32(FIRST_ESCAPE + u32::from(*byte)).expect("a valid character")
}

/// The name under which the disk stores a name of Linux.
pub fn to_disk(name: &[u8]) -> String {
    match str::from_utf8(name) {
        Ok(text) if text.chars().all(|letter| u32::from(letter) < FIRST_ESCAPE) => text.to_owned(),
        _ => name.iter().map(escape).collect(),
    }
}

/// Undoes [`to_disk`] for each name in a path.
pub fn from_disk(path: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(path.len());
    for letter in path.chars() {
        match u32::from(letter).checked_sub(FIRST_ESCAPE) {
            Some(byte) => bytes.push(byte as u8),
            None => bytes.extend(letter.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
    bytes
}
