-- A view finds its tables by name whenever it is used.
CREATE TABLE t (id int PRIMARY KEY, name varchar(9));
= 0
INSERT INTO t VALUES (1, 'Ann'), (2, 'bob');
= 2
CREATE VIEW v AS SELECT *, id / 2 AS half, upper(name) FROM t WHERE name <> 'BOB';
= 0
SELECT * FROM v;
: id integer | name text | half decimal | upper(name) text
| 1 | Ann | 0.5000 | ANN
CREATE ALGORITHM = MERGE SQL SECURITY DEFINER VIEW w (a, b) AS SELECT id, name FROM v;
= 0
SELECT * FROM w;
: a integer | b text
| 1 | Ann
DESCRIBE w b;
: Field text | Type text | Null text | Key text | Default text | Extra text
| b | varchar(9) | YES | "" | NULL | ""
CREATE VIEW v AS SELECT 1;
! 1050
CREATE VIEW t AS SELECT 1;
! 1050
CREATE OR REPLACE VIEW t AS SELECT 1;
! 1347
CREATE TABLE v (a int);
! 1050
CREATE VIEW x (a, b) AS SELECT 1;
! 1353
CREATE VIEW x AS SELECT 1 AS a, 2 AS A;
! 1060
CREATE VIEW x AS SELECT * FROM nothing;
! 1146
ALTER VIEW x AS SELECT 1;
! 1146
ALTER TABLE v ADD a int;
! 1347
DROP TABLE v;
! 1051
DROP VIEW t;
! 1347
DROP VIEW x;
! 1051
SHOW CREATE VIEW t;
! 1347
ALTER TABLE t ADD extra int FIRST, MODIFY id bigint;
= 0
SELECT * FROM v;
: id integer | name text | half decimal | upper(name) text
| 1 | Ann | 0.5000 | ANN
DROP TABLE t;
= 0
SELECT * FROM w;
! 1356
CREATE TABLE t (name varchar(9), id int);
= 0
INSERT INTO t VALUES ('Cy', 3);
= 1
SELECT * FROM w;
: a integer | b text
| 3 | Cy
ALTER TABLE t DROP name;
= 0
SELECT * FROM v;
! 1356
ALTER VIEW v AS SELECT 7 AS id, 'x' AS name;
= 0
RENAME TABLE w TO ww;
= 0
SELECT * FROM ww;
: a integer | b text
| 7 | x
SELECT table_name, table_type, table_comment FROM information_schema.tables WHERE table_schema = database() ORDER BY 1;
: TABLE_NAME text | TABLE_TYPE text | TABLE_COMMENT text
| t | BASE TABLE | ""
| v | VIEW | VIEW
| ww | VIEW | VIEW
SELECT table_name, check_option, security_type FROM information_schema.views WHERE table_schema = database() ORDER BY 1;
: TABLE_NAME text | CHECK_OPTION text | SECURITY_TYPE text
| v | NONE | DEFINER
| ww | NONE | DEFINER
DROP VIEW IF EXISTS v, ww, x;
= 0
