-- Keys.
CREATE TABLE bad (a int, b int) PARTITION BY LIST (a, b);
! 42P17
CREATE TABLE bad (a int) PARTITION BY RANGE (b);
! 42703
CREATE TABLE bad (a int) PARTITION BY RANGE ((a + random()));
! 42P17
CREATE TABLE bad (a int) PARTITION BY RANGE ((1));
! 42P17
CREATE TABLE bad (a json) PARTITION BY LIST (a);
! 42704
CREATE TABLE bad (a int PRIMARY KEY, b int) PARTITION BY HASH (b);
! 0A000
CREATE TABLE bad (a int UNIQUE) PARTITION BY RANGE ((a + 1));
! 0A000
CREATE TABLE named (a int, b text) PARTITION BY RANGE ((a + 1), lower(b),  b text_pattern_ops);
= CREATE TABLE
SELECT pg_get_partkeydef('named'::regclass), partstrat, partnatts, partattrs FROM pg_partitioned_table;
: pg_get_partkeydef text | partstrat "char" | partnatts smallint | partattrs int2vector
| RANGE (((a + 1)), lower(b), b text_pattern_ops) | r | 3 | 0 0 2
DROP TABLE named;
= DROP TABLE

-- Bounds.
CREATE TABLE grid (x int, y bigint, note text) PARTITION BY RANGE (x, y);
= CREATE TABLE
CREATE TABLE grid1 PARTITION OF grid FOR VALUES FROM (MINVALUE, MINVALUE) TO (1, 5);
= CREATE TABLE
CREATE TABLE grid2 PARTITION OF grid FOR VALUES FROM (1, 2 + 3) TO (3, MAXVALUE);
= CREATE TABLE
CREATE TABLE bad PARTITION OF grid FOR VALUES FROM (3, 0) TO (4, 0);
! 42P17
CREATE TABLE bad PARTITION OF grid FOR VALUES FROM (5, 0) TO (5, 0);
! 42P17
CREATE TABLE bad PARTITION OF grid FOR VALUES FROM (5) TO (6);
! 42P16
CREATE TABLE bad PARTITION OF grid FOR VALUES FROM (5, NULL) TO (6, 0);
! 42P17
CREATE TABLE bad PARTITION OF grid FOR VALUES FROM (5, 0) TO (MAXVALUE, 0);
! 42804
CREATE TABLE bad PARTITION OF grid FOR VALUES FROM ('five', 0) TO (6, 0);
! 22P02
CREATE TABLE bad PARTITION OF grid FOR VALUES IN (1);
! 42P16
CREATE TABLE bad PARTITION OF grid1 DEFAULT;
! 42P17
CREATE TABLE bad PARTITION OF grid (z NOT NULL) DEFAULT;
! 42703
CREATE TEMP TABLE bad PARTITION OF grid DEFAULT;
! 42809
CREATE TABLE grid0 PARTITION OF grid DEFAULT;
= CREATE TABLE
CREATE TABLE bad PARTITION OF grid DEFAULT;
! 42P17
INSERT INTO grid VALUES (1, 4), (1, 5), (3, 99), (4, 0) RETURNING tableoid::regclass::text, x, y;
: tableoid text | x integer | y bigint
| grid1 | 1 | 4
| grid2 | 1 | 5
| grid2 | 3 | 99
| grid0 | 4 | 0
= INSERT 0 4
CREATE TABLE bad PARTITION OF grid FOR VALUES FROM (4, 0) TO (5, 0);
! 23514
SELECT relname, relkind, relispartition, relhassubclass, relchecks, pg_get_expr(relpartbound, oid) FROM pg_class WHERE relname LIKE 'grid%';
: relname name | relkind "char" | relispartition boolean | relhassubclass boolean | relchecks smallint | pg_get_expr text
| grid | p | f | t | 0 | NULL
| grid0 | r | t | f | 0 | DEFAULT
| grid1 | r | t | f | 0 | FOR VALUES FROM (MINVALUE, MINVALUE) TO (1, '5')
| grid2 | r | t | f | 0 | FOR VALUES FROM (1, '5') TO (3, MAXVALUE)
SELECT pg_get_partition_constraintdef('grid2'::regclass);
: pg_get_partition_constraintdef text
| ((x IS NOT NULL) AND (y IS NOT NULL) AND ((x > 1) OR ((x = 1) AND (y >= '5'::bigint))) AND (x <= 3))

