-- SQL_CALC_FOUND_ROWS, other engines, and maintenance.
CREATE TABLE t (id int PRIMARY KEY, g int);
= 0
INSERT INTO t VALUES (1, 1), (2, 1), (3, 2), (4, 2), (5, 3);
= 5
SELECT SQL_CALC_FOUND_ROWS id FROM t ORDER BY id LIMIT 1, 2;
: id integer
| 2
| 3
SELECT found_rows();
: found_rows() integer
| 5
SELECT SQL_CALC_FOUND_ROWS id FROM t WHERE g > 1 ORDER BY -id LIMIT 1;
: id integer
| 5
SELECT found_rows();
: found_rows() integer
| 3
SELECT SQL_CALC_FOUND_ROWS DISTINCT g FROM t ORDER BY g LIMIT 0;
: g integer
SELECT found_rows();
: found_rows() integer
| 3
SELECT SQL_CALC_FOUND_ROWS g, count(*) FROM t GROUP BY g ORDER BY g LIMIT 9, 1;
: g integer | count(*) integer
SELECT found_rows();
: found_rows() integer
| 3
SELECT SQL_CALC_FOUND_ROWS id FROM t WHERE id = 2 LIMIT 1;
: id integer
| 2
SELECT found_rows();
: found_rows() integer
| 1
SELECT SQL_CALC_FOUND_ROWS id FROM t UNION ALL SELECT g FROM t ORDER BY 1 LIMIT 1;
: id integer
| 1
SELECT found_rows();
: found_rows() integer
| 10
SELECT SQL_CALC_FOUND_ROWS id FROM t ORDER BY id LIMIT 1 FOR UPDATE;
: id integer
| 1
SELECT found_rows();
: found_rows() integer
| 5
SELECT SQL_CALC_FOUND_ROWS * FROM (SELECT id FROM t ORDER BY id LIMIT 2) d;
: id integer
| 1
| 2
SELECT found_rows();
: found_rows() integer
| 2
SELECT id FROM t ORDER BY id LIMIT 2;
: id integer
| 1
| 2
SELECT found_rows();
: found_rows() integer
| 2
CREATE TABLE old (a int) ENGINE=MyISAM ROW_FORMAT=FIXED CHECKSUM=1 DELAY_KEY_WRITE=1;
= 0
CREATE TABLE other (a int) ENGINE=unknown;
! 1286
SET sql_mode = '';
= 0
CREATE TABLE other (a int) ENGINE=unknown;
= 0
SHOW WARNINGS;
: Level text | Code integer | Message text
| Warning | 1286 | Unknown storage engine 'unknown'
| Warning | 1266 | Using storage engine InnoDB for table 'other'
CREATE VIEW v AS SELECT 1;
= 0
CHECK TABLE t, missing, v FOR UPGRADE;
: Table text | Op text | Msg_type text | Msg_text text
| cases.t | check | status | OK
| cases.missing | check | Error | Table 'cases.missing' doesn't exist
| cases.missing | check | status | Operation failed
| cases.v | check | status | OK
OPTIMIZE LOCAL TABLE t, missing, v;
: Table text | Op text | Msg_type text | Msg_text text
| cases.t | optimize | note | Table does not support optimize, doing recreate + analyze instead
| cases.t | optimize | status | OK
| cases.missing | optimize | Error | Table 'cases.missing' doesn't exist
| cases.missing | optimize | status | Operation failed
| cases.v | optimize | Error | 'cases.v' is not BASE TABLE
| cases.v | optimize | status | Operation failed
ANALYZE TABLE t, missing, v;
: Table text | Op text | Msg_type text | Msg_text text
| cases.t | analyze | status | OK
| cases.missing | analyze | Error | Table 'cases.missing' doesn't exist
| cases.missing | analyze | status | Operation failed
| cases.v | analyze | Error | 'cases.v' is not BASE TABLE
| cases.v | analyze | status | Operation failed
ANALYZE TABLE t UPDATE HISTOGRAM ON g WITH 8 BUCKETS;
: Table text | Op text | Msg_type text | Msg_text text
| cases.t | histogram | status | Histogram statistics created for column 'g'.
REPAIR TABLE t QUICK;
: Table text | Op text | Msg_type text | Msg_text text
| cases.t | repair | note | The storage engine for the table doesn't support repair
CHECKSUM TABLE other, missing;
: Table text | Checksum integer
| cases.other | 0
| cases.missing | NULL
FLUSH TABLES t, other;
= 0
FLUSH LOCAL STATUS, PRIVILEGES, ERROR LOGS;
= 0
FLUSH TABLES t WITH READ LOCK;
= 0
DELETE FROM t;
! 1099
UNLOCK TABLES;
= 0
CREATE TABLE child (id int, FOREIGN KEY (id) REFERENCES t (id));
= 0
INSERT INTO child VALUES (2);
= 1
DELETE IGNORE FROM t WHERE id < 4;
= 2
SELECT id FROM t ORDER BY id;
: id integer
| 2
| 4
| 5
