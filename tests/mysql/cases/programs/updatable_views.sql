CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, name varchar(9), n int DEFAULT 1, secret int);
= 0
CREATE SQL SECURITY INVOKER VIEW v AS SELECT name AS Title, id, n FROM t WHERE n > 0;
= 0
INSERT INTO v (title) VALUES ('a'), ('b');
= 2 id 1
INSERT INTO v VALUES ('hidden', 3, 0);
= 1 id 3
INSERT INTO v SET title = 'c', id = 1 ON DUPLICATE KEY UPDATE title = concat(title, VALUES(title));
= 2 id 1
REPLACE INTO v SELECT 'd', 4, 4;
= 1 id 4
UPDATE v AS x SET x.n = n + 1, title = concat(title, n) WHERE title <> 'B' ORDER BY id DESC LIMIT 1;
= 1
UPDATE v SET secret = 1;
! 1054
DELETE FROM v WHERE id IN (2, 3);
= 1
SELECT * FROM t ORDER BY id;
: id integer | name text | n integer | secret integer
| 1 | ac | 1 | NULL
| 3 | hidden | 0 | NULL
| 4 | d5 | 5 | NULL
CREATE VIEW computed AS SELECT id, n, n * 2 AS twice FROM v;
= 0
UPDATE computed SET n = twice WHERE twice = 2;
= 1
UPDATE computed SET twice = 1;
! 1348
CREATE VIEW l AS SELECT * FROM v WHERE n < 9 WITH LOCAL CHECK OPTION;
= 0
CREATE VIEW c AS SELECT * FROM v WHERE n < 9 WITH CHECK OPTION;
= 0
INSERT INTO l VALUES ('l', 5, 9);
! 1369
INSERT INTO l VALUES ('l', 5, 0);
= 1 id 5
INSERT INTO c VALUES ('c', 6, 0);
! 1369
UPDATE c SET n = n + 5;
! 1369
UPDATE IGNORE c SET n = n + 5;
= 1
CREATE VIEW g AS SELECT n, count(*) AS k FROM t GROUP BY n;
= 0
DELETE FROM g;
! 1288
INSERT INTO g VALUES (1, 1);
! 1471
CREATE VIEW bad AS SELECT DISTINCT n FROM t WITH CHECK OPTION;
! 1368
-- A change through a join is for one of its tables.
CREATE TABLE u (t_id int, note text);
= 0
CREATE VIEW j AS SELECT id, name, t_id, note FROM t JOIN u ON t_id = id WHERE n > 0;
= 0
INSERT INTO j (t_id, note) VALUES (1, 'x'), (1, 'y'), (3, 'z');
= 3
UPDATE j SET note = concat(note, name);
= 2
UPDATE j SET name = 'joined' WHERE note LIKE 'x%';
= 1
UPDATE j SET name = 'a', note = 'b';
! 1393
INSERT INTO j VALUES (1, 1, 1, 1);
! 1394
DELETE FROM j;
! 1395
SELECT id, name, n, note FROM t LEFT JOIN u ON t_id = id ORDER BY id, note;
: id integer | name text | n integer | note text
| 1 | joined | 7 | xac
| 1 | joined | 7 | yac
| 3 | hidden | 0 | z
| 4 | d5 | 5 | NULL
| 5 | l | 0 | NULL
SELECT table_name, check_option, is_updatable, security_type FROM information_schema.views WHERE table_schema = database() ORDER BY 1;
: TABLE_NAME text | CHECK_OPTION text | IS_UPDATABLE text | SECURITY_TYPE text
| c | CASCADED | YES | DEFINER
| computed | NONE | YES | DEFINER
| g | NONE | NO | DEFINER
| j | NONE | YES | DEFINER
| l | LOCAL | YES | DEFINER
| v | NONE | YES | INVOKER
