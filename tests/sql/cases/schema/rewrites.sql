-- A key is added later, and dropped.
CREATE TABLE t (a int, b text, c numeric(5, 2) CHECK (c > 0));
= CREATE TABLE
INSERT INTO t VALUES (1, '10', 1.25), (1, '20', 2.5), (2, 'x', NULL);
= INSERT 0 3
CREATE INDEX t_b ON t (b);
= CREATE INDEX
ALTER TABLE t ADD PRIMARY KEY (a);
! 23505
DELETE FROM t WHERE b = '20';
= DELETE 1
UPDATE t SET a = NULL WHERE a = 2;
= UPDATE 1
ALTER TABLE t ADD PRIMARY KEY (a);
! 23502
UPDATE t SET a = 2 WHERE a IS NULL;
= UPDATE 1
ALTER TABLE t ADD CONSTRAINT first PRIMARY KEY (a);
= ALTER TABLE
ALTER TABLE t ADD PRIMARY KEY (b);
! 42P16
INSERT INTO t VALUES (1, 'y', 1);
! 23505
INSERT INTO t VALUES (3, 'y', -1);
! 23514
SELECT * FROM t WHERE b = 'x';
: a integer | b text | c numeric
| 2 | x | NULL
ALTER TABLE t RENAME CONSTRAINT first TO second;
= ALTER TABLE
ALTER TABLE t DROP CONSTRAINT first;
! 42704
ALTER TABLE t DROP CONSTRAINT second;
= ALTER TABLE
INSERT INTO t VALUES (1, '30', 3);
= INSERT 0 1
INSERT INTO t VALUES (NULL, '30', 3);
! 23502
ALTER INDEX t_b RENAME TO by_b;
= ALTER INDEX
DROP INDEX t_b;
! 42704
SELECT * FROM t ORDER BY b;
: a integer | b text | c numeric
| 1 | 10 | 1.25
| 1 | 30 | 3.00
| 2 | x | NULL

-- Any change of a type.
ALTER TABLE t ALTER b TYPE int;
! 42804
ALTER TABLE t ALTER b TYPE int USING b::int;
! 22P02
ALTER TABLE t ALTER b TYPE varchar(1);
! 22001
ALTER TABLE t ALTER b TYPE int USING CASE WHEN b = 'x' THEN a ELSE b::int END;
= ALTER TABLE
SELECT * FROM t WHERE b >= 10 ORDER BY b;
: a integer | b integer | c numeric
| 1 | 10 | 1.25
| 1 | 30 | 3.00
ALTER TABLE t ALTER a TYPE text, ALTER b TYPE smallint USING b * 1000;
= ALTER TABLE
SELECT * FROM t ORDER BY b;
: a text | b smallint | c numeric
| 2 | 2000 | NULL
| 1 | 10000 | 1.25
| 1 | 30000 | 3.00
ALTER TABLE t ALTER b TYPE smallint USING b * 10;
! 22003
ALTER TABLE t ALTER a TYPE text USING NULL;
! 23502
ALTER TABLE t ALTER b TYPE boolean USING b > 5000, ALTER a TYPE date USING date '2020-01-01' + a::int;
= ALTER TABLE
SELECT * FROM t ORDER BY c;
: a date | b boolean | c numeric
| 2020-01-02 | t | 1.25
| 2020-01-02 | t | 3.00
| 2020-01-03 | f | NULL

-- The type of a key, with rows that refer to it.
CREATE TABLE parent (id serial PRIMARY KEY, code text UNIQUE DEFAULT 'none');
= CREATE TABLE
CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE);
= CREATE TABLE
INSERT INTO parent (code) VALUES ('a'), ('B'), ('b');
= INSERT 0 3
INSERT INTO child VALUES (1, 1), (2, 2);
= INSERT 0 2
ALTER TABLE parent ALTER id TYPE bigint;
= ALTER TABLE
ALTER TABLE child ALTER parent TYPE bigint;
= ALTER TABLE
INSERT INTO parent DEFAULT VALUES RETURNING *;
: id bigint | code text
| 4 | none
= INSERT 0 1
INSERT INTO child VALUES (3, 9);
! 23503
ALTER TABLE parent ALTER id TYPE bigint USING id + 100;
! 23503
ALTER TABLE parent ALTER code TYPE varchar(9) USING lower(code);
! 23505
DELETE FROM parent WHERE id = 1;
= DELETE 1
SELECT * FROM child;
: id integer | parent bigint
| 2 | 2
ALTER TABLE parent DROP CONSTRAINT parent_pkey;
! 2BP01
ALTER TABLE parent DROP id;
! 2BP01
ALTER TABLE parent DROP id CASCADE;
= ALTER TABLE
INSERT INTO child VALUES (3, 9);
= INSERT 0 1
SELECT * FROM parent ORDER BY code;
: code text
| B
| b
| none

