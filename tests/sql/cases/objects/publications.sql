-- Publications, replica identities and the REPLICATION attribute.
CREATE SCHEMA s;
= CREATE SCHEMA
CREATE TABLE a (id integer PRIMARY KEY, v text, n integer NOT NULL, twice integer GENERATED ALWAYS AS (n * 2) STORED);
= CREATE TABLE
CREATE TABLE bare (x integer, y integer NOT NULL);
= CREATE TABLE
CREATE TABLE s.b (id integer PRIMARY KEY);
= CREATE TABLE
CREATE TABLE parted (id integer PRIMARY KEY, v text) PARTITION BY RANGE (id);
= CREATE TABLE
CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (10);
= CREATE TABLE
CREATE UNLOGGED TABLE fleeting (id integer);
= CREATE TABLE
CREATE VIEW seen AS SELECT 1 AS one;
= CREATE VIEW
CREATE PUBLICATION nothing;
= CREATE PUBLICATION
CREATE PUBLICATION everything FOR ALL TABLES WITH (publish = 'insert, truncate', publish_generated_columns = stored);
= CREATE PUBLICATION
CREATE PUBLICATION listed FOR TABLE a (id, v) WHERE (id > 5), bare, parted;
= CREATE PUBLICATION
CREATE PUBLICATION rooted FOR TABLES IN SCHEMA s, TABLE ONLY parted WITH (publish_via_partition_root);
= CREATE PUBLICATION
SELECT pubname, puballtables, pubinsert, pubupdate, pubdelete, pubtruncate, pubviaroot, pubgencols FROM pg_publication ORDER BY 1;
: pubname name | puballtables boolean | pubinsert boolean | pubupdate boolean | pubdelete boolean | pubtruncate boolean | pubviaroot boolean | pubgencols "char"
| everything | t | t | f | f | t | f | s
| listed | f | t | t | t | t | f | n
| nothing | f | t | t | t | t | f | n
| rooted | f | t | t | t | t | t | n
SELECT * FROM pg_publication_tables ORDER BY 1, 2, 3;
: pubname name | schemaname name | tablename name | attnames name[] | rowfilter text
| everything | public | a | {id,v,n,twice} | NULL
| everything | public | bare | {x,y} | NULL
| everything | public | low | {id,v} | NULL
| everything | s | b | {id} | NULL
| listed | public | a | {id,v} | (id > 5)
| listed | public | bare | {x,y} | NULL
| listed | public | low | {id,v} | NULL
| rooted | public | parted | {id,v} | NULL
| rooted | s | b | {id} | NULL
SELECT prrelid::regclass::text, pg_get_expr(prqual, prrelid), prattrs::text FROM pg_publication_rel ORDER BY 1;
: prrelid text | pg_get_expr text | prattrs text
| a | (id > 5) | 1 2
| bare | NULL | NULL
| parted | NULL | NULL
| parted | NULL | NULL
SELECT pnnspid::regnamespace::text FROM pg_publication_namespace;
: pnnspid text
| s
SELECT relid::regclass::text, attrs::text FROM pg_get_publication_tables('listed', 'rooted') ORDER BY 1;
: relid text | attrs text
| a | 1 2
| bare | 1 2
| parted | 1 2
| s.b | 1
SELECT relname, pg_relation_is_publishable(oid) FROM pg_class WHERE relname IN ('a', 'fleeting', 'seen', 'parted') ORDER BY 1;
: relname name | pg_relation_is_publishable boolean
| a | t
| fleeting | f
| parted | t
| seen | f

-- What is refused.
CREATE PUBLICATION nothing;
! 42710
CREATE PUBLICATION bad FOR TABLE missing;
! 42P01
CREATE PUBLICATION bad FOR TABLE seen;
! 22023
CREATE PUBLICATION bad FOR TABLE fleeting;
! 22023
CREATE PUBLICATION bad FOR TABLES IN SCHEMA missing;
! 3F000
CREATE PUBLICATION bad FOR TABLES IN SCHEMA pg_catalog;
! 22023
CREATE PUBLICATION bad FOR a;
! 42601
CREATE PUBLICATION bad FOR TABLE a (missing);
! 42703
CREATE PUBLICATION bad FOR TABLE a (id, id);
! 42710
CREATE PUBLICATION bad FOR TABLE a (ctid);
! 42P10
CREATE PUBLICATION bad FOR TABLE a WHERE (missing > 1);
! 42703
CREATE PUBLICATION bad FOR TABLE a WHERE (random() > 0.5);
! 0A000
CREATE PUBLICATION bad FOR TABLE a WHERE (id);
! 42804
CREATE PUBLICATION bad FOR TABLE a WHERE (id > 1), a WHERE (id > 2);
! 42710
CREATE PUBLICATION bad FOR TABLE parted WHERE (id > 1);
! 22023
CREATE PUBLICATION bad FOR TABLES IN SCHEMA s, TABLE a (id);
! 22023
CREATE PUBLICATION bad WITH (publish = 'select');
! 42601
CREATE PUBLICATION bad WITH (color = 'red');
! 42601
ALTER PUBLICATION missing ADD TABLE a;
! 42704
ALTER PUBLICATION everything ADD TABLE a;
! 55000
ALTER PUBLICATION listed ADD TABLE a;
! 42710
ALTER PUBLICATION listed DROP TABLE s.b;
! 42704
ALTER PUBLICATION listed DROP TABLES IN SCHEMA s;
! 42704
ALTER PUBLICATION listed RENAME TO rooted;
! 42710
ALTER TABLE bare SET UNLOGGED;
! 55000
DROP PUBLICATION missing;
! 42704
SELECT * FROM pg_get_publication_tables('missing');
! 42704

