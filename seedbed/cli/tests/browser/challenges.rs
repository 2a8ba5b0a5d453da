//! Solves each challenge with the menus of the page, and looks at its pictures.

use std::fs;

use serde_json::Value;

use crate::browser::failure::assert_shows;
use crate::browser::player::Player;

#[test]
#[ignore = "needs chromium"]
fn each_challenge_is_solved_with_the_mouse() {
    let files = fs::read_dir(format!("{}/seedbed/play/challenges", crate::browser::ROOT)).unwrap();
    let mut paths: Vec<_> = files.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let mut player = Player::start("challenges");
    for path in &paths {
        let challenge: Value = serde_json::from_slice(&fs::read(path).unwrap()).unwrap();
        println!("{}", path.display());
        player.load(&format!("#challenge={}", text(&challenge["name"])));
        assert_shows(&mut player, "#challenge [role=status]", "Not solved");
        for click in challenge["solution"].as_array().unwrap() {
            // The slider doubles its range each time that a drag reaches its end.
            for _ in 0..4 {
                player.set("#time", &text(&click["at"]).replace("ms", "000000"));
            }
            player.settle();
            perform(&mut player, &click["do"]);
        }
        if player.count("#goal") > 0 {
            assert_shows(&mut player, "#challenge [role=status]", "Goal ahead");
            player.click("#goal");
            player.settle();
        }
        assert_shows(&mut player, "#challenge [role=status]", "✓ Solved");
        assert!(player.count(".shape .shape-tile") > 0);
    }
    player.apply("#undo");
    assert_shows(&mut player, "#challenge [role=status]", "Not solved");
    player.on_host("n1", "Crash");
    assert_shows(&mut player, "#challenge [role=status]", "Does not count");
    player.click("#open-challenges");
    assert_eq!(player.count("[data-challenge]"), paths.len());
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("{value} is not a text"))
}

/// Finds the control for an action. A solution must not need one that the page lacks.
fn perform(player: &mut Player, action: &Value) {
    let (kind, fields) = action.as_object().unwrap().iter().next().unwrap();
    let field = |name: &str| text(&fields[name]);
    match kind.as_str() {
        "crash" => player.on_host(field("select"), "Crash"),
        "restart" => player.on_host(field("select"), "Restart"),
        "heal" => player.choose("Heal all"),
        "fire_timer" => player.on_host(field("host"), &format!("Fire {}", field("timer"))),
        "request" => player.request(field("to"), &fields["op"].to_string()),
        "partition" => partition(player, fields),
        "clock_step" | "clock_drift" => {
            player.on_host(field("select"), "Skew its clock");
            player.choose(if kind == "clock_step" { "Set 1 s ahead" } else { "Run 50% slower" });
        }
        "drop_message" | "delay_message" => {
            player.click(&format!("[aria-label$=' from {} to {}']", field("from"), field("to")));
            player.choose(if kind == "drop_message" { "Drop" } else { "Delay by 1 s" });
        }
        _ => panic!("add the control for {action}"),
    }
}

fn partition(player: &mut Player, fields: &Value) {
    let Some(groups) = fields.get("groups") else {
        return player.on_host(text(&fields["isolate"]), "Isolate");
    };
    let [side, rest]: [Vec<String>; 2] = serde_json::from_value(groups.clone()).unwrap();
    if let ([one], [other]) = (&side[..], &rest[..]) {
        player.click(&format!("[data-link={one}-{other}]"));
        return player.choose("Cut");
    }
    player.choose("Partition");
    for host in side.iter().chain(&rest) {
        let tick = format!(".sides label:nth-child({}) input", &host["n".len()..]);
        if player.eval(&format!("$({tick:?}).checked")) != side.contains(host) {
            player.click(&tick);
        }
    }
    player.choose("Split");
}

#[test]
#[ignore = "needs chromium"]
fn logs_line_up_and_follow_the_time_in_both_directions() {
    let mut player = Player::start("pictures");
    player.load("#protocol=raft");
    player.on_host("n5", "Crash");
    player.on_host("n1", "Fire election");
    player.step_until("[data-owner=n1] [data-index='1'] .shape-mark");
    player.request("n1", r#""<q>""#);
    assert_shows(&mut player, "[data-owner=n1] [data-index='2'] .shape-pending", "<q>");
    player.step_until("[data-owner=n4] [data-index='2'] .shape-done");
    let edges =
        "$$('[data-index=\"2\"] .shape-tile').map((tile) => tile.getBoundingClientRect().x)";
    let edges: Vec<f64> = serde_json::from_value(player.eval(edges)).unwrap();
    assert_eq!(edges, [edges[0]; 4]);
    assert_shows(&mut player, "[data-owner=n5] th", "down");
    player.set("#time", "0");
    assert_eq!(player.count(".shape-row .shape-tile"), 0);
}
