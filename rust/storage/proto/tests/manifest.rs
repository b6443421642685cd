//! The manifest's encoding, golden files and edits.

use crate::common;

use std::collections::BTreeMap;

use aurora_page::{Lsn, crc32c};
use aurora_proto::*;
use aurora_redo::PgId;
use common::*;
use proptest::prelude::*;

const GOLDEN: &[u8] = include_bytes!("golden/manifest-1.bin");
const GOLDEN_SHARED: &[u8] = include_bytes!("golden/manifest-9.bin");

/// A manifest that uses every field.
fn rich() -> Manifest {
    let mut m = manifest(1000, 100).with_config("backup", "none");
    m = m.with_nodes((0..7).map(|id| node_info(id, u64::from(id) + 1)).collect());
    let moving = m.pgs[3].begin_replace(NodeId(5), NodeId(6)).unwrap();
    m = m.step_membership(PgId(3), moving).unwrap();
    m = m
        .recovering()
        .opened(Lsn(104), m.pgs.clone(), m.nodes.clone())
        .unwrap();
    m = m
        .backtracked(Lsn(100), Lsn(900), 77)
        .unwrap()
        .with_complete(vec![(NodeId(2), 3)]);
    m = m.with_snapshot("before", Lsn(90), 78).unwrap();
    m.with_floor(Lsn(50)).unwrap()
}

#[test]
fn the_golden_file() {
    assert_eq!(
        rich().encode(),
        GOLDEN,
        "the format changed: add a FeatureLevel and keep reading the old one"
    );
    assert_eq!(Manifest::decode(GOLDEN).unwrap(), rich());
}

#[test]
fn equal_memberships_are_stored_once() {
    let mut m = manifest(1, 100);
    m.pgs = vec![m.pgs[0].clone(); 100_000];
    assert!(m.encode().len() < 400);
}

#[test]
fn invalid_bytes_are_rejected() {
    let good = rich().encode();
    let decode = |change: &dyn Fn(&mut Vec<u8>)| {
        let mut bytes = good.clone();
        change(&mut bytes);
        Manifest::decode(&bytes).unwrap_err()
    };
    assert!(matches!(
        decode(&|b| b.clear()),
        ManifestError::Magic { .. }
    ));
    assert!(matches!(
        decode(&|b| b[0] = b'x'),
        ManifestError::Magic { .. }
    ));
    assert_eq!(
        decode(&|b| b.truncate(20)),
        ManifestError::Length {
            expected: 24,
            got: 20
        }
    );
    let (len, cut) = (good.len(), good.len() - 7);
    assert_eq!(
        decode(&|b| b.truncate(cut)),
        ManifestError::Length {
            expected: len,
            got: cut
        }
    );
    assert_eq!(
        decode(&|b| b.push(0)),
        ManifestError::Length {
            expected: len,
            got: len + 1
        }
    );
    assert!(matches!(
        decode(&|b| b[9] ^= 1),
        ManifestError::Crc { part: "header", .. }
    ));
    assert!(matches!(
        decode(&|b| b[cut] ^= 1),
        ManifestError::Crc { part: "body", .. }
    ));
    let newer = decode(&|b| {
        b[8] = 99;
        let crc = crc32c(&b[..20]).to_le_bytes();
        b[20..24].copy_from_slice(&crc);
    });
    assert_eq!(
        newer,
        ManifestError::NewerFormat {
            expected: 17,
            got: 99
        }
    );
    assert_eq!(
        newer.to_string(),
        "the manifest has format 99, but this release reads formats up to 17; upgrade aurora-engine"
    );
}

#[test]
fn a_group_has_only_listed_nodes() {
    let mut m = manifest(1, 100);
    m.pgs[0] = Membership::new(1, [NodeId(0), NodeId(9)]);
    assert!(matches!(
        Manifest::decode(&m.encode()),
        Err(ManifestError::Field {
            field: "membership",
            ..
        })
    ));
    m.nodes.push(node_info(0, 2));
    assert!(matches!(
        Manifest::decode(&m.encode()),
        Err(ManifestError::Field { field: "nodes", .. })
    ));
}

proptest! {
    #[test]
    fn flipped_bits_never_pass_and_never_panic(at in 0..GOLDEN.len(), bit in 0..8u8) {
        let mut bytes = GOLDEN.to_vec();
        bytes[at] ^= 1 << bit;
        prop_assert!(Manifest::decode(&bytes).is_err());
    }
}

