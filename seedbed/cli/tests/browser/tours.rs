//! The tours, and the meanings that the playground shows on their way.

use crate::browser::failure::assert_shows;
use crate::browser::player::Player;

fn next(player: &mut Player) {
    player.click("#tour-next");
    player.settle();
    player.wait_for("$('#tour[aria-busy=false]')");
}

fn go_to_stop(player: &mut Player, words: &str) {
    while !player.text("#tour p").contains(words) {
        assert_eq!(player.count("#tour-next:enabled"), 1, "no stop says {words:?}");
        next(player);
    }
}

#[test]
#[ignore = "needs chromium"]
fn each_tour_leads_to_its_last_stop() {
    let player = &mut Player::start("tours");
    player.load("");
    for (name, last) in
        [("raft", "Your turn"), ("gossip", "Your turn"), ("mapreduce", "each attempt")]
    {
        player.click("#open-tours");
        player.apply(&format!("[data-tour={name}]"));
        go_to_stop(player, last);
        assert_eq!(player.count("#tour-next:disabled"), 1);
        player.assert_no_overlaps(&[400, 1366]);
    }
    player.click("#show-timeline");
    assert_shows(player, "#timeline", "unfinished attempt");
}

#[test]
#[ignore = "needs chromium"]
fn a_split_vote_shows_its_replies_its_tallies_and_its_name() {
    let player = &mut Player::start("split-vote");
    player.load("#tour=raft");
    go_to_stop(player, "carry a cross");
    assert_eq!((player.count(".message .accepts"), player.count(".message .refuses")), (2, 4));
    next(player);
    assert_eq!(player.texts(".progress"), ["2 of 5 votes", "2 of 5 votes"]);
    assert_shows(player, "#milestone", "split vote");
    assert_shows(player, "#active", "crash n1 ends at 1.400s");

    player.on_host("n3", "Pause");
    assert_eq!(player.count("#tour"), 0, "the narration would now be wrong");
    assert_shows(player, "#active", "until you end it");
    player.apply("#undo");
    assert_shows(player, "#tour", "the vote is split");
}

#[test]
#[ignore = "needs chromium"]
fn letters_and_colours_survive_a_click() {
    const SIGNS: &str =
        "$$('.cluster-legend [data-tone]').map((sign) => sign.parentNode.outerHTML)";
    let player = &mut Player::start("signs");
    player.load("#challenge=stale-read");
    let before = player.eval(SIGNS);
    player.request("n1", "put x 1");
    let after = player.eval(SIGNS);
    assert_ne!(after, before, "the request adds kinds of messages");
    assert!(after.as_array().unwrap().starts_with(before.as_array().unwrap()), "{after}");
}
