//! The parsers of MySQL's stored programs, partitions and `JSON_TABLE`.

use aurora_sql_syntax::program::mysql::parse_mysql_body;
use aurora_sql_syntax::program::{Header, Returns};
use aurora_sql_syntax::tables::{TriggerEvent, TriggerTiming};
use aurora_sql_syntax::{mysql, with_large_stack};

use super::Target;

const SAMPLES: [&str; 9] = [
    "top: BEGIN DECLARE b, `é` DECIMAL(5,2) UNSIGNED DEFAULT 1.5; DECLARE dup CONDITION FOR SQLSTATE VALUE '23000'; \
     DECLARE c CURSOR FOR SELECT a; DECLARE EXIT HANDLER FOR dup, NOT FOUND, 1048 RESIGNAL; OPEN c; FETCH c INTO b; END top",
    "l: LOOP IF CASE a WHEN 1 THEN IF(a, 1, 2) END THEN LEAVE l; ELSEIF a THEN ITERATE l; ELSE CALL p(a, @b); END IF; END LOOP",
    "CASE a WHEN 1 THEN REPEAT SET NEW.x = OLD.x, @v := 2; UNTIL a END REPEAT; ELSE WHILE a DO RETURN 1; END WHILE; END CASE",
    "BEGIN GET STACKED DIAGNOSTICS CONDITION 1 a = MYSQL_ERRNO; SELECT 1, 2 INTO a, @b; SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = a; END",
    "CREATE DEFINER = a@b FUNCTION IF NOT EXISTS f(a INT) RETURNS TEXT CHARSET latin1 NO SQL BEGIN RETURN 1; END; \
     CREATE TRIGGER t BEFORE INSERT ON t FOR EACH ROW FOLLOWS u DO 1; CREATE PROCEDURE p(OUT a INT) COMMENT 'c' BEGIN END",
    "CREATE TABLE t (a INT) PARTITION BY LIST COLUMNS (a, b) SUBPARTITION BY LINEAR KEY () (PARTITION p VALUES IN ((1, f(2))))",
    "ALTER TABLE t REORGANIZE PARTITION p INTO (PARTITION q VALUES LESS THAN MAXVALUE); INSERT t PARTITION (p) (a) VALUES (1)",
    "SELECT * FROM JSON_TABLE(f(1, 2), '$' COLUMNS (n FOR ORDINALITY)) j",
    "'$' COLUMNS (a INT PATH '$' DEFAULT '1' ON EMPTY ERROR ON ERROR, NESTED PATH '$' COLUMNS (b TEXT EXISTS PATH '$'))",
];

pub(super) fn targets() -> Vec<Target> {
    let parse = |bytes: &[u8]| {
        let source = String::from_utf8_lossy(bytes);
        for returns in [Returns::Value, Returns::Nothing] {
            let header = Header {
                name: "f",
                parameters: vec![("a", true)],
                has_outputs: false,
                returns,
            };
            let _ = parse_mysql_body(
                &source,
                &header,
                Some((TriggerTiming::Before, TriggerEvent::Update)),
            );
        }
        let _ = mysql::json_table::parse_definition(&source);
        let mut script = &*source;
        while let Some((text, rest)) = mysql::first_statement(script, Default::default()) {
            with_large_stack(|| drop(mysql::parse(text)));
            script = rest;
        }
    };
    let samples = SAMPLES
        .iter()
        .map(|text| text.as_bytes().to_vec())
        .collect();
    vec![Target::new("mysql_programs", samples, parse).weighing(20)]
}
