CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, name varchar(5) UNIQUE, slug char(9) NOT NULL, n int DEFAULT 0, seen datetime DEFAULT '2000-01-01' ON UPDATE CURRENT_TIMESTAMP);
= 0
CREATE TABLE log (id int AUTO_INCREMENT PRIMARY KEY, what text) AUTO_INCREMENT = 100;
= 0
CREATE PROCEDURE note(what text) INSERT INTO log (what) VALUES (what);
= 0
CREATE TRIGGER bi BEFORE INSERT ON t FOR EACH ROW BEGIN SET NEW.Slug = lower(new.name); CALL note(concat('bi', NEW.id)); IF NEW.name = 'FIXED' THEN SET NEW.id = 50; END IF; END;
= 0
CREATE TRIGGER ai AFTER INSERT ON t FOR EACH ROW CALL note(concat('ai', NEW.id, '/', (SELECT count(*) FROM t)));
= 0
CREATE TRIGGER bu BEFORE UPDATE ON t FOR EACH ROW IF NEW.n < 0 THEN SIGNAL SQLSTATE '45000'; ELSEIF NEW.n > 9 THEN SET NEW.n = OLD.n; END IF;
= 0
CREATE TRIGGER au AFTER UPDATE ON t FOR EACH ROW CALL note(concat('au', OLD.n, NEW.n));
= 0
CREATE TRIGGER z AFTER DELETE ON t FOR EACH ROW CALL note(concat('z', OLD.slug));
= 0
CREATE TRIGGER a AFTER DELETE ON t FOR EACH ROW CALL note('a');
= 0
CREATE TRIGGER m AFTER DELETE ON t FOR EACH ROW PRECEDES a CALL note('m');
= 0
INSERT INTO t (name) VALUES ('Ann'), ('Bob');
= 2 id 1
SELECT last_insert_id(), row_count();
: last_insert_id() integer | row_count() integer
| 1 | 2
INSERT INTO t (name) VALUES ('fixed');
= 1 id 50
INSERT INTO t (name) VALUES ('Cy');
= 1 id 51
UPDATE t SET n = 10, seen = seen WHERE id = 1;
= 0
UPDATE t SET n = 0 WHERE id = 1;
= 0
UPDATE t SET n = 1 WHERE id = 2;
= 1
UPDATE t SET n = 5 - id ORDER BY id;
! 1644
INSERT INTO t (id, name) VALUES (2, 'x') ON DUPLICATE KEY UPDATE n = n + 1;
= 2 id 2
INSERT IGNORE INTO t (id, name) VALUES (9, 'ann');
= 0
REPLACE INTO t (id, name) VALUES (50, 'Di');
= 2 id 50
SELECT id, slug, n, seen > '2001-01-01' AS touched FROM t ORDER BY id;
: id integer | slug text | n integer | touched integer
| 1 | ann | 0 | 0
| 2 | bob | 2 | 1
| 50 | di | 0 | 0
| 51 | cy | 0 | 0
SELECT group_concat(what ORDER BY id) AS fired FROM log;
: fired text
| bi0,ai1/1,bi0,ai2/2,bi0,ai50/3,bi0,ai51/4,au00,au00,au01,bi2,au12,bi9,bi50,zfixed,m,a,ai50/4
SELECT trigger_name, action_order FROM information_schema.triggers WHERE trigger_schema = database() AND event_manipulation = 'DELETE' ORDER BY 2;
: TRIGGER_NAME text | ACTION_ORDER integer
| z | 1
| m | 2
| a | 3
-- Triggers follow their table.
TRUNCATE log;
= 0
ALTER TABLE t ADD extra int FIRST, MODIFY slug varchar(3) NOT NULL;
= 0
RENAME TABLE t TO u;
= 0
DROP TRIGGER ai;
= 0
INSERT INTO u (id, name) VALUES (7, 'Long');
! 1406
LOCK TABLES u WRITE;
= 0
DELETE FROM u WHERE id = 1;
= 1
UNLOCK TABLES;
= 0
CREATE TABLE copy LIKE u;
= 0
INSERT INTO copy SELECT * FROM u WHERE id = 2;
= 1 id 2
TRUNCATE u;
= 0
SELECT group_concat(what ORDER BY id) AS fired FROM log;
: fired text
| zann,m,a
ALTER TABLE u DROP slug;
= 0
INSERT INTO u (name) VALUES ('a');
! 1054
DROP TABLE u;
= 0
DROP TRIGGER bi;
! 1360
DROP TRIGGER IF EXISTS bi;
= 0
-- The action of a foreign key fires none.
CREATE TABLE parent (id int PRIMARY KEY, total int DEFAULT 0);
= 0
CREATE TABLE child (parent int, FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE CASCADE);
= 0
CREATE TRIGGER keep BEFORE DELETE ON child FOR EACH ROW SIGNAL SQLSTATE '45000';
= 0
CREATE TRIGGER tally AFTER INSERT ON child FOR EACH ROW UPDATE parent SET total = total + 1 WHERE id = NEW.parent;
= 0
INSERT INTO parent (id) VALUES (1), (2);
= 2
INSERT INTO child VALUES (1), (1), (2);
= 3
INSERT INTO child SELECT id FROM parent;
! 1442
DELETE FROM child;
! 1644
DELETE FROM parent WHERE id = 2;
= 1
SELECT total, (SELECT count(*) FROM child) AS children FROM parent;
: total integer | children integer
| 2 | 2
CREATE TRIGGER own AFTER INSERT ON parent FOR EACH ROW DELETE FROM parent;
= 0
INSERT INTO parent (id) VALUES (3);
! 1442
CREATE TRIGGER own AFTER INSERT ON child FOR EACH ROW DO 1;
! 1359
CREATE TRIGGER bad AFTER INSERT ON child FOR EACH ROW SET NEW.parent = 1;
! 1362
CREATE TRIGGER bad AFTER INSERT ON child FOR EACH ROW DO OLD.parent;
! 1363
CREATE TRIGGER bad AFTER INSERT ON child FOR EACH ROW DO NEW.missing;
! 1054
CREATE TRIGGER bad AFTER INSERT ON child FOR EACH ROW FOLLOWS keep DO 1;
! 3011
CREATE TRIGGER bad AFTER INSERT ON child FOR EACH ROW SELECT 1;
! 1415
CREATE TRIGGER bad AFTER INSERT ON missing FOR EACH ROW DO 1;
! 1146
