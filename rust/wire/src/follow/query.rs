//! Reads from a source what its dump has left out.

use aurora_datum::Result;

use super::link::{Link, MySqlSource};

/// A running query of one column, on a connection of its own whose time zone is UTC.
pub struct MySqlQuery(Option<Link>);

impl MySqlQuery {
    /// Connects, and starts the query.
    pub fn open(
        source: &MySqlSource,
        text: &str,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<MySqlQuery> {
        let mut link = Link::open(source, interrupt)?;
        link.query(
            "SET time_zone = '+00:00', sql_mode = '', net_write_timeout = 3600",
            interrupt,
        )?;
        Ok(MySqlQuery(
            link.start_query(text, interrupt)?.then_some(link),
        ))
    }

    /// The values of up to `most` further rows.
    pub fn fetch(&mut self, most: usize, interrupt: &dyn Fn() -> bool) -> Result<Vec<String>> {
        let mut values = Vec::new();
        while let Some(link) = self.0.as_mut().filter(|_| values.len() < most) {
            match link.next_value(interrupt)? {
                Some(value) => values.push(String::from_utf8_lossy(&value).into_owned()),
                None => self.0 = None,
            }
        }
        Ok(values)
    }
}
