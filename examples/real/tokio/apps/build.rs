//! Generates the gRPC code. `protox` parses the file, so the build needs no `protoc`.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=proto");
    Ok(tonic_prost_build::compile_fds(protox::compile(["tickets.proto"], ["proto"])?)?)
}
