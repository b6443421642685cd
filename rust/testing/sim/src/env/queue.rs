//! Virtual time: pending events, ordered by time and then by insertion.

use std::collections::BTreeMap;

/// Events that are still to come.
#[derive(Debug)]
pub struct Queue<E> {
    /// The events by time and sequence number. They are boxed, because the map often moves its entries.
    events: BTreeMap<(u64, u64), Box<E>>,
    sequence: u64,
    now_us: u64,
}

impl<E> Default for Queue<E> {
    fn default() -> Self {
        Queue {
            events: BTreeMap::new(),
            sequence: 0,
            now_us: 0,
        }
    }
}

impl<E> Queue<E> {
    /// The current virtual time.
    pub fn now_us(&self) -> u64 {
        self.now_us
    }

    /// Schedules `event` for `delay_us` from now.
    pub fn after(&mut self, delay_us: u64, event: E) {
        self.sequence += 1;
        let key = (self.now_us + delay_us, self.sequence);
        self.events.insert(key, Box::new(event));
    }

    /// Removes the next event and advances the clock to its time.
    pub fn pop(&mut self) -> Option<E> {
        let ((at_us, _), event) = self.events.pop_first()?;
        self.now_us = at_us;
        Some(*event)
    }

    /// Drops all pending events.
    pub fn clear(&mut self) {
        self.events.clear();
    }

    /// Whether no event is pending.
    pub fn is_empty(&self) -> bool {
        self.events.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_then_insertion() {
        let mut queue = Queue::default();
        queue.after(20, 'c');
        queue.after(10, 'a');
        queue.after(10, 'b');
        assert_eq!([queue.pop(), queue.pop()], [Some('a'), Some('b')]);
        queue.after(5, 'd');
        assert_eq!((queue.pop(), queue.now_us()), (Some('d'), 15));
        assert_eq!(
            (queue.pop(), queue.pop(), queue.is_empty()),
            (Some('c'), None, true)
        );
    }
}