#[test]
fn every_edit_is_a_new_version_and_wants_its_state() {
    let m = manifest(1, 100);
    assert_eq!((m.version, m.epoch, m.state), (1, 1, VolumeState::Open));
    assert!(matches!(
        m.opened(Lsn(1), vec![], vec![]),
        Err(EditError::State {
            expected: VolumeState::Recovering,
            ..
        })
    ));
    let r = m.recovering();
    assert_eq!(
        (r.version, r.epoch, r.state),
        (2, 2, VolumeState::Recovering)
    );
    assert!(matches!(
        r.add_segment(r.next_membership()),
        Err(EditError::State { .. })
    ));
    assert!(matches!(r.closed(), Err(EditError::State { .. })));
    assert!(matches!(
        r.step_membership(PgId(1), r.next_membership()),
        Err(EditError::NoSuchPg { count: 1, .. })
    ));
    let wrong = r.step_membership(PgId(0), r.next_membership());
    assert!(matches!(
        wrong,
        Err(EditError::MembershipEpoch {
            expected: 2,
            got: 1,
            ..
        })
    ));
    assert_eq!(m.with_floor(Lsn::NONE), None);
    assert_eq!(m.closed().unwrap().state, VolumeState::Closed);
    assert_eq!(m.node(NodeId(3)).unwrap().path, "az2/node4");
    assert_eq!(m.config, BTreeMap::new());
}

/// Walk-through 3: backtrack, and forward again.
#[test]
fn backtrack_and_forward_again() {
    let mut m = manifest(1, 100).recovering();
    m = m.opened(Lsn(104), m.pgs.clone(), m.nodes.clone()).unwrap();
    assert_eq!(m.history, history(&[(1, 104), (205, 0)]));
    assert!(matches!(
        m.backtracked(Lsn(150), Lsn(900), 10),
        Err(EditError::NotInHistory { .. })
    ));

    let back = m.backtracked(Lsn(600), Lsn(900), 10).unwrap();
    assert_eq!(
        (back.epoch, &back.history),
        (m.epoch + 1, &history(&[(1, 104), (205, 600), (1001, 0)]))
    );
    assert_eq!(back.abandoned[0].history, history(&[(1, 104), (205, 900)]));
    assert_eq!(
        (back.abandoned[0].since_us, back.abandoned[0].until_us),
        (1, 10)
    );

    let forth = back.forwarded(0, Lsn(850), Lsn(1020), 20).unwrap();
    assert_eq!(forth.history, history(&[(1, 104), (205, 850), (1121, 0)]));
    assert_eq!(
        forth.abandoned[1].history,
        history(&[(1, 104), (205, 600), (1001, 1020)])
    );
    assert_eq!(forth.histories().count(), 3);
    assert!(matches!(
        back.forwarded(7, Lsn(850), Lsn(1020), 20),
        Err(EditError::NotInHistory { .. })
    ));

    assert_eq!(forth.without_expired_timelines(10), None);
    assert_eq!(
        forth.without_expired_timelines(11).unwrap().abandoned.len(),
        1
    );
    let floored = m.with_floor(Lsn(700)).unwrap();
    assert!(matches!(
        floored.backtracked(Lsn(600), Lsn(900), 10),
        Err(EditError::Collected {
            floor: Lsn(700),
            ..
        })
    ));
}

#[test]
#[ignore = "writes the golden file of a new format"]
#[expect(
    clippy::disallowed_methods,
    reason = "a tool for whoever raises the format, not a test"
)]
fn write_golden() {
    std::fs::write(
        concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/manifest-1.bin"),
        rich().encode(),
    )
    .unwrap();
}

/// Excluding a zone raises the feature level, so that older releases reject the manifest. Readmitting it lowers the
/// level.
#[test]
fn a_zone_that_is_out_raises_the_format_and_comes_back() {
    let m = manifest(3, 100);
    let zone = nodes([2, 3]);
    let narrow = m.without_zone(zone).unwrap();
    let format = |m: &Manifest| m.encode()[8];
    assert_eq!((format(&m), format(&narrow)), (1, 2));
    assert_eq!(Manifest::decode(&narrow.encode()).unwrap(), narrow);
    assert_eq!(
        (narrow.excluded_nodes(), narrow.nodes_in_groups()),
        (zone, m.nodes_in_groups())
    );
    let pg = narrow.membership(PgId(1)).unwrap();
    assert_eq!((pg.write_k(), pg.read_k(), pg.epoch), (3, 2, 2));
    let others = nodes([0, 1, 4, 5]);
    assert_eq!(pg.write_quorum(), Quorum::AtLeast { k: 3, of: others });
    assert_eq!(pg.read_quorum(), Quorum::AtLeast { k: 2, of: others });
    assert!(
        narrow.without_zone(nodes([0, 1])).is_err(),
        "two zones must count"
    );
    assert!(
        narrow.next_membership().excluded_nodes() == zone,
        "new groups are without it, too"
    );
    let wide = narrow.with_all_zones().unwrap();
    assert_eq!(wide.pgs[0].slots, m.pgs[0].slots);
    assert_eq!((wide.pgs[0].epoch, format(&wide)), (3, 1));
    assert!(m.pgs[0].with_zone(zone).is_err(), "it is not out");
}

