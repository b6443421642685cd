//! Backtrack, clones and reads in the past.

mod backtrack;
mod clone;
mod clone_of_clone;
mod forward_backtrack_crash;
mod window;