-- Updates and deletes need a replica identity that covers the filter, and that the column list covers.
INSERT INTO bare VALUES (1, 1);
= INSERT 0 1
UPDATE bare SET x = 2;
! 55000
DELETE FROM bare;
! 55000
CREATE UNIQUE INDEX by_y ON bare (y);
= CREATE INDEX
ALTER TABLE bare REPLICA IDENTITY USING INDEX by_y;
= ALTER TABLE
SELECT pg_get_replica_identity_index('bare')::text, pg_get_replica_identity_index('a')::text;
: pg_get_replica_identity_index text | pg_get_replica_identity_index text
| by_y | a_pkey
UPDATE bare SET x = 2;
= UPDATE 1
ALTER TABLE bare REPLICA IDENTITY NOTHING;
= ALTER TABLE
DELETE FROM bare;
! 55000
ALTER TABLE bare REPLICA IDENTITY FULL;
= ALTER TABLE
DELETE FROM bare;
= DELETE 1
UPDATE a SET v = 'x';
= UPDATE 0
ALTER PUBLICATION listed SET TABLE a WHERE (n > 0);
= ALTER PUBLICATION
UPDATE a SET v = 'x';
! 42P10
INSERT INTO a VALUES (1, 'x', 1) ON CONFLICT (id) DO UPDATE SET v = 'y';
! 42P10
ALTER PUBLICATION listed SET TABLE a (v, n);
= ALTER PUBLICATION
DELETE FROM a;
! 42P10
ALTER PUBLICATION listed SET (publish = 'insert');
= ALTER PUBLICATION
DELETE FROM a;
= DELETE 0

-- A listing follows its table, and depends on its columns.
ALTER PUBLICATION listed SET TABLE a (id, v) WHERE (id > 5 AND v <> 'it''s'), s.b;
= ALTER PUBLICATION
ALTER TABLE a RENAME v TO w;
= ALTER TABLE
ALTER TABLE a RENAME TO z;
= ALTER TABLE
ALTER PUBLICATION listed RENAME TO chosen;
= ALTER PUBLICATION
COMMENT ON PUBLICATION chosen IS 'A few';
= COMMENT
SELECT obj_description(oid, 'pg_publication') FROM pg_publication WHERE pubname = 'chosen';
: obj_description text
| A few
SELECT * FROM pg_publication_tables WHERE pubname = 'chosen' ORDER BY 2, 3;
: pubname name | schemaname name | tablename name | attnames name[] | rowfilter text
| chosen | public | z | {id,w} | ((id > 5) AND (w <> 'it''s'::text))
| chosen | s | b | {id} | NULL
ALTER TABLE z ALTER w TYPE varchar(9);
! 0A000
ALTER TABLE z DROP w;
! 2BP01
ALTER TABLE z DROP w CASCADE;
= ALTER TABLE
DROP SCHEMA s CASCADE;
= DROP SCHEMA
SELECT pubname, tablename FROM pg_publication_tables WHERE pubname <> 'everything' ORDER BY 1, 2;
: pubname name | tablename name
| rooted | parted
SELECT count(*) FROM pg_publication_namespace;
: count bigint
| 0
BEGIN;
= BEGIN
DROP PUBLICATION rooted;
= DROP PUBLICATION
SELECT count(*) FROM pg_publication_rel;
: count bigint
| 0
ROLLBACK;
= ROLLBACK
SELECT count(*) FROM pg_publication_rel;
: count bigint
| 1

-- Who may publish.
CREATE ROLE r_feed REPLICATION;
= CREATE ROLE
CREATE ROLE r_maker CREATEROLE;
= CREATE ROLE
SELECT rolname, rolreplication FROM pg_roles WHERE rolname IN ('r_feed', 'r_maker') ORDER BY 1;
: rolname name | rolreplication boolean
| r_feed | t
| r_maker | f
ALTER PUBLICATION nothing OWNER TO r_maker;
= ALTER PUBLICATION
SET ROLE r_maker;
= SET
CREATE ROLE r_other REPLICATION;
! 42501
CREATE PUBLICATION own;
! 42501
ALTER PUBLICATION nothing ADD TABLE z;
! 42501
ALTER PUBLICATION nothing ADD TABLES IN SCHEMA public;
! 42501
ALTER PUBLICATION chosen SET (publish = 'delete');
! 42501
DROP PUBLICATION chosen;
! 42501
ALTER PUBLICATION nothing SET (publish = 'delete');
= ALTER PUBLICATION
SELECT pg_drop_replication_slot('any');
! 42501
RESET ROLE;
= RESET
DROP ROLE r_maker;
! 2BP01
DROP OWNED BY r_maker;
= DROP OWNED
DROP ROLE r_maker, r_feed;
= DROP ROLE
DROP PUBLICATION IF EXISTS nothing, everything, chosen, rooted;
= DROP PUBLICATION
SELECT count(*) FROM pg_publication;
: count bigint
| 0