/// A release that expects every group on every node would treat an absent copy as lost.
#[test]
fn groups_on_different_nodes_raise_the_format_for_good() {
    let m = manifest(3, 100);
    let spread = m.clone().spread();
    let format = |m: &Manifest| m.encode()[8];
    assert_eq!((m.is_spread(), format(&m)), (false, 1));
    assert_eq!((spread.is_spread(), format(&spread)), (true, 4));
    assert_eq!(format(&spread.recovering().with_tails()), 4);
    assert_eq!(Manifest::decode(&spread.encode()).unwrap(), spread);
}

#[test]
fn the_header_carries_the_lowest_feature_level_that_covers_the_volume() {
    use aurora_proto::FeatureLevel;
    let base = manifest(3, 100);
    for (manifest, level, number) in [
        (base.clone(), FeatureLevel::Base, 1),
        (
            base.without_zone(nodes([2, 3])).unwrap(),
            FeatureLevel::DegradedQuorum,
            2,
        ),
        (base.clone().with_tails(), FeatureLevel::LogOnlyCopies, 3),
        (
            base.clone().with_tails().spread(),
            FeatureLevel::SpreadGroups,
            4,
        ),
    ] {
        assert_eq!(manifest.feature_level(), level);
        assert_eq!(manifest.encode()[8..12], u32::to_le_bytes(number));
    }
}

/// The manifest after a recovery that finds some commits.
fn recovered(m: &Manifest) -> Manifest {
    let vdl = Lsn(m.history.first_new_lsn().0 + 20);
    let (pgs, nodes) = (m.pgs.clone(), m.nodes.clone());
    m.recovering().opened(vdl, pgs, nodes).unwrap()
}

/// Each round has a recovery and a snapshot. Every tenth goes back to the snapshot before.
fn long_lived(rounds: usize) -> Manifest {
    (0..rounds).fold(manifest(1, 100), |m, round| {
        let m = recovered(&m);
        let vdl = Lsn(m.history.first_new_lsn().0 + 10);
        let m = m.with_snapshot(&format!("s{round}"), vdl, 0).unwrap();
        match round % 10 {
            9 => (m.backtracked_to(&format!("s{}", round - 1), vdl, 0)).unwrap(),
            _ => m,
        }
    })
}

#[test]
fn the_golden_file_with_shared_timelines() {
    assert_eq!(
        long_lived(30).feature_level(),
        FeatureLevel::SharedTimelines
    );
    assert_eq!(long_lived(30).encode(), GOLDEN_SHARED);
    assert_eq!(Manifest::decode(GOLDEN_SHARED).unwrap(), long_lived(30));
}

/// With a whole timeline per snapshot, 500 snapshots would exceed etcd's size limit.
#[test]
fn snapshots_and_abandoned_timelines_share_their_intervals() {
    for rounds in [1, 15, 25, 500] {
        let m = long_lived(rounds);
        let bytes = m.encode();
        assert!(bytes.len() < 2_000 + 30 * rounds, "{}", bytes.len());
        assert_eq!(Manifest::decode(&bytes).unwrap(), m);
    }
    assert_eq!(long_lived(15).feature_level(), FeatureLevel::Base);
}

#[test]
fn a_recovery_adds_three_bytes_to_a_long_timeline() {
    let mut m = manifest(1, 10_000_000);
    m.origin = aurora_page::VolumeId(u64::MAX);
    let m = (0..4200).fold(m, |m, _| recovered(&m));
    assert_eq!(recovered(&m).encode().len(), m.encode().len() + 3);
    assert_eq!(Manifest::decode(&m.encode()).unwrap(), m);
}

#[test]
fn damaged_shared_timelines_never_panic_the_decoder() {
    let refused =
        (24..GOLDEN_SHARED.len()).flat_map(|at| [0, 1, 0x7f, 0xff].map(|byte| (at, byte)));
    let refused = refused.filter(|(at, byte)| {
        let mut bytes = GOLDEN_SHARED.to_vec();
        bytes[*at] = *byte;
        let body = crc32c(&bytes[24..]).to_le_bytes();
        bytes[16..20].copy_from_slice(&body);
        let header = crc32c(&bytes[..20]).to_le_bytes();
        bytes[20..24].copy_from_slice(&header);
        matches!(Manifest::decode(&bytes), Err(ManifestError::History(_)))
    });
    assert!(refused.count() > 100);
}
