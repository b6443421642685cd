//! Distances between vectors, and indexes that find the nearest ones. `docs/design/search-indexes.md` has the design.
//!
//! The crate does no I/O. An index is a set of records, which it reads from a [`Store`] and writes to a [`Sink`].
//!
//! | module | contents |
//! |---|---|
//! | `element` | how vectors are stored |
//! | `kernel` | sums over two dense vectors, with AVX2 |
//! | `distance` | the metrics |
//! | `sketch` | smaller copies of vectors, for building a graph |
//! | `records` | the keys and values of an index |
//! | `hnsw` | searching a graph |
//! | `hnsw_linker` | changing a graph |
//! | `ivfflat` | lists of vectors around centroids |
//! | `index` | the options of an index, and the choice between the two methods |

mod distance;
mod element;
mod hnsw;
mod hnsw_linker;
mod index;
mod ivfflat;
mod kernel;
mod records;
mod sketch;
#[cfg(test)]
mod tests;

pub use distance::{Metric, Space, compare_distances};
pub use element::{Element, Shape, sparse_bytes, sparse_entries};
pub use index::{IndexOptions, Method};
pub use records::{
    Failure, InParallel, Key, Linker, Neighbor, NewNode, NodeId, Section, Sink, Store,
};