-- ATTACH, DETACH and DROP.
CREATE TABLE loose (x int, y int, note text);
= CREATE TABLE
ALTER TABLE grid ATTACH PARTITION loose FOR VALUES FROM (7, 0) TO (8, 0);
! 42804
ALTER TABLE loose ALTER y TYPE bigint;
= ALTER TABLE
INSERT INTO loose VALUES (8, 0);
= INSERT 0 1
ALTER TABLE grid ATTACH PARTITION loose FOR VALUES FROM (7, 0) TO (8, 0);
! 23514
ALTER TABLE grid ATTACH PARTITION loose FOR VALUES FROM (7, 0) TO (9, 0);
= ALTER TABLE
ALTER TABLE grid ATTACH PARTITION loose FOR VALUES FROM (17, 0) TO (19, 0);
! 42809
ALTER TABLE grid ATTACH PARTITION grid FOR VALUES FROM (17, 0) TO (19, 0);
! 42P07
SELECT count(*) FROM grid;
: count bigint
| 5
BEGIN;
= BEGIN
DROP TABLE loose;
= DROP TABLE
INSERT INTO grid0 VALUES (8, 1), (8, 2);
= INSERT 0 2
SELECT count(*) FROM grid;
: count bigint
| 6
ROLLBACK;
= ROLLBACK
SELECT count(*) FROM grid;
: count bigint
| 5
ALTER TABLE grid DETACH PARTITION loose;
= ALTER TABLE
ALTER TABLE grid DETACH PARTITION loose;
! 42P01
INSERT INTO loose VALUES (0, 0);
= INSERT 0 1
SELECT count(*) FROM grid;
: count bigint
| 4

