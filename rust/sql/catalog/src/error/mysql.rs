//! MySQL's number and SQLSTATE for an error.

use aurora_datum::{Error, SqlState};
use aurora_engine::EngineError;
use aurora_runtime::Error as ClusterError;

use super::cluster_cause;

const UNKNOWN_ERROR: u16 = 1105;

/// The name of the hidden check that keeps out the rows for which a table has no partition.
pub const PARTITION_CHECK: &str = "aurora.partition";

/// For each of MySQL's numbers, the SQLSTATEs of PostgreSQL that it stands for.
#[rustfmt::skip]
const NUMBERS: &[(u16, &[&str])] = &[
    (1007, &["42P04", "42P06"]), (1030, &["58030"]), (1037, &["53200"]), (1040, &["53300"]),
    (1045, &["28000", "28P01"]), (1048, &["23502"]), (1049, &["3D000", "3F000"]), (1050, &["42P07"]),
    (1052, &["42702"]), (1053, &["57P01", "08003"]), (1054, &["42703", "42P10"]), (1055, &["42803"]),
    (1060, &["42701"]), (1061, &["42710"]), (1062, &["23505"]), (1064, &["42601"]), (1066, &["42712", "42P09"]),
    (1091, &["42704"]), (1103, &["42602", "42939"]), (1114, &["53100"]), (1117, &["54011"]), (1142, &["42501"]),
    (1146, &["42P01"]), (1158, &["08006"]), (1180, &["08007"]), (1205, &["55P03"]),
    (1210, &["22023", "42P02", "42P18"]), (1213, &["40001", "40P01"]), (1215, &["42830"]), (1235, &["0A000"]),
    (1238, &["55P02"]), (1242, &["21000"]), (1243, &["26000"]), (1290, &["25006"]),
    (1292, &["22007", "22008"]), (1300, &["22021"]), (1305, &["42883", "3B001"]), (1317, &["57014"]),
    (1339, &["20000"]), (1369, &["44000"]),
    (1347, &["42809"]), (1365, &["22012"]), (1366, &["22P02", "22P05", "22000"]), (1406, &["22001"]),
    (1436, &["54001"]), (1452, &["23503"]), (1467, &["2200H"]), (1568, &["25001"]), (1690, &["22003"]),
    (1835, &["08P01"]),
    (3105, &["428C9"]), (3593, &["42P20"]), (3685, &["2201B"]), (3730, &["2BP01"]), (3819, &["23514"]),
];

/// MySQL's SQLSTATEs with their numbers. All other numbers have `HY000`.
#[rustfmt::skip]
const STATES: &[(&str, &[u16])] = &[
    ("01000", &[1261, 1262, 1265]),
    ("02000", &[1329]),
    ("08004", &[1040, 1251]),
    ("08S01", &[1043, 1047, 1053, 1153, 1156, 1158, 1159]),
    ("0A000", &[1312, 1314, 1336, 1415]),
    ("0K000", &[1645]),
    ("0Z002", &[3004]),
    ("20000", &[1339]),
    ("24000", &[1325, 1326]),
    ("2F003", &[1303]),
    ("2F005", &[1321]),
    ("35000", &[1758]),
    ("42000", &[
        1304, 1308, 1309, 1310, 1313, 1318, 1319, 1320, 1323, 1324, 1327, 1330, 1331, 1332, 1333, 1337, 1338, 1370,
        1403, 1407, 1413, 1414, 1641,
    ]),
    ("21000", &[1222, 1241, 1242]),
    ("21S01", &[1058, 1136]),
    ("22001", &[1406]),
    ("22003", &[1264, 1690, 3156]),
    ("22004", &[1138, 1263]),
    ("22007", &[1292, 1367]),
    ("22008", &[1441]),
    ("22012", &[1365]),
    ("22032", &[3140, 3141, 3144, 3146, 3158]),
    ("23000", &[1022, 1048, 1052, 1062, 1169, 1216, 1217, 1451, 1452, 1586]),
    ("25000", &[1179]),
    ("25001", &[1568]),
    ("25006", &[1792]),
    ("28000", &[1045]),
    ("3D000", &[1046]),
    ("40001", &[1213]),
    ("42000", &[
        1044, 1049, 1055, 1056, 1057, 1059, 1061, 1063, 1064, 1065, 1066, 1067, 1068, 1069, 1070, 1071, 1072, 1074,
        1075, 1090, 1091, 1101, 1102, 1103, 1110, 1113, 1115, 1118, 1140, 1141, 1142, 1143, 1144, 1147, 1166, 1167,
        1170, 1171, 1172, 1176, 1226, 1227, 1231, 1232, 1235, 1239, 1248, 1253, 1280, 1286, 1305, 1410, 1425, 1426, 1427,
        1439, 1461, 1582, 1630, 1701, 3057, 3143, 3149, 3152, 3153, 3948, 4163,
    ]),
    ("42S01", &[1050]),
    ("42S02", &[1051, 1109, 1146]),
    ("42S21", &[1060]),
    ("42S22", &[1054, 1247]),
    ("70100", &[1317]),
    ("HY001", &[1037, 1038]),
];

/// The number and the SQLSTATE that a client of MySQL gets.
pub fn mysql_code(error: &Error) -> (u16, &'static str) {
    let of_engine = || match cluster_cause(error)? {
        ClusterError::Engine(cause) => engine_number(cause),
        _ => None,
    };
    let of_state = || {
        let found = NUMBERS
            .iter()
            .find(|(_, states)| states.contains(&error.state().0));
        found.map_or(UNKNOWN_ERROR, |(number, _)| *number)
    };
    let number = error
        .mysql_number()
        .or_else(of_engine)
        .unwrap_or_else(of_state);
    (
        number,
        Signaled::of(error).map_or_else(|| mysql_state(number), |of| of.state.0),
    )
}

/// The SQLSTATE that MySQL gives an error or a warning with this number.
pub fn mysql_state(number: u16) -> &'static str {
    let state = STATES.iter().find(|(_, numbers)| numbers.contains(&number));
    state.map_or("HY000", |(state, _)| state)
}

/// What `SIGNAL` has given a condition besides its number and its message. An error has it as its cause.
#[derive(Clone, Debug)]
pub struct Signaled {
    pub state: SqlState,
    /// Such as `table_name`.
    pub items: Vec<(&'static str, String)>,
}

impl Signaled {
    pub fn of(error: &Error) -> Option<&Signaled> {
        std::error::Error::source(error)?.downcast_ref()
    }
}

impl std::fmt::Display for Signaled {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SIGNAL SQLSTATE '{}'", self.state.0)
    }
}

impl std::error::Error for Signaled {}

/// The errors that MySQL tells apart, and PostgreSQL does not.
fn engine_number(error: &EngineError) -> Option<u16> {
    use EngineError as E;
    match error {
        E::RowViolation { source, .. } | E::LoadRow { source, .. } => engine_number(source),
        E::IndexExists { .. } => Some(1061),
        E::CheckViolation { constraint, .. } if constraint == PARTITION_CHECK => Some(1526),
        E::RowTooLarge { .. } => Some(1118),
        E::SchemaChanged { .. } => Some(1412),
        E::ParentReferenced { .. } => Some(1451),
        E::ReadOnlyTransaction { .. } => Some(1792),
        E::LockNotAvailable { .. } => Some(3572),
        _ => None,
    }
}
