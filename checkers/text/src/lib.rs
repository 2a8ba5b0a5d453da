//! Turns the bytes of a user's file into text.
//!
//! The readers of scenarios, failure files, results, histories and Compose files all call
//! [`decode`]. The checkers and the scenario format do not depend on each other, so the function
//! has a package of its own.

use std::borrow::Cow;
use std::{error, fmt};

/// Decodes UTF-8, or the encoding that a byte order mark names. The text does not include the mark.
///
/// ```
/// # use seedbed_text::decode;
/// assert_eq!(decode(b"\xef\xbb\xbfCaf\xc3\xa9").unwrap(), "Café");
/// assert_eq!(decode(b"\xff\xfeC\0a\0f\0\xe9\0").unwrap(), "Café");
///
/// let latin_1 = decode(b"A=1\nB=Caf\xe9\n").unwrap_err();
/// assert_eq!(latin_1.to_string(), "line 2, column 6: invalid UTF-8; save the file as UTF-8");
/// ```
///
/// # Errors
/// Fails at the first bytes that are not valid in the encoding, or else at the first zero byte.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, TextError> {
    let (text, encoding, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    let (cause, offset) = if is_malformed {
        (Cause::Malformed { encoding: encoding.name() }, text.find(char::REPLACEMENT_CHARACTER))
    } else {
        (Cause::ZeroByte, text.find('\0'))
    };
    match offset {
        None => Ok(text),
        Some(offset) => Err(TextError { cause, text: text.into_owned(), offset }),
    }
}

/// The reason why some bytes are not text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// They are not valid in their encoding, as in a file that was saved as Latin-1.
    Malformed {
        /// The name of the encoding, such as `UTF-8`.
        encoding: &'static str,
    },
    /// One of them is zero, as in a binary file, or in UTF-16 without its byte order mark.
    ZeroByte,
}

impl fmt::Display for Cause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::Malformed { encoding } => write!(formatter, "invalid {encoding}")?,
            Cause::ZeroByte => formatter.write_str(
                "a zero byte, as in a binary file or in UTF-16 without a byte order mark",
            )?,
        }
        formatter.write_str("; save the file as UTF-8")
    }
}

/// The first place in a file that is not text. Its message quotes nothing from the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TextError {
    /// What is wrong there.
    pub cause: Cause,
    /// The whole file, with U+FFFD in place of the malformed bytes.
    pub text: String,
    /// The place in `text`, in bytes.
    pub offset: usize,
}

impl TextError {
    /// The line of the place, from 1.
    #[must_use]
    pub fn line(&self) -> usize {
        self.text[..self.offset].matches('\n').count() + 1
    }

    /// The column of the place in characters, from 1.
    #[must_use]
    pub fn column(&self) -> usize {
        self.text[..self.offset].chars().rev().take_while(|letter| *letter != '\n').count() + 1
    }
}

impl fmt::Display for TextError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "line {}, column {}: {}", self.line(), self.column(), self.cause)
    }
}

impl error::Error for TextError {}
