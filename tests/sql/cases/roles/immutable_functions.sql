-- A function that is declared immutable may still ask for its session. In a check, that is the writer's.

CREATE ROLE i_ann;
= CREATE ROLE
CREATE ROLE i_bob;
= CREATE ROLE
GRANT ALL ON SCHEMA public TO i_ann, i_bob;
= GRANT
CREATE FUNCTION who() RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT current_user::text';
= CREATE FUNCTION
CREATE FUNCTION is_own(name text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN name = who(); END';
= CREATE FUNCTION
CREATE FUNCTION tenant(n int) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN current_setting('app.tenant', true); END$$;
= CREATE FUNCTION
CREATE FUNCTION computed(code text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$DECLARE r text; BEGIN EXECUTE 'SELECT ' || code INTO r; RETURN r; END$$;
= CREATE FUNCTION
CREATE DOMAIN own_name AS text CHECK (is_own(VALUE));
= CREATE DOMAIN
CREATE TABLE notes (a text CHECK (a = who()), b text CHECK (is_own(b)), c own_name, d text CHECK (d = tenant(1)), e text CHECK (e = computed('current' || '_user')));
= CREATE TABLE
GRANT ALL ON notes TO i_ann, i_bob;
= GRANT
SET app.tenant = 'north';
= SET
SET ROLE i_ann;
= SET
SELECT who(), is_own('i_ann');
: who text | is_own boolean
| i_ann | t
INSERT INTO notes VALUES ('i_ann', 'i_ann', 'i_ann', 'north', 'i_ann');
= INSERT 0 1
SELECT is_own('i_ann'), is_own(a), 'i_ann'::own_name::text AS cast FROM notes;
: is_own boolean | is_own boolean | cast text
| t | t | i_ann
INSERT INTO notes (a) VALUES ('admin');
! 23514
INSERT INTO notes (b) VALUES ('admin');
! 23514
INSERT INTO notes (c) VALUES ('admin');
! 23514
INSERT INTO notes (d) VALUES ('south');
! 23514
INSERT INTO notes (e) VALUES ('admin');
! 23514
SET ROLE i_bob;
= SET
INSERT INTO notes (a, e) VALUES ('i_bob', 'i_bob');
= INSERT 0 1
UPDATE notes SET d = NULL WHERE a = 'i_ann';
! 23514

-- A new body counts for later writes.
CREATE FUNCTION is_fine(name text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN true; END';
= CREATE FUNCTION
CREATE TABLE later (name text CHECK (is_fine(name)));
= CREATE TABLE
CREATE OR REPLACE FUNCTION is_fine(name text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN name = current_user; END';
= CREATE FUNCTION
INSERT INTO later VALUES ('i_bob');
= INSERT 0 1
INSERT INTO later VALUES ('admin');
! 23514

-- SECURITY DEFINER.
CREATE FUNCTION definer(n int) RETURNS text IMMUTABLE SECURITY DEFINER LANGUAGE plpgsql AS 'BEGIN RETURN current_user; END';
= CREATE FUNCTION
SET ROLE i_ann;
= SET
CREATE TABLE defined (name text CHECK (name = definer(1)));
= CREATE TABLE
INSERT INTO defined VALUES ('i_bob');
= INSERT 0 1
INSERT INTO defined VALUES ('i_ann');
! 23514

-- A generated column does not give its function the rights of a superuser.
CREATE TABLE results (code text, result text GENERATED ALWAYS AS (computed(code)) STORED);
= CREATE TABLE
INSERT INTO results VALUES ($$current_setting('is_superuser')$$) RETURNING result;
: result text
| off
= INSERT 0 1
INSERT INTO results VALUES ($$current_setting('data_directory')$$);
! 42501
~ ! 0A000
RESET ROLE;
= RESET
