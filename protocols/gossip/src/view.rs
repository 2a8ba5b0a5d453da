//! Draws a host in the terms of epidemiology (section 1.1).

use seedbed_common::{Picture, Tile};

use super::Gossip;

pub(super) fn draw(node: &Gossip, picture: &mut Picture) {
    let state = if !node.hot_rumors.is_empty() {
        Tile::new("infective").pending()
    } else if node.knows_anything() {
        Tile::new("informed").done()
    } else {
        Tile::new("susceptible")
    };
    picture.badge("state", state);

    let withdrawn =
        node.certificates.active().map(|value| (value, Tile::new("withdrawn").failed()));
    let known = node.known.keys().rev().map(|&value| {
        let is_hot = node.hot_rumors.contains_key(&value);
        (value, if is_hot { Tile::new("hot").pending() } else { Tile::new("known").done() })
    });
    picture.table("rumors", known.chain(withdrawn));
}
