//! Makes cargo rebuild this package when an embedded file is added, changed or removed.

fn main() {
    println!("cargo:rerun-if-changed=page");
    println!("cargo:rerun-if-changed=challenges");
    println!("cargo:rerun-if-changed=tours");
}
