//! The state of a node as a few general shapes. The playground and the failure page draw them.

use std::fmt::{self, Display, Write as _};
use std::ops::Range;

use serde::{Deserialize, Serialize};

/// The most characters in a text.
const TEXT_MAX: usize = 48;
/// The most marks on a shape.
const MARKS_MAX: usize = 16;

/// The state of one node, as named shapes. A page draws the shapes of one name together, so that
/// readers can compare the hosts.
///
/// A trace draws a picture after every step. Each shape therefore has a limited number of tiles,
/// and never computes the others.
///
/// ```
/// # use seedbed_interface::{Picture, Tile};
/// let terms = [1, 1, 2];
/// let mut picture = Picture::default();
/// picture.badge("term", Tile::new(2).color(2));
/// picture.row("log", 0..3, |index| Some(Tile::new(terms[index as usize]))).mark("commit", 2);
/// picture.table("keys", [("x", Tile::new("a").note("version 3"))]);
/// assert_eq!(picture.shapes().len(), 3);
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Picture {
    shapes: Vec<Shape>,
}

impl Picture {
    /// Draws a single value. The first badge also labels the host itself.
    pub fn badge(&mut self, name: &str, tile: Tile) {
        self.shape(name, ShapeKind::Badge).set("", tile);
    }

    /// Draws a sequence, such as a log. Only the last 24 indexes appear. `None` leaves a gap.
    pub fn row(
        &mut self,
        name: &str,
        indexes: Range<u64>,
        mut tile_at: impl FnMut(u64) -> Option<Tile>,
    ) -> &mut Shape {
        let shape = self.empty_shape(name, ShapeKind::Row);
        shape.fill_row(indexes, &mut tile_at);
        shape
    }

    /// Draws a value for each key. Only the first 64 appear, so pass the newest ones first. The
    /// page sorts them by key.
    pub fn table(&mut self, name: &str, tiles: impl IntoIterator<Item = (impl Display, Tile)>) {
        let mut keyed = tiles.into_iter().map(|(key, tile)| (key.to_string(), tile));
        self.empty_shape(name, ShapeKind::Table).fill(&mut keyed);
    }

    /// Draws a circle of all `u64` positions, as in consistent hashing. Each tile covers the arc
    /// that ends at its position. Pass them in order, because only the first 256 appear.
    pub fn ring(&mut self, name: &str, tiles: impl IntoIterator<Item = (u64, Tile)>) -> &mut Shape {
        let shape = self.empty_shape(name, ShapeKind::Ring);
        shape.fill(&mut tiles.into_iter().map(|(position, tile)| (position.to_string(), tile)));
        shape
    }

    /// Finds or adds a shape, in order to change single tiles.
    pub fn shape(&mut self, name: &str, kind: ShapeKind) -> &mut Shape {
        let known = self.shapes.iter().position(|shape| shape.name == name && shape.kind == kind);
        match known {
            Some(index) => &mut self.shapes[index],
            None => self.empty_shape(name, kind),
        }
    }

    /// The shapes, in the order in which they were drawn.
    #[must_use]
    pub fn shapes(&self) -> &[Shape] {
        &self.shapes
    }

    /// Adds a shape, which replaces any other of its name.
    fn empty_shape(&mut self, name: &str, kind: ShapeKind) -> &mut Shape {
        self.shapes.retain(|shape| shape.name != name);
        self.shapes.push(Shape::empty(name, kind));
        self.shapes.last_mut().expect("the new shape")
    }
}

/// The layout of a shape.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShapeKind {
    /// One tile, whose key is empty.
    Badge,
    /// The keys are indexes.
    Row,
    /// The keys are texts.
    Table,
    /// The keys are positions on a circle.
    Ring,
}

impl ShapeKind {
    /// The most tiles in a shape of this kind.
    #[must_use]
    pub fn tiles_max(self) -> usize {
        match self {
            ShapeKind::Badge => 1,
            ShapeKind::Row => 24,
            ShapeKind::Table => 64,
            ShapeKind::Ring => 256,
        }
    }
}

/// A part of a [`Picture`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shape {
    /// The heading.
    pub name: String,
    /// The layout.
    pub kind: ShapeKind,
    /// Each tile with its key.
    pub tiles: Vec<(String, Tile)>,
    /// Named positions in a row or on a ring.
    pub marks: Vec<(String, u64)>,
    /// Whether tiles are missing because of [`ShapeKind::tiles_max`].
    pub is_cut: bool,
}

impl Shape {
    /// A shape without tiles.
    #[must_use]
    pub fn empty(name: &str, kind: ShapeKind) -> Shape {
        Shape { name: name.to_owned(), kind, tiles: Vec::new(), marks: Vec::new(), is_cut: false }
    }

