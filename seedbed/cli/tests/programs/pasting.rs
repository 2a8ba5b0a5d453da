//! The commands that the front ends for programs print carry the permissions that they need.

use super::*;
use crate::pasting::paste_all;

#[test]
#[ignore = "needs python3 and user namespaces"]
fn the_commands_of_each_front_end_run() {
    let folder = folder_with_node(HANDLER, r#"reply["echo"] = "wrong""#);
    let all = ["run", "replay", "explain", "inspect", "shrink"];
    paste_all(&folder, ECHO, "maelstrom", &all);
    let sweep = "sweep maelstrom/scenario.json --program ./node --seeds 1 --campaign 1";
    paste_all(&folder, sweep, "sweep", &all);
    // This one also has the command of the entry that the campaign has recorded.
    paste_all(&folder, "merge sweep", "merged", &["replay"]);

    let folder = ready_folder();
    folder.write(".env", "WORD=tulip-7Qx93");
    folder.write(
        "compose.yaml",
        "services: {job: {command: sh -c 'exit 1', environment: [WORD], \
         x-seedbed: {driver: true}}}",
    );
    paste_all(&folder, "test --root host --seeds 1 --trust", "out", &all);
}
