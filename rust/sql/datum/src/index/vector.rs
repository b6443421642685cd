//! The operator classes of `hnsw` and `ivfflat`. Each name states a type and a metric.

use aurora_vector::{Element, Metric, Space};

use super::OperatorClass;

/// The metrics as the names have them, in the order of [`Metric::ALL`].
const METRICS: [&str; 6] = ["l2", "ip", "cosine", "l1", "hamming", "jaccard"];

pub(super) static CLASSES: &[OperatorClass] = &[
    class("hnsw", "vector_l2_ops", "vector"),
    class("hnsw", "vector_ip_ops", "vector"),
    class("hnsw", "vector_cosine_ops", "vector"),
    class("hnsw", "vector_l1_ops", "vector"),
    class("hnsw", "halfvec_l2_ops", "halfvec"),
    class("hnsw", "halfvec_ip_ops", "halfvec"),
    class("hnsw", "halfvec_cosine_ops", "halfvec"),
    class("hnsw", "halfvec_l1_ops", "halfvec"),
    class("hnsw", "sparsevec_l2_ops", "sparsevec"),
    class("hnsw", "sparsevec_ip_ops", "sparsevec"),
    class("hnsw", "sparsevec_cosine_ops", "sparsevec"),
    class("hnsw", "sparsevec_l1_ops", "sparsevec"),
    class("hnsw", "bit_hamming_ops", "bit"),
    class("hnsw", "bit_jaccard_ops", "bit"),
    OperatorClass {
        is_default: true,
        ..class("ivfflat", "vector_l2_ops", "vector")
    },
    class("ivfflat", "vector_ip_ops", "vector"),
    class("ivfflat", "vector_cosine_ops", "vector"),
    class("ivfflat", "halfvec_l2_ops", "halfvec"),
    class("ivfflat", "halfvec_ip_ops", "halfvec"),
    class("ivfflat", "halfvec_cosine_ops", "halfvec"),
    class("ivfflat", "bit_hamming_ops", "bit"),
];

const fn class(method: &'static str, name: &'static str, input: &'static str) -> OperatorClass {
    OperatorClass {
        name,
        method,
        extension: Some("vector"),
        input,
        is_default: false,
        keys: None,
        operators: &[],
    }
}

impl OperatorClass {
    /// The vectors and the metric, if it is a class of a vector index.
    pub fn space(&self) -> Option<Space> {
        let (element, metric) = self.name.strip_suffix("_ops")?.split_once('_')?;
        Some(Space {
            element: Element::ALL.into_iter().find(|it| it.name() == element)?,
            metric: Metric::ALL[METRICS.iter().position(|it| *it == metric)?],
        })
    }
}
