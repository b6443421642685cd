CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, name varchar(9), price decimal(6,2));
= 0
INSERT INTO t (name, price) VALUES ('Ann', 1.5), ('bob', 20), ('Cy', NULL);
= 3 id 1
CREATE FUNCTION Twice(n int) RETURNS int DETERMINISTIC RETURN n * 2;
= 0
SELECT twice(2), TWICE('3'), twice(1.6), twice(NULL), twice(twice(id)) FROM t WHERE id = twice(1);
: twice(2) integer | TWICE('3') integer | twice(1.6) integer | twice(NULL) integer | twice(twice(id)) integer
| 4 | 6 | 4 | NULL | 8
SELECT twice(2000000000);
! 1264
SELECT twice();
! 1318
SELECT twice(1, 2);
! 1318
CREATE FUNCTION twice() RETURNS int DETERMINISTIC RETURN 1;
! 1304
CREATE FUNCTION IF NOT EXISTS twice() RETURNS int DETERMINISTIC BEGIN RETURN 1; END;
= 0
CREATE PROCEDURE twice(n int) SELECT n;
= 0
CALL twice(twice(4));
: n integer
| 8
-- A variable converts and compares as a column does, and hides a column with its name.
CREATE FUNCTION price_of(name varchar(9)) RETURNS decimal(8,3) READS SQL DATA RETURN (SELECT price / 7 FROM t WHERE t.name = name);
= 0
SELECT price_of('ANN'), price_of('nobody'), sum(price_of(name)) FROM t;
: price_of('ANN') decimal | price_of('nobody') decimal | sum(price_of(name)) decimal
| 0.214 | NULL | 3.071
CREATE FUNCTION kinds() RETURNS text NO SQL BEGIN DECLARE c char(5) DEFAULT 'a '; DECLARE e enum('x', 'y') DEFAULT 2; DECLARE d decimal(12,8) DEFAULT 1 / 3; DECLARE u bigint unsigned DEFAULT ~0; DECLARE m datetime(2) DEFAULT '2020-01-02 03:04:05.678'; DECLARE j json DEFAULT '{"a": 1}'; DECLARE b, f bool DEFAULT TRUE; DECLARE x text CHARSET utf8mb4 COLLATE utf8mb4_bin DEFAULT 'a'; RETURN concat_ws('/', c, e, d, u, m, json_extract(j, '$.a'), b + f, c = 'A', x = 'A'); END;
= 0
SELECT kinds();
: kinds() text
| a/y/0.33333333/18446744073709551615/2020-01-02 03:04:05.68/1/2/1/0
CREATE FUNCTION short(s text) RETURNS varchar(2) NO SQL RETURN s;
= 0
SELECT short('ab') = 'AB';
: short('ab') = 'AB' integer
| 1
SELECT short('abc');
! 1406
SET sql_mode = '';
= 0
SELECT short('abc');
! 1406
CREATE FUNCTION cut(s text) RETURNS varchar(2) NO SQL RETURN s;
= 0
SET sql_mode = DEFAULT;
= 0
SELECT cut('abc');
: cut('abc') text
| ab
-- Branches and loops
CREATE FUNCTION walk(n int) RETURNS text NO SQL top: BEGIN DECLARE s text DEFAULT ''; DECLARE i int DEFAULT 0; l: LOOP SET i = i + 1; IF i > n THEN LEAVE l; ELSEIF CASE WHEN i = 2 THEN IF(1, 1, 0) ELSE 0 END THEN ITERATE l; END IF; SET s = concat(s, i); END LOOP l; WHILE i DO SET i := i - 1, s = concat(s, 'w'); END WHILE; REPEAT SET s = concat(s, REPEAT('r', 2)); UNTIL length(s) > 9 END REPEAT; b: BEGIN DECLARE s int DEFAULT 7; LEAVE b; END; CASE n WHEN 1 THEN RETURN 'one'; WHEN 3 THEN RETURN s; WHEN 4 THEN BEGIN END; END CASE; END top;
= 0
SELECT walk(1), walk(3);
: walk(1) text | walk(3) text
| one | 13wwwwrrrr
SELECT walk(2);
! 1339
SELECT walk(4);
! 1321
CREATE FUNCTION truth(s text) RETURNS int NO SQL IF s THEN RETURN 1; ELSEIF EXISTS (SELECT 1 FROM t WHERE name = s) THEN RETURN 2; ELSE RETURN 0; END IF;
= 0
SELECT truth('0.1'), truth('0'), truth(NULL);
: truth('0.1') integer | truth('0') integer | truth(NULL) integer
| 1 | 0 | 0
-- Writes
CREATE TABLE log (id int AUTO_INCREMENT PRIMARY KEY, n int UNIQUE) AUTO_INCREMENT = 100;
= 0
CREATE FUNCTION logged(n int) RETURNS int DETERMINISTIC BEGIN INSERT INTO log (n) VALUES (n); RETURN last_insert_id(); END;
= 0
CREATE FUNCTION indirect(n int) RETURNS int DETERMINISTIC RETURN logged(n);
= 0
SELECT logged(id) FROM t ORDER BY id;
: logged(id) integer
| 100
| 101
| 102
SELECT indirect(4);
: indirect(4) integer
| 103
SELECT last_insert_id();
: last_insert_id() integer
| 1
SELECT logged(n + 10) FROM log;
! 1442
BEGIN;
= 0
UPDATE t SET price = logged(id + 20) WHERE id = 3;
= 1
SELECT logged(7 - id) FROM t ORDER BY id;
! 1062
COMMIT;
= 0
SELECT n FROM log ORDER BY n;
: n integer
| 1
| 2
| 3
| 4
| 23
CREATE FUNCTION counted() RETURNS int NO SQL BEGIN SET @calls = ifnull(@calls, 0) + 1; RETURN @calls; END;
= 0
SELECT counted() FROM t;
: counted() integer
| 1
| 2
| 3
CREATE FUNCTION scratch(n int) RETURNS int READS SQL DATA BEGIN DROP TEMPORARY TABLE IF EXISTS tmp; CREATE TEMPORARY TABLE tmp (a int); INSERT INTO tmp VALUES (n), (n); RETURN (SELECT sum(a) FROM tmp); END;
= 0
SELECT scratch(1), scratch(2);
: scratch(1) integer | scratch(2) integer
| 2 | 4
CREATE FUNCTION again(n int) RETURNS int DETERMINISTIC RETURN again(n);
= 0
SELECT again(1);
! 1424
CREATE VIEW v AS SELECT twice(id) AS d FROM t;
= 0
SELECT d, count(*) FROM v GROUP BY d ORDER BY d;
: d integer | count(*) integer
| 2 | 1
| 4 | 1
| 6 | 1
SELECT price_of(name) > 1 AS dear, count(*) FROM t GROUP BY dear ORDER BY dear;
: dear integer | count(*) integer
| 0 | 1
| 1 | 2
CREATE FUNCTION shows() RETURNS int NO SQL BEGIN CALL twice(1); RETURN 1; END;
= 0
SELECT shows();
! 1415
CREATE PROCEDURE commits() COMMIT;
= 0
CREATE FUNCTION finishes() RETURNS int NO SQL BEGIN CALL commits; RETURN 1; END;
= 0
SELECT finishes();
! 1422
ALTER FUNCTION price_of COMMENT 'net' SQL SECURITY INVOKER;
= 0
SELECT routine_name, dtd_identifier = 'decimal(8,3)' AS ty, routine_definition, is_deterministic, sql_data_access, security_type, routine_comment FROM information_schema.routines WHERE routine_schema = database() AND routine_name = 'PRICE_OF';
: ROUTINE_NAME text | ty integer | ROUTINE_DEFINITION text | IS_DETERMINISTIC text | SQL_DATA_ACCESS text | SECURITY_TYPE text | ROUTINE_COMMENT text
| price_of | 1 | RETURN (SELECT price / 7 FROM t WHERE t.name = name) | NO | READS SQL DATA | INVOKER | net
SELECT ordinal_position, parameter_mode, parameter_name, character_maximum_length, numeric_scale FROM information_schema.parameters WHERE specific_schema = database() AND specific_name = 'price_of' ORDER BY 1;
: ORDINAL_POSITION integer | PARAMETER_MODE text | PARAMETER_NAME text | CHARACTER_MAXIMUM_LENGTH integer | NUMERIC_SCALE integer
| 0 | NULL | NULL | NULL | 3
| 1 | IN | name | 9 | NULL
DROP FUNCTION TWICE;
= 0
SELECT twice(1);
! 1305
DROP FUNCTION twice;
! 1305
DROP FUNCTION IF EXISTS twice;
= 0
-- What CREATE refuses
CREATE FUNCTION bad() RETURNS int NO SQL BEGIN END;
! 1320
CREATE FUNCTION bad() RETURNS int NO SQL BEGIN SELECT 1; RETURN 1; END;
! 1415
CREATE FUNCTION bad() RETURNS int NO SQL BEGIN DROP TABLE t; RETURN 1; END;
! 1422
CREATE FUNCTION bad() RETURNS int NO SQL BEGIN PREPARE s FROM 'DO 1'; RETURN 1; END;
! 1336
CREATE FUNCTION bad() RETURNS int NO SQL RETURN 1 +;
! 1064
CREATE FUNCTION bad(a int, A int) RETURNS int NO SQL RETURN 1;
! 1330
CREATE PROCEDURE bad() RETURN 1;
! 1313
CREATE PROCEDURE bad() LEAVE nowhere;
! 1308
CREATE PROCEDURE bad() a: BEGIN END b;
! 1310
CREATE PROCEDURE bad() a: BEGIN DECLARE EXIT HANDLER FOR 1062 LEAVE a; END;
! 1308
CREATE PROCEDURE bad() BEGIN DECLARE c CURSOR FOR SELECT 1; DECLARE a int; END;
! 1337
CREATE PROCEDURE bad() SELECT 1 INTO missing;
! 1327
CREATE PROCEDURE bad() OPEN missing;
! 1324
CREATE PROCEDURE bad() SIGNAL SQLSTATE '00000';
! 1407
CREATE PROCEDURE bad() DROP PROCEDURE commits;
! 1357
CREATE PROCEDURE bad() LOCK TABLES t READ;
! 1314
