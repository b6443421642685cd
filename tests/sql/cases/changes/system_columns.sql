CREATE TABLE heap (n int);
= CREATE TABLE
CREATE TABLE numbered (id bigint PRIMARY KEY, n int);
= CREATE TABLE
CREATE TABLE paired (name text, day timestamptz, PRIMARY KEY (name, day));
= CREATE TABLE
INSERT INTO heap VALUES (1), (1), (2), (2), (2), (3);
= INSERT 0 6
INSERT INTO numbered VALUES (-1), (0), (65536), (281474976710656), (9223372036854775807);
= INSERT 0 5
INSERT INTO paired VALUES ('', '2020-01-01'), ('a', '2020-01-01'), ('a', '2020-01-02'), ('é', '2020-01-01');
= INSERT 0 4

DELETE FROM heap a USING heap b WHERE a.n = b.n AND a.n = 1 AND a.ctid > b.ctid;
= DELETE 1
DELETE FROM heap WHERE ctid NOT IN (SELECT min(ctid) FROM heap GROUP BY n);
= DELETE 2
DELETE FROM heap WHERE ctid IN (SELECT ctid FROM heap ORDER BY n LIMIT 2) RETURNING *;
: n integer
| 1
| 2
= DELETE 2
SELECT count(DISTINCT ctid), bool_and(ctid = ctid::text::tid) FROM numbered;
: count bigint | bool_and boolean
| 5 | t
SELECT count(DISTINCT ctid), bool_and(ctid = ctid::text::tid) FROM paired;
: count bigint | bool_and boolean
| 4 | t
DELETE FROM numbered WHERE ctid = ANY (ARRAY(SELECT ctid FROM numbered ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED)) RETURNING id;
: id bigint
| -1
| 0
= DELETE 2
DELETE FROM numbered WHERE ctid = (SELECT ctid FROM numbered ORDER BY id DESC LIMIT 1) RETURNING id;
: id bigint
| 9223372036854775807
= DELETE 1
WITH batch AS (SELECT ctid FROM paired ORDER BY name, day LIMIT 2) DELETE FROM paired p USING batch WHERE p.ctid = batch.ctid RETURNING name;
: name text
| ""
| a
= DELETE 2
DELETE FROM paired WHERE ctid = ANY (ARRAY(SELECT ctid FROM paired WHERE name = 'a')) RETURNING name;
: name text
| a
= DELETE 1
SELECT ctid = '(7,7)', ctid = NULL FROM paired;
: ?column? boolean | ?column? boolean
| f | NULL
SELECT p.ctid, p.tableoid, h.tableoid::regclass FROM heap h LEFT JOIN paired p ON false;
: ctid tid | tableoid oid | tableoid regclass
| NULL | NULL | heap
SELECT ctid FROM heap, paired;
! 42702
SELECT ctid FROM (SELECT * FROM heap) s;
! 42703

INSERT INTO numbered VALUES (1), (65536), (2) ON CONFLICT (id) DO UPDATE SET n = 1 RETURNING id, xmax = 0, xmax::text::int > 0;
: id bigint | ?column? boolean | ?column? boolean
| 1 | t | f
| 65536 | f | t
| 2 | t | f
= INSERT 0 3
INSERT INTO heap VALUES (1) RETURNING xmax;
: xmax xid
| 0
= INSERT 0 1

BEGIN;
= BEGIN
DECLARE c CURSOR FOR SELECT id FROM numbered ORDER BY id FOR UPDATE;
= DECLARE CURSOR
FETCH c;
: id bigint
| 1
= FETCH 1
UPDATE numbered SET n = 5 WHERE CURRENT OF c;
= UPDATE 1
UPDATE numbered SET n = n + 1 WHERE CURRENT OF c RETURNING *;
: id bigint | n integer
| 1 | 6
= UPDATE 1
MOVE c;
= MOVE 1
DELETE FROM numbered WHERE CURRENT OF c RETURNING id;
: id bigint
| 2
= DELETE 1
DELETE FROM numbered WHERE CURRENT OF c;
= DELETE 0
SAVEPOINT s;
= SAVEPOINT
DELETE FROM heap WHERE CURRENT OF c;
! 24000
ROLLBACK TO s;
= ROLLBACK
MOVE ALL IN c;
= MOVE 2
DELETE FROM numbered WHERE CURRENT OF c;
! 24000
ROLLBACK;
= ROLLBACK
DELETE FROM numbered WHERE CURRENT OF c;
! 34000

CREATE TABLE priced (price numeric PRIMARY KEY);
= CREATE TABLE
INSERT INTO priced VALUES (1.0);
= INSERT 0 1
INSERT INTO priced VALUES (1.00), (2) ON CONFLICT (price) DO UPDATE SET price = excluded.price RETURNING price, xmax = 0;
: price numeric | ?column? boolean
| 1.00 | f
| 2 | t
= INSERT 0 2
DELETE FROM priced WHERE ctid IN (SELECT ctid FROM priced WHERE price = 2) RETURNING *;
: price numeric
| 2
= DELETE 1
