//! The stored format of the manifest.
//!
//! ```text
//!   magic 8 "AURORAMF" | feature level u32 | body length u32 | body CRC-32C u32 | header CRC-32C u32 | body (postcard)
//! ```
//!
//! The header has its own CRC, so the level and length can be trusted before the body is read, and a higher
//! [`FeatureLevel`] is not mistaken for corruption. Memberships are run-length encoded.

use std::collections::BTreeMap;

use aurora_page::{Lsn, VolumeId, crc32c, u32_at};
use aurora_redo::RedoError;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::feature_level::FeatureLevel;
use crate::manifest::{Abandoned, ClusterId, Manifest, NodeInfo, Snapshot, VolumeState};
use crate::membership::Membership;
use crate::quorum::{NodeId, NodeSet};
use crate::timelines;

/// First bytes of every manifest.
pub const MAGIC: [u8; 8] = *b"AURORAMF";

const LEVEL_AT: usize = MAGIC.len();
const LENGTH_AT: usize = LEVEL_AT + 4;
const BODY_CRC_AT: usize = LENGTH_AT + 4;
const HEADER_CRC_AT: usize = BODY_CRC_AT + 4;
const HEADER_BYTES: usize = HEADER_CRC_AT + 4;

/// The maximum number of protection groups in a manifest, which allows 10 PiB in segments of 10 GiB.
pub(crate) const PGS_MAX: u64 = 1 << 20;

/// Why a manifest could not be decoded.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ManifestError {
    /// Not a manifest at all.
    #[error("not a manifest: expected magic {expected:02x?}, got {got:02x?}")]
    Magic {
        /// The magic of a manifest.
        expected: [u8; 8],
        /// The first bytes.
        got: Vec<u8>,
    },
    /// Written by a newer version.
    #[error(
        "the manifest has format {got}, but this release reads formats up to {expected}; upgrade aurora-engine"
    )]
    NewerFormat {
        /// The newest format that is understood.
        expected: u32,
        /// The format found.
        got: u32,
    },
    /// Truncated, or followed by extra bytes.
    #[error("the manifest has the wrong length: expected {expected} bytes, got {got}")]
    Length {
        /// The expected length in bytes.
        expected: usize,
        /// The actual length.
        got: usize,
    },
    /// A checksum does not match.
    #[error("the manifest's {part} is corrupt: expected CRC {expected:08x}, got {got:08x}")]
    Crc {
        /// Header or body.
        part: &'static str,
        /// The CRC stored.
        expected: u32,
        /// The CRC of the bytes.
        got: u32,
    },
    /// The body does not parse though its CRC is right.
    #[error("cannot parse the manifest's body: {0}")]
    Body(String),
    /// A timeline does not parse.
    #[error("cannot parse the manifest's timeline: {0}")]
    History(String),
    /// A field has an invalid value.
    #[error("the manifest's {field} is invalid: expected {expected}, got {got}")]
    Field {
        /// The field.
        field: &'static str,
        /// The allowed values.
        expected: String,
        /// The value found.
        got: String,
    },
}

impl From<RedoError> for ManifestError {
    fn from(error: RedoError) -> ManifestError {
        ManifestError::History(error.to_string())
    }
}

/// The stored form of [`Abandoned`].
#[derive(Serialize, Deserialize)]
struct AbandonedBody {
    history: Vec<u8>,
    since_us: i64,
    until_us: i64,
    complete: Vec<(u16, u64)>,
}

/// The stored body. It uses plain types, so that changes elsewhere do not alter the format by accident.
#[derive(Serialize, Deserialize)]
struct Body {
    cluster: u128,
    version: u64,
    epoch: u64,
    state: VolumeState,
    origin: u64,
    history: Vec<u8>,
    history_since_us: i64,
    abandoned: Vec<AbandonedBody>,
    snapshots: Vec<(String, Vec<u8>, u64, i64)>,
    region: String,
    page_bytes: u32,
    segment_pages: u64,
    window: u64,
    nodes: Vec<NodeInfo>,
    pgs: Vec<(u64, Membership)>,
    collection_floor: u64,
    config: BTreeMap<String, String>,
    created_us: i64,
}