-- Partitions follow the changes of their table.
ALTER TABLE grid ADD n serial, ADD size int NOT NULL DEFAULT 3 CHECK (size > 0);
= ALTER TABLE
ALTER TABLE grid RENAME x TO across;
= ALTER TABLE
ALTER TABLE grid ALTER size TYPE numeric(5, 1) USING size * 1.5;
= ALTER TABLE
ALTER TABLE grid ALTER note SET NOT NULL;
! 23502
ALTER TABLE grid DROP note;
= ALTER TABLE
ALTER TABLE grid ADD PRIMARY KEY (across, y);
= ALTER TABLE
ALTER TABLE grid RENAME CONSTRAINT grid_size_check TO positive;
= ALTER TABLE
CREATE INDEX by_size ON grid (size DESC) WHERE n > 0;
= CREATE INDEX
CREATE UNIQUE INDEX ON grid (n);
! 0A000
CREATE INDEX CONCURRENTLY ON grid (n);
! 0A000
INSERT INTO grid1 VALUES (0, 0) RETURNING *;
: across integer | y bigint | n integer | size numeric
| 0 | 0 | 5 | 3.0
= INSERT 0 1
INSERT INTO grid1 VALUES (2, 0);
! 23514
SELECT across, y, size FROM grid;
: across integer | y bigint | size numeric
| 1 | 4 | 4.5
| 0 | 0 | 3.0
| 1 | 5 | 4.5
| 3 | 99 | 4.5
| 4 | 0 | 4.5
SELECT indexdef FROM pg_indexes WHERE tablename IN ('grid', 'grid1') AND indexname LIKE '%pkey';
: indexdef text
| CREATE UNIQUE INDEX grid_pkey ON ONLY public.grid USING btree (across, y)
| CREATE UNIQUE INDEX grid1_pkey ON public.grid1 USING btree (across, y)
SELECT inhrelid::regclass::text, inhparent::regclass::text FROM pg_inherits;
: inhrelid text | inhparent text
| grid1 | grid
| grid2 | grid
| grid0 | grid
| grid1_pkey | grid_pkey
| grid2_pkey | grid_pkey
| grid0_pkey | grid_pkey
| grid1_size_idx | by_size
| grid2_size_idx | by_size
| grid0_size_idx | by_size
SELECT conname, conislocal, coninhcount, conparentid <> 0 FROM pg_constraint WHERE conrelid = 'grid1'::regclass;
: conname name | conislocal boolean | coninhcount smallint | ?column? boolean
| grid1_pkey | f | 1 | t
| grid_across_not_null | f | 1 | f
| grid_n_not_null | f | 1 | f
| grid_size_not_null | f | 1 | f
| grid_y_not_null | f | 1 | f
| positive | f | 1 | f
SELECT relid::text, parentrelid::text, isleaf, level FROM pg_partition_tree('by_size');
: relid text | parentrelid text | isleaf boolean | level integer
| by_size | NULL | f | 0
| grid1_size_idx | by_size | t | 1
| grid2_size_idx | by_size | t | 1
| grid0_size_idx | by_size | t | 1
SELECT relid::text, pg_partition_root(relid)::text FROM pg_partition_ancestors('grid2');
: relid text | pg_partition_root text
| grid2 | grid
| grid | grid
ALTER TABLE grid DROP y;
! 42P16
ALTER TABLE grid ALTER y TYPE int;
! 42P16
ALTER TABLE ONLY grid ADD z int;
! 42P16
ALTER TABLE grid1 ADD z int;
! 42809
ALTER TABLE grid1 DROP size;
! 42P16
ALTER TABLE grid1 RENAME size TO z;
! 42P16
ALTER TABLE grid1 ALTER size DROP NOT NULL;
! 42P16
ALTER TABLE grid1 DROP CONSTRAINT positive;
! 42P16
ALTER TABLE grid1 DROP CONSTRAINT grid1_pkey;
! 42P16
DROP INDEX grid1_size_idx;
! 2BP01
DROP INDEX by_size;
= DROP INDEX
ALTER TABLE grid DROP CONSTRAINT grid_pkey, DROP CONSTRAINT positive;
= ALTER TABLE
SELECT count(*) FROM pg_indexes WHERE tablename LIKE 'grid%';
: count bigint
| 0
INSERT INTO grid VALUES (0, 0, 0, 0);
= INSERT 0 1

-- An index can be built one partition at a time.
DROP TABLE grid0, grid2;
= DROP TABLE
CREATE INDEX whole ON ONLY grid (n);
= CREATE INDEX
SELECT indisvalid FROM pg_index WHERE indexrelid = 'whole'::regclass;
: indisvalid boolean
| f
CREATE INDEX CONCURRENTLY part ON grid1 (n);
= CREATE INDEX
CREATE INDEX other ON grid1 (y);
= CREATE INDEX
ALTER INDEX whole ATTACH PARTITION other;
! 42P17
ALTER INDEX whole ATTACH PARTITION part;
= ALTER INDEX
SELECT indisvalid FROM pg_index WHERE indexrelid = 'whole'::regclass;
: indisvalid boolean
| t
CREATE SCHEMA away;
= CREATE SCHEMA
ALTER TABLE grid1 SET SCHEMA away;
= ALTER TABLE
ALTER TABLE grid RENAME TO net;
= ALTER TABLE
ANALYZE net;
= ANALYZE
SELECT tableoid::regclass::text, count(*) FROM net GROUP BY 1;
: tableoid text | count bigint
| away.grid1 | 3
CREATE VIEW corner AS SELECT * FROM away.grid1;
= CREATE VIEW
DROP TABLE net;
! 2BP01
DROP TABLE net CASCADE;
= DROP TABLE
SELECT to_regclass('away.grid1');
: to_regclass regclass
| NULL

-- A dump names the partition of each row, so hashes are PostgreSQL's.
CREATE TABLE spread (a int, b bigint, c varchar(9), d uuid, e date, f timestamptz, g numeric, h bool, i float8, j char(4), k bytea)
  PARTITION BY HASH (a, b, c, d, e, f, g, h, i, j, k);
