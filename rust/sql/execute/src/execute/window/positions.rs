//! A list of row numbers or group numbers that can be as long as a partition.

use aurora_datum::{Datum, Result};

use crate::execute::env::Run;
use crate::execute::expression::integer_of;
use crate::execute::spill::RowFile;

/// It spills when its partition does. Until then, the memory that is counted for each row covers it.
#[derive(Default)]
pub(super) struct Positions {
    first: Vec<usize>,
    rest: Option<Box<RowFile>>,
}

impl Positions {
    pub fn len(&self) -> usize {
        self.first.len() + self.rest.as_ref().map_or(0, |rest| rest.len())
    }

    pub fn clear(&mut self) {
        self.first.clear();
        self.rest = None;
    }

    /// Sends all later positions to a file.
    pub fn spill(&mut self, run: &Run) {
        self.rest
            .get_or_insert_with(|| Box::new(RowFile::of_statement(run, 1)));
    }

    #[inline]
    pub fn push(&mut self, position: usize) -> Result<()> {
        match &mut self.rest {
            Some(rest) => rest.push([Datum::Int(position as i64)])?,
            None => self.first.push(position),
        }
        Ok(())
    }

    #[inline]
    pub fn get(&mut self, index: usize) -> Result<usize> {
        match &mut self.rest {
            Some(rest) if index >= self.first.len() => {
                let row = rest.row(index - self.first.len())?;
                Ok(integer_of(&row[0]).unwrap_or(0) as usize)
            }
            _ => Ok(self.first[index]),
        }
    }
}