impl Manifest {
    /// Serializes the manifest.
    pub fn encode(&self) -> Vec<u8> {
        let body = postcard::to_stdvec(&to_body(self))
            .expect("a Vec takes every byte and the body has plain types");
        Manifest::frame(self.feature_level().number(), &body)
    }

    /// Puts a manifest's header before a body.
    pub fn frame(level: u32, body: &[u8]) -> Vec<u8> {
        let mut out = Vec::with_capacity(HEADER_BYTES + body.len());
        out.extend_from_slice(&MAGIC);
        out.extend_from_slice(&level.to_le_bytes());
        out.extend_from_slice(&(body.len() as u32).to_le_bytes());
        out.extend_from_slice(&crc32c(body).to_le_bytes());
        out.extend_from_slice(&crc32c(&out).to_le_bytes());
        out.extend_from_slice(body);
        out
    }

    /// Reads what [`Manifest::encode`] wrote [7].
    pub fn decode(bytes: &[u8]) -> Result<Manifest, ManifestError> {
        let body = Manifest::unframe(bytes, FeatureLevel::SUPPORTED.number())?;
        let manifest = from_body(
            postcard::from_bytes(body).map_err(|error| ManifestError::Body(error.to_string()))?,
        )?;
        manifest.check_tails()?;
        Ok(manifest)
    }

    /// Verifies what [`Manifest::frame`] wrote with a level up to `supported`, and returns the body.
    pub fn unframe(bytes: &[u8], supported: u32) -> Result<&[u8], ManifestError> {
        let magic = bytes.get(..MAGIC.len()).unwrap_or(bytes);
        if magic != MAGIC {
            return Err(ManifestError::Magic {
                expected: MAGIC,
                got: magic.to_vec(),
            });
        }
        let Some((header, body)) = bytes.split_at_checked(HEADER_BYTES) else {
            return Err(ManifestError::Length {
                expected: HEADER_BYTES,
                got: bytes.len(),
            });
        };
        check_crc(
            "header",
            u32_at(header, HEADER_CRC_AT),
            &header[..HEADER_CRC_AT],
        )?;
        let level = u32_at(header, LEVEL_AT);
        if level > supported {
            return Err(ManifestError::NewerFormat {
                expected: supported,
                got: level,
            });
        }
        let expected = u32_at(header, LENGTH_AT) as usize;
        if body.len() != expected {
            return Err(ManifestError::Length {
                expected: HEADER_BYTES + expected,
                got: bytes.len(),
            });
        }
        check_crc("body", u32_at(header, BODY_CRC_AT), body)?;
        Ok(body)
    }
}

fn check_crc(part: &'static str, expected: u32, bytes: &[u8]) -> Result<(), ManifestError> {
    let got = crc32c(bytes);
    if got == expected {
        Ok(())
    } else {
        Err(ManifestError::Crc {
            part,
            expected,
            got,
        })
    }
}

fn to_body(m: &Manifest) -> Body {
    let mut timelines = timelines::encode(m).into_iter();
    let mut next_timeline = || timelines.next().unwrap_or_default();
    Body {
        cluster: m.cluster.0,
        version: m.version,
        epoch: m.epoch,
        state: m.state,
        origin: m.origin.0,
        history: next_timeline(),
        history_since_us: m.history_since_us,
        abandoned: m
            .abandoned
            .iter()
            .map(|a| AbandonedBody {
                history: next_timeline(),
                since_us: a.since_us,
                until_us: a.until_us,
                complete: a
                    .complete
                    .iter()
                    .map(|(node, inc)| (node.0, *inc))
                    .collect(),
            })
            .collect(),
        snapshots: m
            .snapshots
            .iter()
            .map(|s| (s.name.clone(), next_timeline(), s.lsn.0, s.created_us))
            .collect(),
        region: m.region.clone(),
        page_bytes: m.page_bytes,
        segment_pages: m.segment_pages,
        window: m.window,
        nodes: m.nodes.clone(),
        pgs: run_lengths(&m.pgs),
        collection_floor: m.collection_floor.0,
        config: m.config.clone(),
        created_us: m.created_us,
    }
}