= CREATE TABLE
CREATE TABLE spread0 PARTITION OF spread FOR VALUES WITH (MODULUS 2, REMAINDER 0);
= CREATE TABLE
CREATE TABLE spread1 PARTITION OF spread FOR VALUES WITH (MODULUS 4, REMAINDER 1);
= CREATE TABLE
CREATE TABLE bad PARTITION OF spread FOR VALUES WITH (MODULUS 4, REMAINDER 2);
! 42P17
CREATE TABLE bad PARTITION OF spread FOR VALUES WITH (MODULUS 3, REMAINDER 2);
! 42P17
CREATE TABLE bad PARTITION OF spread FOR VALUES WITH (MODULUS 0, REMAINDER 0);
! 42P16
CREATE TABLE bad PARTITION OF spread DEFAULT;
! 42P16
CREATE TABLE spread3 PARTITION OF spread FOR VALUES WITH (REMAINDER 3, MODULUS 4);
= CREATE TABLE
INSERT INTO spread SELECT n, n * 5000000000, nullif(n, 3), md5(n::text)::uuid, date '2000-01-01' + n, to_timestamp(n * 1e8), n * 1250.0005 * (n % 3), n > 2, n / 4.0, n, n::text::bytea
  FROM generate_series(-20, 20) n;
= INSERT 0 41
SELECT tableoid::regclass::text, count(*), sum(a * a + a) FROM spread GROUP BY 1;
: tableoid text | count bigint | sum bigint
| spread1 | 12 | 1656
| spread3 | 10 | 1542
| spread0 | 19 | 2542

-- Other types of keys.
CREATE TYPE mood AS ENUM ('low', 'fair', 'high');
= CREATE TYPE
CREATE TABLE moods (m mood, at timestamptz, ok bool) PARTITION BY RANGE (m);
= CREATE TABLE
CREATE TABLE moods1 PARTITION OF moods FOR VALUES FROM ('low') TO ('high') PARTITION BY RANGE (at);
= CREATE TABLE
CREATE TABLE moods2 PARTITION OF moods DEFAULT PARTITION BY LIST (ok);
= CREATE TABLE
CREATE TABLE moods21 PARTITION OF moods2 FOR VALUES IN (true);
= CREATE TABLE
SET TimeZone = 'Asia/Tokyo';
= SET
CREATE TABLE moods11 PARTITION OF moods1 FOR VALUES FROM ('2024-01-01') TO ('infinity');
= CREATE TABLE
SELECT pg_get_expr(relpartbound, oid) FROM pg_class WHERE relname LIKE 'moods%';
: pg_get_expr text
| NULL
| FOR VALUES FROM ('low') TO ('high')
| FOR VALUES FROM ('2024-01-01 00:00:00+09') TO ('infinity')
| DEFAULT
| FOR VALUES IN (true)
RESET TimeZone;
= RESET
ALTER TYPE mood ADD VALUE 'good' BEFORE 'high';
= ALTER TYPE
INSERT INTO moods VALUES ('good', '2023-12-31 15:00', false), ('high', NULL, true) RETURNING tableoid::regclass::text;
: tableoid text
| moods11
| moods21
= INSERT 0 2
INSERT INTO moods VALUES ('fair', '2023-12-31 14:59');
! 23514
SELECT m FROM moods WHERE m > 'fair' AND ok;
: m mood
| high
CREATE TABLE words (w varchar(9) COLLATE "en-x-icu") PARTITION BY RANGE (w);
= CREATE TABLE
CREATE TABLE words1 PARTITION OF words FOR VALUES FROM ('a') TO ('N');
= CREATE TABLE
CREATE TABLE words2 PARTITION OF words DEFAULT;
= CREATE TABLE
INSERT INTO words VALUES ('B'), ('n'), ('o') RETURNING w, tableoid::regclass::text;
: w character varying | tableoid text
| B | words1
| n | words1
| o | words2
= INSERT 0 3
SELECT w FROM words WHERE w = 'B' OR w > 'N';
: w character varying
| B
| o
SELECT w FROM words WHERE w COLLATE "C" < 'a';
: w character varying
| B