-- New columns whose values differ from row to row.
ALTER TABLE parent ADD id serial PRIMARY KEY;
= ALTER TABLE
ALTER TABLE parent ADD token uuid NOT NULL DEFAULT gen_random_uuid();
= ALTER TABLE
INSERT INTO parent (code) VALUES ('c') RETURNING id;
: id integer
| 4
= INSERT 0 1
SELECT count(DISTINCT id), count(DISTINCT token) FROM parent;
: count bigint | count bigint
| 4 | 4
ALTER TABLE child ALTER id ADD GENERATED ALWAYS AS IDENTITY (START WITH 50);
= ALTER TABLE
INSERT INTO child (parent) VALUES (1) RETURNING id;
: id integer
| 50
= INSERT 0 1
ALTER TABLE child DROP parent, ADD parent text DEFAULT 'new';
= ALTER TABLE
SELECT * FROM child ORDER BY id;
: id integer | parent text
| 2 | new
| 3 | new
| 50 | new

-- Enough rows for a bulk load.
CREATE TABLE big AS SELECT n, n % 7 AS m, 'row ' || n AS s FROM generate_series(1, 6000) n;
= SELECT 6000
BEGIN;
= BEGIN
DELETE FROM big WHERE n = 5;
= DELETE 1
INSERT INTO big VALUES (6001, 1, repeat('long', 20000));
= INSERT 0 1
ALTER TABLE big ADD PRIMARY KEY (n);
= ALTER TABLE
CREATE INDEX ON big (m);
= CREATE INDEX
UPDATE big SET m = 9 WHERE n = 6;
= UPDATE 1
ALTER TABLE big ALTER m TYPE text;
= ALTER TABLE
SELECT n FROM big WHERE m = '9';
: n integer
| 6
CREATE TABLE refers (id int PRIMARY KEY, n int REFERENCES big, u int UNIQUE CHECK (u > 0));
= CREATE TABLE
SAVEPOINT empty;
= SAVEPOINT
INSERT INTO refers SELECT g, g, g FROM generate_series(1, 6000) g;
! 23503
ROLLBACK TO empty;
= ROLLBACK
INSERT INTO refers SELECT n, n, least(n, 5999) FROM big;
! 23505
ROLLBACK TO empty;
= ROLLBACK
INSERT INTO refers SELECT n, n, 6001 - n FROM big;
! 23514
ROLLBACK TO empty;
= ROLLBACK
INSERT INTO refers SELECT n, n, n FROM big;
= INSERT 0 6000
COMMIT;
= COMMIT
SELECT count(*), sum(length(s)), count(*) FILTER (WHERE m = '1') FROM big JOIN refers USING (n);
: count bigint | sum bigint | count bigint
| 6000 | 126888 | 859
DELETE FROM big WHERE n = 77;
! 23503
SELECT id FROM refers WHERE u = 6001;
: id integer
| 6001
CREATE UNIQUE INDEX ON big (m);
! 23505

-- Checks and index expressions are bound again for a new type.
CREATE TABLE scores (id integer PRIMARY KEY, points smallint CONSTRAINT positive CHECK (points > 0));
= CREATE TABLE
CREATE UNIQUE INDEX halves ON scores ((points / 2)) WHERE points < 100;
= CREATE INDEX
COMMENT ON INDEX halves IS 'kept';
= COMMENT
INSERT INTO scores VALUES (1, 4);
= INSERT 0 1
ALTER TABLE scores ALTER points TYPE text;
! 42883
ALTER TABLE scores ALTER points TYPE bigint USING points - 4;
! 23514
ALTER TABLE scores ALTER points TYPE bigint;
= ALTER TABLE
INSERT INTO scores VALUES (2, 0);
! 23514
INSERT INTO scores VALUES (2, 5);
! 23505
INSERT INTO scores VALUES (2, 5000000000) RETURNING obj_description('halves'::regclass);
: obj_description text
| kept
= INSERT 0 1

CREATE TABLE rounded (a numeric(6, 2) DEFAULT 1.2345, b integer DEFAULT 1.5, c real DEFAULT 0.1, d timestamp(0) DEFAULT '2020-01-01 00:00:00.25');
= CREATE TABLE
INSERT INTO rounded DEFAULT VALUES;
= INSERT 0 1
ALTER TABLE rounded ALTER a TYPE numeric(8, 4), ALTER b TYPE numeric(4, 1), ALTER c TYPE float8, ALTER d TYPE timestamp(3);
= ALTER TABLE
INSERT INTO rounded DEFAULT VALUES;
= INSERT 0 1
SELECT * FROM rounded ORDER BY a;
: a numeric | b numeric | c double precision | d timestamp without time zone
| 1.2300 | 2.0 | 0.10000000149011612 | 2020-01-01 00:00:00
| 1.2345 | 1.5 | 0.1 | 2020-01-01 00:00:00.25
