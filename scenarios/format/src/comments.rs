//! Comments in scenario files: `// to the end of the line` and `/* in between */`.

use jsonc_parser::tokens::Token;
use jsonc_parser::{Scanner, ScannerOptions};

/// Replaces the comments of a text with spaces. All other text keeps its line and its byte offset.
///
/// `serde_json` then parses the result, so comments are the only extension of JSON that works.
/// Comments after a lexical error stay, because `serde_json` stops at that error anyway.
#[must_use]
pub fn without_comments(text: &str) -> String {
    let mut scanner = Scanner::new(text, &ScannerOptions::default());
    let mut plain = String::with_capacity(text.len());
    while let Ok(Some(token)) = scanner.scan() {
        if matches!(token, Token::CommentLine(_) | Token::CommentBlock(_)) {
            let (start, end) = (scanner.token_start(), scanner.token_end());
            plain.push_str(&text[plain.len()..start]);
            let blank = |byte: u8| if byte == b'\n' { '\n' } else { ' ' };
            plain.extend(text[start..end].bytes().map(blank));
        }
    }
    plain.push_str(&text[plain.len()..]);
    plain
}
