//! The skeleton and the styles of all HTML pages.

use crate::canvas::escape_xml;

/// The typography, and the colours of the light and dark themes.
pub(crate) const BASE_CSS: &str = include_str!("base.css");

/// Allows inline content only, so a page cannot make a request.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; \
                      img-src data:; base-uri 'none'; form-action 'none'";

/// A self-contained page. `title` is plain text; `body` is HTML.
pub(crate) fn document(title: &str, extra_css: &str, body: &str) -> String {
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>{}</title>\n<style>\n{BASE_CSS}{extra_css}</style>\n</head>\n\
         <body>\n{body}</body>\n</html>\n",
        escape_xml(title)
    )
}
