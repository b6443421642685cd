//! MySQL's `sql_mode`.

use std::fmt;

/// A set of SQL modes. The bits are MySQL's own, as a binary log has them.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct SqlMode(pub u64);

macro_rules! modes {
    ($($name:ident = $bit:literal,)*) => {
        impl SqlMode {
            $(#[doc = concat!("`", stringify!($name), "`")] pub const $name: SqlMode = SqlMode(1 << $bit);)*
        }

        const NAMES: &[(&str, SqlMode)] = &[$((stringify!($name), SqlMode::$name),)*];
    };
}

modes! {
    REAL_AS_FLOAT = 0,
    PIPES_AS_CONCAT = 1,
    ANSI_QUOTES = 2,
    IGNORE_SPACE = 3,
    ONLY_FULL_GROUP_BY = 5,
    NO_UNSIGNED_SUBTRACTION = 6,
    NO_DIR_IN_CREATE = 7,
    ANSI = 18,
    NO_AUTO_VALUE_ON_ZERO = 19,
    NO_BACKSLASH_ESCAPES = 20,
    STRICT_TRANS_TABLES = 21,
    STRICT_ALL_TABLES = 22,
    NO_ZERO_IN_DATE = 23,
    NO_ZERO_DATE = 24,
    ALLOW_INVALID_DATES = 25,
    ERROR_FOR_DIVISION_BY_ZERO = 26,
    TRADITIONAL = 27,
    HIGH_NOT_PRECEDENCE = 29,
    NO_ENGINE_SUBSTITUTION = 30,
    PAD_CHAR_TO_FULL_LENGTH = 31,
    TIME_TRUNCATE_FRACTIONAL = 32,
}

impl SqlMode {
    /// Both strict modes. They are alike, because every table has transactions.
    pub const STRICT: SqlMode = Self::STRICT_TRANS_TABLES.with(Self::STRICT_ALL_TABLES);

    /// What the default mode and `TRADITIONAL` have in common.
    const CAREFUL: SqlMode = Self::STRICT_TRANS_TABLES
        .with(Self::NO_ZERO_IN_DATE)
        .with(Self::NO_ZERO_DATE)
        .with(Self::ERROR_FOR_DIVISION_BY_ZERO)
        .with(Self::NO_ENGINE_SUBSTITUTION);

    /// Reads names that commas separate. The error is the first unknown name.
    pub fn parse(names: &str) -> Result<SqlMode, &str> {
        let mut all = SqlMode(0);
        for name in names.split(',').filter(|name| !name.is_empty()) {
            let found = NAMES
                .iter()
                .find(|(known, _)| known.eq_ignore_ascii_case(name.trim_end()));
            all = all.with(found.ok_or(name)?.1);
        }
        if all.has(Self::TRADITIONAL) {
            all = all.with(Self::CAREFUL).with(Self::STRICT);
        }
        if all.has(Self::ANSI) {
            all = all
                .with(Self::REAL_AS_FLOAT)
                .with(Self::PIPES_AS_CONCAT)
                .with(Self::ANSI_QUOTES)
                .with(Self::IGNORE_SPACE)
                .with(Self::ONLY_FULL_GROUP_BY);
        }
        Ok(all)
    }

    /// Whether it has any of these modes.
    #[inline]
    pub const fn has(self, modes: SqlMode) -> bool {
        self.0 & modes.0 != 0
    }

    /// The union of both sets.
    #[must_use]
    pub const fn with(self, modes: SqlMode) -> SqlMode {
        SqlMode(self.0 | modes.0)
    }
}

impl Default for SqlMode {
    fn default() -> SqlMode {
        Self::CAREFUL.with(Self::ONLY_FULL_GROUP_BY)
    }
}

impl fmt::Display for SqlMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = NAMES.iter().filter(|(_, mode)| self.has(*mode));
        f.write_str(&Vec::from_iter(names.map(|(name, _)| *name)).join(","))
    }
}
