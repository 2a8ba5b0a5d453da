//! Keeps the generated model reference up to date.

use std::path::Path;

use seedbed_histories::check::reference_page;
use snapbox::{Data, assert_data_eq};

#[test]
fn the_page_of_models_is_current() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/models.md");
    assert_data_eq!(reference_page(), Data::read_from(&path, None).raw());
}
