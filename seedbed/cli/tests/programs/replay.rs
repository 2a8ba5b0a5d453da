//! Failures replay exactly, or seedbed names the reason.

use std::fs;

use crate::programs::{ECHO, HANDLER, assert_says, folder_with_node, write_node};

const WRONG: &str =
    "import random; print('unsure', file=sys.stderr); reply['echo'] = random.random()";
const FAILURE: &str = "store/latest/failures/maelstrom-echo-0";

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_failure_replays_and_shrinks_until_the_program_changes() {
    let folder = folder_with_node(HANDLER, WRONG);
    assert_says(&folder.run(ECHO), 100, &["--allow-run"]);
    let page = fs::read_to_string(folder.path(&format!("{FAILURE}.html"))).unwrap();
    assert!(page.contains("unsure"), "the page lacks the node's standard error");

    // Python lists the folder of its script.
    folder.write("unrelated.txt", "");
    let replay = format!("replay {FAILURE}.json --allow-run ./node");
    assert_says(&folder.run(&replay), 100, &["replayed exactly"]);
    let shrink = format!("shrink {FAILURE}.json --allow-run ./node");
    assert_says(&folder.run(&shrink), 0, &["--allow-run"]);

    write_node(&folder, HANDLER, HANDLER);
    let output = folder.run(&replay);
    assert_says(&output, output.code, &["/node has another content"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_run_that_does_not_repeat_names_the_first_call_that_differs() {
    // The machine code is `rdrand eax; ret`. No supervisor can intercept that instruction.
    let rdrand = "import ctypes, json, mmap, sys
code = mmap.mmap(-1, 4, prot=mmap.PROT_READ | mmap.PROT_WRITE | mmap.PROT_EXEC)
code.write(bytes.fromhex('0fc7f0c3'))
function = ctypes.CFUNCTYPE(ctypes.c_uint)(ctypes.addressof(ctypes.c_char.from_buffer(code)))
print('drew', function(), file=sys.stderr)";
    let folder = folder_with_node("import json, sys", rdrand);
    assert_says(&folder.run(ECHO), 110, &["calls write(\"drew"]);
}

#[test]
#[ignore = "needs python3, libstdc++ and user namespaces"]
fn the_random_device_of_cpp_follows_the_seed() {
    // The three words are a `std::string` in libstdc++: its data, length and capacity.
    let device = "import ctypes, json, sys
cpp, device = ctypes.CDLL('libstdc++.so.6'), ctypes.create_string_buffer(8192)
name = ctypes.create_string_buffer(b'default')
init = cpp._ZNSt13random_device7_M_initERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE
init(device, (ctypes.c_size_t * 3)(ctypes.addressof(name), 7, 7))
numbers = [cpp._ZNSt13random_device9_M_getvalEv(device) for _ in range(3)]
assert len(set(numbers)) == 3
print(numbers, file=sys.stderr)";
    let folder = folder_with_node("import json, sys", device);
    assert_says(&folder.run(ECHO), 0, &[]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_refused_call_is_unknown() {
    let handler = "import ctypes; ctypes.CDLL(None).unshare(0)";
    let folder = folder_with_node(HANDLER, handler);
    assert_says(&folder.run(ECHO), 5, &["'unshare'"]);
}
