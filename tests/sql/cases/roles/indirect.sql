-- Reading EXCLUDED needs SELECT on the column.
CREATE ROLE i_ann;
= CREATE ROLE
CREATE TABLE users (id int PRIMARY KEY, name text, token text DEFAULT 'secret');
= CREATE TABLE
GRANT INSERT, UPDATE, DELETE, SELECT (id, name) ON users TO i_ann;
= GRANT
SET ROLE i_ann;
= SET
INSERT INTO users VALUES (1) ON CONFLICT (id) DO UPDATE SET name = excluded.name;
= INSERT 0 1
INSERT INTO users VALUES (1) ON CONFLICT (id) DO UPDATE SET name = excluded.token;
! 42501
RESET ROLE;
= RESET
-- The BEFORE triggers of a cascade run as the table's owner.
CREATE TABLE posts (author int REFERENCES users ON DELETE CASCADE);
= CREATE TABLE
CREATE TABLE archive (author int);
= CREATE TABLE
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO archive VALUES (OLD.author); RETURN OLD; END';
= CREATE FUNCTION
CREATE TRIGGER keep BEFORE DELETE ON posts FOR EACH ROW EXECUTE FUNCTION keep();
= CREATE TRIGGER
INSERT INTO posts VALUES (1);
= INSERT 0 1
SET ROLE i_ann;
= SET
DELETE FROM users;
= DELETE 1
SELECT * FROM archive;
! 42501
RESET ROLE;
= RESET
SELECT * FROM archive;
: author integer
| 1
-- A deferred trigger gets neither the privileges of a definer nor those of whoever refreshes a view.
GRANT CREATE ON SCHEMA public TO i_ann;
= GRANT
CREATE FUNCTION enlist() RETURNS int SECURITY DEFINER LANGUAGE plpgsql AS 'BEGIN INSERT INTO queue VALUES (1); RETURN 1; END';
= CREATE FUNCTION
SET ROLE i_ann;
= SET
CREATE TABLE queue (id int);
= CREATE TABLE
CREATE FUNCTION peek() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM FROM archive; RETURN NULL; END';
= CREATE FUNCTION
CREATE CONSTRAINT TRIGGER peek AFTER INSERT ON queue INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION peek();
= CREATE TRIGGER
SELECT enlist();
: enlist integer
| 1
CREATE TABLE enlisted AS SELECT enlist();
= SELECT 1
CREATE MATERIALIZED VIEW report AS SELECT enlist() WITH NO DATA;
= CREATE MATERIALIZED VIEW
RESET ROLE;
= RESET
BEGIN;
= BEGIN
-- The engine keeps the search path, so the function finds its table and fails at the deferred trigger.
REFRESH MATERIALIZED VIEW report;
! 42P01
~ ! 42501
COMMIT;
= ROLLBACK
DROP OWNED BY i_ann;
= DROP OWNED
DROP ROLE i_ann;
= DROP ROLE
