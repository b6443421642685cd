-- A renamed label changes in checks, indexes, foreign keys and views. A plain text with its spelling stays.
CREATE TYPE state AS ENUM ('new', 'done');
= CREATE TYPE
CREATE TABLE states (s state PRIMARY KEY);
= CREATE TABLE
CREATE TABLE t (s state DEFAULT 'new' REFERENCES states, note text, CHECK (s <> 'new' OR note IN ('new', 'other')));
= CREATE TABLE
CREATE UNIQUE INDEX ON t (note) WHERE s = 'new';
= CREATE INDEX
CREATE VIEW v AS SELECT s, 'new' AS word FROM t WHERE s = 'new' AND note = 'new';
= CREATE VIEW
CREATE VIEW w AS SELECT * FROM v WHERE s IN ('new', 'done');
= CREATE VIEW
INSERT INTO states VALUES ('new');
= INSERT 0 1
INSERT INTO t (note) VALUES ('new');
= INSERT 0 1
ALTER TYPE state RENAME VALUE 'new' TO 'open';
= ALTER TYPE
SELECT s::text, word FROM w;
: s text | word text
| open | new
INSERT INTO t (note) VALUES ('other');
= INSERT 0 1
INSERT INTO t (note) VALUES ('new');
! 23505
INSERT INTO t (note) VALUES ('open');
! 23514
INSERT INTO t VALUES ('done');
! 23503
DELETE FROM states;
! 23503
