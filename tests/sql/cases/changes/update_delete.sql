CREATE TABLE t (id int PRIMARY KEY, a int, b int DEFAULT 7, code text UNIQUE);
= CREATE TABLE
CREATE TABLE other (id int, n int);
= CREATE TABLE
INSERT INTO t VALUES (1, 1, 10, 'p'), (2, 2, 20, 'q'), (3, NULL, 30, NULL);
= INSERT 0 3
INSERT INTO other VALUES (1, 100), (1, 100), (2, 200), (NULL, 0);
= INSERT 0 4
-- All expressions read the old row.
UPDATE t SET a = b, b = a WHERE id = 1 RETURNING *;
: id integer | a integer | b integer | code text
| 1 | 10 | 1 | p
= UPDATE 1
UPDATE t SET a = a;
= UPDATE 3
UPDATE t SET a = 0 WHERE a = NULL RETURNING id;
: id integer
= UPDATE 0
UPDATE t x SET a = x.a + 1, b = DEFAULT WHERE x.id > 1 RETURNING x.*;
: id integer | a integer | b integer | code text
| 2 | 3 | 7 | q
| 3 | NULL | 7 | NULL
= UPDATE 2
UPDATE t SET a = (SELECT sum(a) FROM t) RETURNING a;
: a integer
| 13
| 13
| 13
= UPDATE 3
UPDATE t SET (a, b) = (id, id * 2) WHERE id < 3;
= UPDATE 2
UPDATE t SET (a, b) = (SELECT n, n + 1 FROM other WHERE other.id = t.id) WHERE id > 1 RETURNING a, b;
: a integer | b integer
| 200 | 201
| NULL | NULL
= UPDATE 2
-- A row with several matches is updated once.
UPDATE t SET b = b + n FROM other WHERE other.id = t.id RETURNING t.id, b, other.n;
: id integer | b integer | n integer
| 1 | 102 | 100
| 2 | 401 | 200
= UPDATE 2
UPDATE t SET a = v.a FROM (VALUES (3, 33), (9, 99)) v (id, a) WHERE t.id = v.id RETURNING *;
: id integer | a integer | b integer | code text | id integer | a integer
| 3 | 33 | NULL | NULL | 3 | 33
= UPDATE 1
UPDATE t SET a = old.a FROM t old WHERE old.id = t.id - 1 RETURNING t.id, t.a;
: id integer | a integer
| 2 | 1
| 3 | 200
= UPDATE 2
WITH low AS (SELECT min(id) AS id FROM t) UPDATE t SET a = 0 WHERE id IN (TABLE low);
= UPDATE 1
-- A row whose key moves ahead of the scan is not updated again.
UPDATE t SET id = id + 10 WHERE id > 1 RETURNING id;
: id integer
| 12
| 13
= UPDATE 2
SELECT id FROM t WHERE code = 'q';
: id integer
| 12
UPDATE t SET id = 12 WHERE id = 1;
! 23505
UPDATE t SET id = NULL WHERE id = 1;
! 23502
UPDATE t SET code = 'same';
! 23505
UPDATE t SET a = 1 / (13 - id);
! 22012
UPDATE t SET a = 1, a = 2;
! 42601
UPDATE t SET t.a = 1;
! 42703
UPDATE t SET a = max(b);
! 42803
UPDATE t x SET a = 1 WHERE t.id = 1;
! 42P01
UPDATE t SET a = 1 FROM other WHERE id = 1;
! 42702
SELECT * FROM t;
: id integer | a integer | b integer | code text
| 1 | 0 | 102 | p
| 12 | 1 | 401 | q
| 13 | 200 | NULL | NULL

DELETE FROM t WHERE id NOT IN (SELECT id FROM other);
= DELETE 0
DELETE FROM t USING other o WHERE o.id = t.id RETURNING t.id, o.n;
: id integer | n integer
| 1 | 100
= DELETE 1
DELETE FROM t AS x WHERE EXISTS (SELECT FROM t WHERE id < x.id) RETURNING *;
: id integer | a integer | b integer | code text
| 13 | 200 | NULL | NULL
= DELETE 1
INSERT INTO t VALUES (1, 0, 0, 'p');
= INSERT 0 1
DELETE FROM t WHERE id = (SELECT id FROM t ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING code;
: code text
| p
= DELETE 1
DELETE FROM t;
= DELETE 1
DELETE FROM t RETURNING id;
: id integer
= DELETE 0
-- Equal rows of a table without a key are separate rows.
UPDATE other SET n = n + 1 WHERE id = 1 RETURNING *;
: id integer | n integer
| 1 | 101
| 1 | 101
= UPDATE 2
DELETE FROM other WHERE n = 101;
= DELETE 2
SELECT * FROM other;
: id integer | n integer
| 2 | 200
| NULL | 0
