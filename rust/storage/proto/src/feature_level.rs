//! The feature level: the oldest code that can use a volume safely.
//!
//! Every manifest carries its level in its header, under the header's own checksum. A release reads the level before
//! the body, and refuses a volume above [`FeatureLevel::SUPPORTED`] before it writes anything.
//!
//! A volume has the lowest level that covers what it uses, so older releases keep opening it for as long as they safely
//! can. To add a feature that older releases would misread, in the manifest or in any other file:
//!
//! 1. Add a level, and make it [`FeatureLevel::SUPPORTED`].
//! 2. Record the feature in the manifest, and return the level for it from [`Manifest::feature_level`].
//! 3. Store that manifest before writing any data that uses the feature.

use crate::manifest::Manifest;

/// What a release must understand to open a volume. Each level includes those below it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum FeatureLevel {
    /// Six nodes, each with a full copy of every protection group.
    Base = 1,
    /// A zone is excluded from the quorum. Older code would count its nodes.
    DegradedQuorum = 2,
    /// Some copies are log-only. Older code would expect pages in them.
    LogOnlyCopies = 3,
    /// Protection groups are spread over more than six nodes. Older code would assume that a node without a copy of a
    /// group had lost it.
    SpreadGroups = 4,
    /// A disk has a WAL for each zone. Older code would not find them.
    ZoneWals = 5,
    /// Blobs hold column runs (adjacent leaves stored column by column). Older code would take them for corrupt pages.
    ColumnRuns = 6,
    /// Table definitions in the catalog include their SQL declarations. Older code would fail to read the catalog.
    SqlDeclarations = 7,
    /// The volume has a change log, is a region replica, or uses MySQL's features. Older code would commit without
    /// adding to the change log.
    ChangeLog = 8,
    /// The manifest stores shared timeline prefixes only once. Older code would fail to parse the timelines.
    SharedTimelines = 9,
    /// The schema holds SQL function calls, or the types and objects that were added at this level. Older code would
    /// misread or ignore them.
    SqlCalls = 10,
    /// A redo record holds several changes of a leaf. Older code would take it for a corrupt record.
    CombinedRecords = 11,
    /// Commits record the last writer of each row of some tables. Older code would change rows without recording their
    /// writer.
    RowWriters = 12,
    /// A commit replaces live pages with those of a blob, or the schema holds routines, triggers or other objects that
    /// were added at this level. Older code would misread or ignore them.
    SpilledCommits = 13,
    /// The schema holds search types or indexes, or MySQL collations, values or programs introduced with them. Older
    /// code would misread them, or change rows without maintaining the indexes.
    SearchIndexes = 14,
    /// The volume's files are encrypted. Older code would take them for corrupt, and rebuild or discard them.
    Encryption = 15,
    /// The schema holds MySQL accounts with a host, or stored expressions introduced with them. Older code would accept
    /// such an account from any host, and could not change the rows of such a table.
    HostAccounts = 16,
    /// The schema holds bound definitions, MySQL's grants by name, the versions of an index's rules, or other things
    /// that were added at this level. Older code would misread or ignore them.
    BoundDefinitions = 17,
}

impl FeatureLevel {
    /// The highest level that this release opens.
    pub const SUPPORTED: FeatureLevel = FeatureLevel::BoundDefinitions;

    /// The level as the manifest's header stores it.
    pub const fn number(self) -> u32 {
        self as u32
    }
}

impl Manifest {
    /// The key prefix of the settings that name the directories of the zones' WALs.
    pub const ZONE_WAL_KEY: &str = "zone-log:";

    /// The setting that a volume gets before its first bulk load.
    pub const COLUMN_RUNS_KEY: &str = "column-runs";

    /// The setting that a volume gets before its first SQL declaration.
    pub const SQL_DECLARATIONS_KEY: &str = "sql-declarations";

    /// The setting that a volume gets before it needs [`FeatureLevel::ChangeLog`].
    pub const CHANGE_LOG_KEY: &str = "change-log";

    /// The setting that a volume gets before it needs [`FeatureLevel::SqlCalls`].
    pub const SQL_CALLS_KEY: &str = "sql-calls";

    /// The setting that a volume gets before it needs [`FeatureLevel::CombinedRecords`].
    pub const COMBINED_RECORDS_KEY: &str = "combined-records";

    /// The setting that a volume gets before it needs [`FeatureLevel::RowWriters`].
    pub const ROW_WRITERS_KEY: &str = "row-writers";

    /// The setting that a volume gets before it needs [`FeatureLevel::SpilledCommits`].
    pub const SPILLED_COMMITS_KEY: &str = "spilled-commits";

    /// The setting that a volume gets before it needs [`FeatureLevel::SearchIndexes`].
    pub const SEARCH_INDEXES_KEY: &str = "search-indexes";

    /// The setting with the wrapped data key of an encrypted volume.
    pub const ENCRYPTION_KEY: &str = "encryption";

    /// The setting that a volume gets before it needs [`FeatureLevel::HostAccounts`].
    pub const HOST_ACCOUNTS_KEY: &str = "host-accounts";

    /// The setting that a volume gets before it needs [`FeatureLevel::BoundDefinitions`].
    pub const BOUND_DEFINITIONS_KEY: &str = "bound-definitions";

    /// Whether the nodes on the cluster directory's disk have a WAL for each zone.
    pub fn has_zone_wals(&self) -> bool {
        let mut keys = self.config.keys();
        keys.any(|key| key.starts_with(Manifest::ZONE_WAL_KEY))
    }

    /// The lowest level that covers every feature that the volume uses.
    pub fn feature_level(&self) -> FeatureLevel {
        if self.config.contains_key(Manifest::BOUND_DEFINITIONS_KEY) {
            FeatureLevel::BoundDefinitions
        } else if self.config.contains_key(Manifest::HOST_ACCOUNTS_KEY) {
            FeatureLevel::HostAccounts
        } else if self.config.contains_key(Manifest::ENCRYPTION_KEY) {
            FeatureLevel::Encryption
        } else if self.config.contains_key(Manifest::SEARCH_INDEXES_KEY) {
            FeatureLevel::SearchIndexes
        } else if self.config.contains_key(Manifest::SPILLED_COMMITS_KEY) {
            FeatureLevel::SpilledCommits
        } else if self.config.contains_key(Manifest::ROW_WRITERS_KEY) {
            FeatureLevel::RowWriters
        } else if self.config.contains_key(Manifest::COMBINED_RECORDS_KEY) {
            FeatureLevel::CombinedRecords
        } else if self.config.contains_key(Manifest::SQL_CALLS_KEY) {
            FeatureLevel::SqlCalls
        } else if self.shares_timelines() {
            FeatureLevel::SharedTimelines
        } else if self.config.contains_key(Manifest::CHANGE_LOG_KEY) {
            FeatureLevel::ChangeLog
        } else if self.config.contains_key(Manifest::SQL_DECLARATIONS_KEY) {
            FeatureLevel::SqlDeclarations
        } else if self.config.contains_key(Manifest::COLUMN_RUNS_KEY) {
            FeatureLevel::ColumnRuns
        } else if self.has_zone_wals() {
            FeatureLevel::ZoneWals
        } else if self.is_spread() {
            FeatureLevel::SpreadGroups
        } else if !self.tails().is_empty() {
            FeatureLevel::LogOnlyCopies
        } else if !self.excluded_nodes().is_empty() {
            FeatureLevel::DegradedQuorum
        } else {
            FeatureLevel::Base
        }
    }
}