fn run_lengths(pgs: &[Membership]) -> Vec<(u64, Membership)> {
    pgs.chunk_by(|a, b| a == b)
        .map(|run| (run.len() as u64, run[0].clone()))
        .collect()
}

fn from_body(body: Body) -> Result<Manifest, ManifestError> {
    check_fields(&body)?;
    let mut timelines = timelines::Decoder::default();
    let history = timelines.decode(&body.history)?;
    let abandoned = body.abandoned.iter().map(|past| {
        Ok(Abandoned {
            history: timelines.decode(&past.history)?,
            since_us: past.since_us,
            until_us: past.until_us,
            complete: past
                .complete
                .iter()
                .map(|(id, inc)| (NodeId(*id), *inc))
                .collect(),
        })
    });
    let abandoned = abandoned.collect::<Result<_, ManifestError>>()?;
    let snapshots = body
        .snapshots
        .iter()
        .map(|(name, history, lsn, created_us)| {
            Ok(Snapshot {
                name: name.clone(),
                history: timelines.decode(history)?,
                lsn: Lsn(*lsn),
                created_us: *created_us,
            })
        });
    Ok(Manifest {
        cluster: ClusterId(body.cluster),
        version: body.version,
        epoch: body.epoch,
        state: body.state,
        origin: VolumeId(body.origin),
        history,
        history_since_us: body.history_since_us,
        abandoned,
        snapshots: snapshots.collect::<Result<_, ManifestError>>()?,
        region: body.region,
        page_bytes: body.page_bytes,
        segment_pages: body.segment_pages,
        window: body.window,
        nodes: body.nodes,
        pgs: body
            .pgs
            .into_iter()
            .flat_map(|(n, membership)| std::iter::repeat_n(membership, n as usize))
            .collect(),
        collection_floor: Lsn(body.collection_floor),
        config: body.config,
        created_us: body.created_us,
    })
}

fn check_fields(body: &Body) -> Result<(), ManifestError> {
    let field = |field, expected: &str, got: String| {
        Err(ManifestError::Field {
            field,
            expected: expected.to_owned(),
            got,
        })
    };
    if !body.page_bytes.is_power_of_two() {
        return field("page_bytes", "a power of two", body.page_bytes.to_string());
    }
    if body.segment_pages == 0 {
        return field("segment_pages", "at least 1", "0".to_owned());
    }
    let mut known = NodeSet::EMPTY;
    for node in &body.nodes {
        if node.id.0 >= NodeId::LIMIT || !known.insert(node.id) {
            return field("nodes", "different ids below 1024", node.id.to_string());
        }
    }
    let mut count = 0u64;
    for (run, membership) in &body.pgs {
        count = count.saturating_add(*run);
        let ids = membership.slots.iter().flat_map(|slot| slot.node_ids());
        if let Some(bad) = ids
            .into_iter()
            .find(|id| id.0 >= NodeId::LIMIT || !known.contains(*id))
        {
            return field("membership", "listed nodes", bad.to_string());
        }
        if membership.counted() == 0 || membership.moves().count() > Membership::MOVES_MAX {
            return field(
                "membership",
                "at least one node and a limited number of replacements",
                format!("{membership:?}"),
            );
        }
    }
    if count > PGS_MAX {
        return field("pgs", "at most 2^20", count.to_string());
    }
    Ok(())
}
