//! Records which message kinds the hosts of each role have handled.

/// For each message kind, the role index and status of every host that handled such a message.
pub(crate) struct Receipts(pub(super) Vec<Vec<(u16, &'static str)>>);

impl Receipts {
    pub(crate) fn new(kinds: usize) -> Receipts {
        Receipts(vec![Vec::new(); kinds])
    }

    #[inline]
    pub(crate) fn record(&mut self, kind: usize, role: u16, status: &'static str) {
        let Some(known) = self.0.get_mut(kind) else { return };
        // Comparing addresses is faster than comparing texts. At worst it adds a duplicate.
        if !known.iter().any(|entry| std::ptr::eq(entry.1, status) && entry.0 == role) {
            add(known, role, status);
        }
    }
}

#[cold]
#[inline(never)]
fn add(known: &mut Vec<(u16, &'static str)>, role: u16, status: &'static str) {
    known.push((role, status));
}