    /// Names a position on a ring, or the boundary *before* an index of a row. Only the first 16
    /// marks appear.
    pub fn mark(&mut self, name: &str, position: u64) -> &mut Shape {
        if self.marks.len() < MARKS_MAX {
            self.marks.push((short_text(&name), position));
        }
        self
    }

    /// Adds or replaces a tile. A full shape drops its oldest tile.
    pub fn set(&mut self, key: impl Display, tile: Tile) {
        self.set_by_text(key.to_string(), tile);
    }

    fn set_by_text(&mut self, key: String, tile: Tile) {
        if let Some((_, old)) = self.tiles.iter_mut().find(|(known, _)| *known == key) {
            *old = tile;
            return;
        }
        if self.tiles.len() == self.kind.tiles_max() {
            self.tiles.remove(0);
            self.is_cut = true;
        }
        self.tiles.push((key, tile));
    }

    // These two take trait objects, so that protocols do not compile them again.
    fn fill(&mut self, tiles: &mut dyn Iterator<Item = (String, Tile)>) {
        self.tiles.extend(tiles.take(self.kind.tiles_max()));
        self.is_cut = self.tiles.len() == self.kind.tiles_max() && tiles.next().is_some();
    }

    fn fill_row(&mut self, indexes: Range<u64>, tile_at: &mut dyn FnMut(u64) -> Option<Tile>) {
        let first = indexes.end.saturating_sub(self.kind.tiles_max() as u64).max(indexes.start);
        self.is_cut = first > indexes.start;
        for index in first..indexes.end {
            if let Some(tile) = tile_at(index) {
                self.tiles.push((index.to_string(), tile));
            }
        }
    }
}

/// One box of a shape. See [`Picture`] for an example.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tile {
    /// A word or a number.
    pub text: String,
    /// A detail, in smaller letters.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub note: String,
    /// One of eight colours.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub color: Option<u8>,
    /// Determines the border.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<TileState>,
}

/// The progress of the thing that a [`Tile`] stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TileState {
    /// It may still change, like an uncommitted entry. The border is dashed.
    Pending,
    /// It is settled. The border is solid and strong.
    Done,
    /// It has failed or is gone. The tile is hatched.
    Failed,
}

impl Tile {
    /// A plain tile. Long texts are cut.
    pub fn new(text: impl Display) -> Tile {
        Tile { text: short_text(&text), ..Tile::default() }
    }

    /// Adds a detail.
    #[must_use]
    pub fn note(self, note: impl Display) -> Tile {
        Tile { note: short_text(&note), ..self }
    }

    /// Gives equal numbers equal colours. Colours repeat, and some readers cannot tell them apart,
    /// so also put the number or its meaning into the text or the note.
    #[must_use]
    pub fn color(self, number: u64) -> Tile {
        Tile { color: Some((number % 8) as u8), ..self }
    }

    /// Marks the tile as one that may still change. Its border is dashed.
    #[must_use]
    pub fn pending(self) -> Tile {
        Tile { state: Some(TileState::Pending), ..self }
    }

    /// Marks the tile as settled. Its border is solid and strong.
    #[must_use]
    pub fn done(self) -> Tile {
        Tile { state: Some(TileState::Done), ..self }
    }

    /// Marks the tile as done if the condition holds, and otherwise as pending.
    #[must_use]
    pub fn done_if(self, is_done: bool) -> Tile {
        if is_done { self.done() } else { self.pending() }
    }

    /// Marks the tile as failed or gone. It is hatched.
    #[must_use]
    pub fn failed(self) -> Tile {
        Tile { state: Some(TileState::Failed), ..self }
    }
}

/// Stops formatting at [`TEXT_MAX`], because a value may have megabytes.
fn short_text(value: &dyn Display) -> String {
    let mut writer = ShortText { text: String::with_capacity(TEXT_MAX), room: TEXT_MAX };
    if write!(writer, "{value}").is_err() {
        writer.text.push('…');
    }
    writer.text
}

struct ShortText {
    text: String,
    /// In characters.
    room: usize,
}

impl fmt::Write for ShortText {
    fn write_str(&mut self, more: &str) -> fmt::Result {
        // A trace draws all tiles after each step, and most of their texts are short ASCII.
        if more.len() <= self.room && more.is_ascii() {
            self.room -= more.len();
            self.text.push_str(more);
            return Ok(());
        }
        for letter in more.chars() {
            self.room = self.room.checked_sub(1).ok_or(fmt::Error)?;
            self.text.push(letter);
        }
        Ok(())
    }
}
