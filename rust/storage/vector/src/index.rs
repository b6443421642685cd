//! The options of an index, and the choice between the two methods.

use serde::{Deserialize, Serialize};

use crate::distance::{Metric, Space};
use crate::element::Shape;
use crate::hnsw_linker::GraphLinker;
use crate::ivfflat::ListLinker;
use crate::records::{Failure, Linker, Neighbor, Store};
use crate::sketch::Sketcher;
use crate::{hnsw, ivfflat};

/// How an index is organized. The fields have the names of pgvector's options.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Method {
    /// A graph.
    Hnsw {
        /// The most links of a node on each level, from 2 to 100. Level 0 allows twice as many.
        m: u16,
        /// The number of near nodes among which an insert chooses its links.
        ef_construction: u16,
    },
    /// Lists around centroids.
    IvfFlat {
        /// The number of lists.
        lists: u16,
    },
}

/// The definition of an index.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct IndexOptions {
    /// Its vectors and their metric.
    pub space: Space,
    /// The dimensions of every vector.
    pub dimensions: u32,
    /// Its method.
    pub method: Method,
}

impl IndexOptions {
    /// The stored form: the space, the dimensions, and two parameters. The first parameter of IVFFlat is 0.
    pub fn to_bytes(self) -> [u8; 8] {
        let (first, second) = match self.method {
            Method::Hnsw { m, ef_construction } => (m as u8, ef_construction),
            Method::IvfFlat { lists } => (0, lists),
        };
        let ([a, b, c, d], [low, high]) = (self.dimensions.to_le_bytes(), second.to_le_bytes());
        [self.space.code(), a, b, c, d, first, low, high]
    }

    /// The reverse of [`IndexOptions::to_bytes`].
    pub fn from_bytes([space, a, b, c, d, first, low, high]: [u8; 8]) -> Option<IndexOptions> {
        let method = match (first.into(), u16::from_le_bytes([low, high])) {
            (0, lists @ 1..) => Method::IvfFlat { lists },
            (m @ 2..=100, ef_construction) => Method::Hnsw { m, ef_construction },
            _ => return None,
        };
        Some(IndexOptions {
            space: Space::from_code(space)?,
            dimensions: u32::from_le_bytes([a, b, c, d]),
            method,
        })
    }

    /// Whether the index can hold this vector, or search for it. A vector of zeros has no cosine distance.
    pub fn admits(self, vector: &[u8]) -> bool {
        let Space { element, metric } = self.space;
        Shape {
            element,
            dimensions: Some(self.dimensions),
        }
        .admits(vector)
            && (metric != Metric::Cosine || self.space.rank(vector, vector) < i64::MAX)
    }

    /// Finds about `count` nodes near the query, in no order. `probes` applies to IVFFlat.
    pub fn search(
        self,
        store: &dyn Store,
        query: &[u8],
        count: usize,
        probes: usize,
    ) -> Result<Vec<Neighbor>, Failure> {
        match self.method {
            Method::Hnsw { m, .. } => hnsw::search(store, self.space, m, query, count),
            Method::IvfFlat { .. } => ivfflat::search(store, self.space, query, count, probes),
        }
    }

    /// Begins to change the index.
    pub fn linker(self, store: &dyn Store) -> Result<Box<dyn Linker>, Failure> {
        Ok(match self.method {
            Method::Hnsw { m, ef_construction } => Box::new(GraphLinker::open(
                store,
                Sketcher::new(self.space, self.dimensions),
                m,
                ef_construction.into(),
            )?),
            Method::IvfFlat { lists } => {
                Box::new(ListLinker::open(store, self.space, lists.into())?)
            }
        })
    }
}
