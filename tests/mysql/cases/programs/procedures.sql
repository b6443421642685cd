CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, name varchar(9) NOT NULL UNIQUE);
= 0
CREATE PROCEDURE put(IN name varchar(9), OUT id int, INOUT total decimal(5,1)) BEGIN INSERT INTO t (name) VALUES (name); SET id = last_insert_id(), total = total + id; END;
= 0
SET @total = 0.25;
= 0
CALL put('a', @id, @total);
= 1
SELECT @id, @total + 0e0, last_insert_id();
: @id integer | @total + 0e0 double | last_insert_id() integer
| 1 | 1.3 | 1
CALL put('b', 1, @total);
! 1414
CALL put('b');
! 1318
CALL missing();
! 1305
CREATE PROCEDURE nested() BEGIN DECLARE n text; CALL put('b', n, @total); SELECT n, @total + 0e0 AS total; END;
= 0
CALL nested;
: n text | total double
| 2 | 3.3
PREPARE s FROM 'CALL put(''c'', ?, ?)';
= 0
EXECUTE s USING @id, @total;
= 1
SELECT @id;
: @id integer
| 3
CREATE PROCEDURE page(skipped int, n int) SELECT name FROM t ORDER BY id LIMIT skipped, n;
= 0
CALL page((SELECT min(id) FROM t), 1);
: name text
| b
CREATE PROCEDURE counts() BEGIN DECLARE a, b int; UPDATE t SET name = upper(name) WHERE id < 3; SET a = row_count(); SELECT count(*), max(name) FROM t INTO b, @last; SELECT a, b, @last; END;
= 0
CALL counts();
: a integer | b integer | @last text
| 2 | 3 | c
-- Cursors
CREATE PROCEDURE listed(least int) BEGIN DECLARE done bool DEFAULT FALSE; DECLARE n, s text DEFAULT ''; DECLARE i int; DECLARE c CURSOR FOR SELECT id, name FROM t WHERE id >= least ORDER BY id; DECLARE CONTINUE HANDLER FOR NOT FOUND SET done = TRUE; OPEN c; l: LOOP FETCH NEXT FROM c INTO i, n; IF done THEN LEAVE l; END IF; SET s = concat(s, i, n); COMMIT; END LOOP; CLOSE c; SELECT s; END;
= 0
CALL listed(2);
: s text
| 2B3c
CREATE PROCEDURE misuse(how int) BEGIN DECLARE a int; DECLARE c CURSOR FOR SELECT 1 FROM t WHERE 0; OPEN c; CASE how WHEN 1 THEN OPEN c; WHEN 2 THEN FETCH c INTO a; WHEN 3 THEN FETCH c INTO a, a; WHEN 4 THEN CLOSE c; CLOSE c; WHEN 5 THEN SELECT id INTO a FROM t; ELSE SELECT id INTO a FROM t WHERE 0; END CASE; END;
= 0
CALL misuse(1);
! 1325
CALL misuse(2);
! 1329
CALL misuse(3);
! 1328
CALL misuse(4);
! 1326
CALL misuse(5);
! 1172
CALL misuse(6);
= 0
SHOW WARNINGS;
: Level text | Code integer | Message text
| Warning | 1329 | No data - zero rows fetched, selected, or processed
-- The most specific handler of the innermost block wins. An error in a handler goes to the blocks around its own.
CREATE PROCEDURE handled() BEGIN DECLARE s text DEFAULT ''; DECLARE dup CONDITION FOR 1062; DECLARE CONTINUE HANDLER FOR SQLEXCEPTION SET s = concat(s, ' any'); DECLARE CONTINUE HANDLER FOR SQLSTATE '23000' SET s = concat(s, ' state'); DECLARE CONTINUE HANDLER FOR dup SET s = concat(s, ' dup'); DECLARE CONTINUE HANDLER FOR SQLWARNING SET s = concat(s, ' warning'); INSERT INTO t VALUES (50, 'z'), (1, 'y'); INSERT INTO t VALUES (51, NULL); DO CAST('x' AS SIGNED); IF (SELECT id FROM t) THEN SET s = 'then'; ELSE SET s = 'else'; END IF; BEGIN DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET s = concat(s, ' inner'); DELETE FROM missing; END; WHILE 1 DO CALL misuse(1); END WHILE; SET s = 'skipped'; END; SELECT s, count(*) FROM t; END;
= 0
CALL handled();
: s text | count(*) integer
| " dup state warning any inner any" | 3
SHOW WARNINGS;
: Level text | Code integer | Message text
CREATE PROCEDURE diagnosed() BEGIN DECLARE state char(5); DECLARE n, code int; DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN GET DIAGNOSTICS n = NUMBER; ROLLBACK; GET STACKED DIAGNOSTICS CONDITION n state = RETURNED_SQLSTATE, code = MYSQL_ERRNO, @text = MESSAGE_TEXT; SELECT n, state, code, @text, count(*) FROM t; END; START TRANSACTION; INSERT INTO t VALUES (60, 'x'); INSERT INTO t VALUES (60, 'y'); COMMIT; END;
= 0
CALL diagnosed();
: n integer | state text | code integer | @text text | count(*) integer
| 1 | 23000 | 1062 | Duplicate entry '60' for key 't.PRIMARY' | 3
CREATE PROCEDURE raises(how int) BEGIN DECLARE own CONDITION FOR SQLSTATE '45001'; DECLARE m text DEFAULT concat('case ', how); DECLARE EXIT HANDLER FOR own IF how = 1 THEN RESIGNAL; ELSEIF how = 2 THEN RESIGNAL SET MYSQL_ERRNO = 5; ELSE RESIGNAL SQLSTATE '22003'; END IF; SIGNAL own SET MESSAGE_TEXT = m, MYSQL_ERRNO = 31000, TABLE_NAME = 't'; END;
= 0
CALL raises(1);
! 31000
GET DIAGNOSTICS CONDITION 1 @s = RETURNED_SQLSTATE, @m = MESSAGE_TEXT, @t = TABLE_NAME;
= 0
SELECT @s, @m, @t;
: @s text | @m text | @t text
| 45001 | case 1 | t
CALL raises(2);
! 5
CALL raises(3);
! 1644
SHOW ERRORS;
: Level text | Code integer | Message text
| Error | 31000 | case 3
| Error | 1644 | case 3
SIGNAL SQLSTATE '01234';
= 0
SHOW WARNINGS;
: Level text | Code integer | Message text
| Warning | 1642 | Unhandled user-defined warning condition
SIGNAL SQLSTATE '02000';
! 1643
SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = @unset;
! 1231
RESIGNAL;
! 1645
-- Each statement commits by itself, unless a transaction is open.
CREATE PROCEDURE half(id int) BEGIN INSERT INTO t VALUES (id, id); SIGNAL SQLSTATE '45000'; END;
= 0
CALL half(70);
! 1644
BEGIN;
= 0
CALL half(71);
! 1644
SELECT max(id) FROM t;
: max(id) integer
| 71
ROLLBACK;
= 0
SELECT max(id) FROM t;
: max(id) integer
| 70
-- Schema changes and computed statements
CREATE PROCEDURE migrate(col text) BEGIN IF NOT EXISTS (SELECT * FROM information_schema.columns WHERE table_schema = database() AND table_name = 't' AND column_name = col) THEN SET @q = concat('ALTER TABLE t ADD ', col, ' int DEFAULT 4'); PREPARE s FROM @q; EXECUTE s; DEALLOCATE PREPARE s; CREATE INDEX i ON t (id, name); END IF; PREPARE s FROM 'SELECT * FROM t WHERE id = ?'; SET @id = 1; EXECUTE s USING @id; END;
= 0
CALL migrate('extra');
: id integer | name text | extra integer
| 1 | A | 4
CALL migrate('extra');
: id integer | name text | extra integer
| 1 | A | 4
CREATE PROCEDURE report(least int) BEGIN CREATE TEMPORARY TABLE r AS SELECT id, least AS l FROM t WHERE id > least; SELECT * FROM r ORDER BY id; DROP TEMPORARY TABLE r; END;
= 0
CALL report(2);
: id integer | l integer
| 3 | 2
| 70 | 2
CALL report(3);
: id integer | l integer
| 70 | 3
CREATE PROCEDURE sets(n int) SET foreign_key_checks = n, sql_mode = '', @a = n + 1, @b = @a + 1;
= 0
CALL sets(0);
= 0
SELECT @@foreign_key_checks, @@sql_mode <> '' AS kept, @b;
: @@foreign_key_checks integer | kept integer | @b integer
| 0 | 1 | 2
CREATE PROCEDURE down(n int, INOUT total int) IF n > 0 THEN SET total = total + n; CALL down(n - 1, total); END IF;
= 0
SET @total = 0;
= 0
CALL down(1, @total);
! 1456
SET max_sp_recursion_depth = 20;
= 0
CALL down(20, @total);
= 0
CALL down(21, @total);
! 1456
SELECT @total;
: @total integer
| 210
