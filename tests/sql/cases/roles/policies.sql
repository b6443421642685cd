-- Row security.
CREATE ROLE p_ann;
= CREATE ROLE
CREATE ROLE p_bob;
= CREATE ROLE
CREATE TABLE notes (id int PRIMARY KEY, author text DEFAULT current_user, body text);
= CREATE TABLE
INSERT INTO notes VALUES (1, 'p_ann', '1'), (2, 'p_bob', 'secret'), (3, 'p_ann', '3');
= INSERT 0 3
GRANT ALL ON notes TO PUBLIC;
= GRANT
ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
= ALTER TABLE
PREPARE listed AS SELECT id FROM notes ORDER BY id;
= PREPARE
EXECUTE listed;
: id integer
| 1
| 2
| 3
SET ROLE p_ann;
= SET
EXECUTE listed;
: id integer
INSERT INTO notes VALUES (4);
! 42501
CREATE POLICY mine ON notes USING (true);
! 42501
RESET ROLE;
= RESET
CREATE POLICY own ON notes USING (author = CURRENT_USER);
= CREATE POLICY
CREATE POLICY own ON notes USING (true);
! 42710
CREATE POLICY bad ON notes FOR SELECT WITH CHECK (true);
! 42601
CREATE POLICY bad ON notes USING (count(*) > 0);
! 42803
CREATE POLICY small ON notes AS RESTRICTIVE FOR INSERT TO p_ann WITH CHECK (id < 100);
= CREATE POLICY
CREATE FUNCTION counted() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM notes); END';
= CREATE FUNCTION
CREATE FUNCTION counted_all() RETURNS bigint SECURITY DEFINER LANGUAGE sql AS 'SELECT counted()';
= CREATE FUNCTION
SELECT counted();
: counted bigint
| 3
SET ROLE p_ann;
= SET
EXECUTE listed;
: id integer
| 1
| 3
SELECT count(*), max(body), row_security_active('notes'), counted(), counted_all() FROM notes;
: count bigint | max text | row_security_active boolean | counted bigint | counted_all bigint
| 2 | 3 | t | 2 | 3
SELECT * FROM notes WHERE id = 2;
: id integer | author text | body text
SELECT * FROM notes WHERE id = 2 FOR UPDATE;
: id integer | author text | body text
SELECT id FROM notes WHERE body::int > 1;
: id integer
| 3
SELECT n, body, EXISTS (SELECT FROM notes WHERE id = n) FROM generate_series(1, 2) n LEFT JOIN notes ON id = n;
: n integer | body text | exists boolean
| 1 | 1 | t
| 2 | NULL | f
WITH a AS MATERIALIZED (TABLE notes) SELECT id FROM a UNION ALL SELECT id FROM notes;
: id integer
| 1
| 3
| 1
| 3
UPDATE notes SET body = '0' WHERE id = 2;
= UPDATE 0
UPDATE notes SET body = body::int + 1 WHERE body::int > 0 RETURNING *;
: id integer | author text | body text
| 1 | p_ann | 2
| 3 | p_ann | 4
= UPDATE 2
UPDATE notes SET author = 'p_bob';
! 42501
DELETE FROM notes WHERE id = 2;
= DELETE 0
WITH gone AS (DELETE FROM notes WHERE id > 1 RETURNING id) SELECT * FROM gone;
: id integer
| 3
INSERT INTO notes VALUES (4, DEFAULT, '4') RETURNING author;
: author text
| p_ann
= INSERT 0 1
INSERT INTO notes VALUES (5, 'p_bob');
! 42501
INSERT INTO notes SELECT n FROM generate_series(90, 110) n;
! 42501
INSERT INTO notes VALUES (2) ON CONFLICT DO NOTHING;
= INSERT 0 0
INSERT INTO notes VALUES (2) ON CONFLICT (id) DO UPDATE SET author = 'p_ann';
! 42501
INSERT INTO notes VALUES (1) ON CONFLICT (id) DO UPDATE SET body = '7';
= INSERT 0 1
MERGE INTO notes USING (VALUES (2), (4)) v (n) ON id = n WHEN MATCHED THEN DELETE;
= MERGE 1
SET row_security = off;
= SET
SELECT count(*) FROM notes;
! 42501
RESET row_security;
= RESET
SET ROLE p_bob;
= SET
EXECUTE listed;
: id integer
| 2
RESET ROLE;
= RESET
-- Each command has its own policies.
CREATE POLICY readers ON notes FOR SELECT TO p_bob USING (true);
= CREATE POLICY
CREATE POLICY posts ON notes FOR INSERT WITH CHECK (author = 'all');
= CREATE POLICY
SET ROLE p_bob;
= SET
SELECT id FROM notes;
: id integer
| 2
| 1
SELECT id FROM notes FOR SHARE;
: id integer
| 2
MERGE INTO notes USING (VALUES (1)) v (n) ON id = n WHEN MATCHED THEN DELETE;
! 42501
SET ROLE p_ann;
= SET
INSERT INTO notes VALUES (6, 'all', 'x');
= INSERT 0 1
INSERT INTO notes VALUES (7, 'all', 'x') RETURNING id;
! 42501
RESET ROLE;
= RESET
SELECT policyname, permissive, roles, cmd, qual FROM pg_policies ORDER BY 1;
: policyname name | permissive text | roles name[] | cmd text | qual text
| own | PERMISSIVE | {public} | ALL | (author = CURRENT_USER)
| posts | PERMISSIVE | {public} | INSERT | NULL
| readers | PERMISSIVE | {p_bob} | SELECT | true
| small | RESTRICTIVE | {p_ann} | INSERT | NULL
-- A view acts as its owner.
CREATE VIEW everything AS SELECT * FROM notes;
= CREATE VIEW
GRANT ALL ON everything TO PUBLIC;
= GRANT
SET ROLE p_ann;
= SET
SELECT id FROM everything;
: id integer
| 2
| 1
| 6
RESET ROLE;
= RESET
ALTER VIEW everything OWNER TO p_ann;
= ALTER VIEW
SELECT id FROM everything;
: id integer
SET ROLE p_ann;
= SET
UPDATE everything SET body = '8' RETURNING id;
: id integer
| 1
= UPDATE 1
RESET ROLE;
= RESET
DROP VIEW everything;
= DROP VIEW
-- Subqueries, renames and dependencies.
CREATE TABLE shares (note int, reader text);
= CREATE TABLE
INSERT INTO shares VALUES (1, 'p_ann'), (2, 'p_bob');
= INSERT 0 2
ALTER POLICY own ON notes USING (EXISTS (SELECT FROM shares s WHERE s.note = notes.id));
= ALTER POLICY
ALTER TABLE shares ENABLE ROW LEVEL SECURITY;
= ALTER TABLE
CREATE POLICY own ON shares USING (reader = CURRENT_USER);
= CREATE POLICY
SET ROLE p_ann;
= SET
SELECT id FROM notes;
! 42501
RESET ROLE;
= RESET
GRANT SELECT ON shares TO PUBLIC;
= GRANT
ALTER TABLE shares RENAME reader TO guest;
= ALTER TABLE
ALTER TABLE shares RENAME TO invitations;
= ALTER TABLE
SELECT qual FROM pg_policies WHERE tablename = 'invitations';
: qual text
| (guest = CURRENT_USER)
SET ROLE p_ann;
= SET
SELECT id FROM notes WHERE body::int > 0;
: id integer
| 1
SELECT a.id FROM notes a JOIN notes b ON a.body::int = b.body::int;
: id integer
| 1
SELECT sum(n) FROM (SELECT body::int AS n FROM notes) s WHERE n > 0;
: sum bigint
| 8
UPDATE notes SET body = '9' WHERE body::int > 0;
= UPDATE 1
RESET ROLE;
= RESET
CREATE POLICY circle ON invitations USING (note IN (SELECT id FROM notes));
= CREATE POLICY
SET ROLE p_ann;
= SET
SELECT id FROM notes;
! 42P17
RESET ROLE;
= RESET
ALTER POLICY circle ON invitations RENAME TO ring;
= ALTER POLICY
DROP POLICY ring ON invitations;
= DROP POLICY
DROP POLICY ring ON invitations;
! 42704
DROP TABLE invitations;
! 2BP01
ALTER TABLE invitations DROP COLUMN guest;
! 2BP01
ALTER TABLE invitations ALTER guest TYPE varchar;
! 0A000
DROP TABLE invitations CASCADE;
= DROP TABLE
-- Who is exempt.
ALTER TABLE notes OWNER TO p_ann;
= ALTER TABLE
SET ROLE p_ann;
= SET
SELECT count(*) FROM notes;
: count bigint
| 3
ALTER TABLE notes FORCE ROW LEVEL SECURITY;
= ALTER TABLE
SELECT count(*) FROM notes;
: count bigint
| 0
ALTER ROLE p_ann BYPASSRLS;
! 42501
RESET ROLE;
= RESET
ALTER ROLE p_ann BYPASSRLS;
= ALTER ROLE
SET ROLE p_ann;
= SET
SELECT count(*) FROM notes;
: count bigint
| 3
RESET ROLE;
= RESET
SELECT relrowsecurity, relforcerowsecurity FROM pg_class WHERE relname = 'notes';
: relrowsecurity boolean | relforcerowsecurity boolean
| t | t
-- The policies of a partitioned table hold for all its partitions.
CREATE TABLE parts (n int, shown bool) PARTITION BY LIST (n);
= CREATE TABLE
CREATE TABLE part1 PARTITION OF parts FOR VALUES IN (1);
= CREATE TABLE
CREATE TABLE part2 PARTITION OF parts DEFAULT;
= CREATE TABLE
INSERT INTO parts VALUES (1, true), (1, false), (2, false);
= INSERT 0 3
GRANT ALL ON parts TO PUBLIC;
= GRANT
ALTER TABLE parts ENABLE ROW LEVEL SECURITY;
= ALTER TABLE
CREATE POLICY shown ON parts USING (shown);
= CREATE POLICY
SET ROLE p_bob;
= SET
SELECT * FROM parts;
: n integer | shown boolean
| 1 | t
UPDATE parts SET n = 2, shown = false;
! 42501
UPDATE parts SET n = 2;
= UPDATE 1
RESET ROLE;
= RESET
DROP ROLE p_bob;
! 2BP01
DROP OWNED BY p_bob;
= DROP OWNED
SELECT polname FROM pg_policy ORDER BY 1;
: polname name
| posts
| shown
| small
DROP OWNED BY p_ann;
= DROP OWNED
DROP ROLE p_ann, p_bob;
= DROP ROLE
