//! The copies of protection groups that one node has.

use aurora_proto::Copy;
use aurora_redo::PgId;

/// A node's copies, ascending by their groups. With six nodes each has one of every group; of more, each has some.
#[derive(Default)]
pub(crate) struct Copies {
    copies: Vec<Copy>,
    /// The newest ticket of a copy that went: what comes back late for it must not pass for something that another one waits for.
    spent: u64,
}

impl Copies {
    /// The copy of a group, if the node has one.
    pub(crate) fn get(&self, pg: PgId) -> Option<&Copy> {
        self.place(pg).ok().map(|place| &self.copies[place])
    }

    /// The same, to be changed.
    pub(crate) fn get_mut(&mut self, pg: PgId) -> Option<&mut Copy> {
        self.place(pg).ok().map(|place| &mut self.copies[place])
    }

    /// Where a copy is, or would be. One of every group is there at the group's number, which is all that a commit on six nodes looks at.
    fn place(&self, pg: PgId) -> Result<usize, usize> {
        let number = pg.0 as usize;
        match self.copies.get(number) {
            Some(copy) if copy.state().pg == pg => Ok(number),
            _ => self
                .copies
                .binary_search_by_key(&pg, |copy| copy.state().pg),
        }
    }

    /// Adds a copy of a group of which the node has none.
    pub(crate) fn add(&mut self, copy: Copy) {
        if let Err(place) = self.place(copy.state().pg) {
            self.copies
                .insert(place, copy.with_tickets_above(self.spent));
        }
    }

    /// Takes the copy of a group away.
    pub(crate) fn remove(&mut self, pg: PgId) {
        if let Ok(place) = self.place(pg) {
            self.spent = self.spent.max(self.copies.remove(place).last_ticket());
        }
    }

    pub(crate) fn iter(&self) -> std::slice::Iter<'_, Copy> {
        self.copies.iter()
    }

    pub(crate) fn iter_mut(&mut self) -> std::slice::IterMut<'_, Copy> {
        self.copies.iter_mut()
    }
}

impl FromIterator<Copy> for Copies {
    fn from_iter<I: IntoIterator<Item = Copy>>(copies: I) -> Copies {
        let mut copies: Vec<Copy> = copies.into_iter().collect();
        copies.sort_by_key(|copy| copy.state().pg);
        Copies { copies, spent: 0 }
    }
}

impl IntoIterator for Copies {
    type Item = Copy;
    type IntoIter = std::vec::IntoIter<Copy>;

    fn into_iter(self) -> Self::IntoIter {
        self.copies.into_iter()
    }
}
