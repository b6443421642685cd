-- Whose policies apply behind a view or a function.
CREATE ROLE v_owner;
= CREATE ROLE
CREATE ROLE v_reader;
= CREATE ROLE
GRANT ALL ON SCHEMA public TO v_owner;
= GRANT
CREATE TABLE memos AS SELECT unnest(ARRAY['owner', 'reader', 'nobody']) AS who;
= SELECT 3
GRANT ALL ON memos TO v_owner, v_reader;
= GRANT
CREATE POLICY o ON memos TO v_owner USING (who = 'owner');
= CREATE POLICY
CREATE POLICY r ON memos TO v_reader USING (who = 'reader');
= CREATE POLICY
ALTER TABLE memos ENABLE ROW LEVEL SECURITY;
= ALTER TABLE
SET ROLE v_owner;
= SET
CREATE VIEW invoked WITH (security_invoker) AS TABLE memos;
= CREATE VIEW
CREATE VIEW fenced WITH (security_barrier) AS TABLE memos;
= CREATE VIEW
CREATE VIEW nested AS TABLE invoked;
= CREATE VIEW
CREATE MATERIALIZED VIEW kept AS TABLE memos;
= SELECT 1
CREATE FUNCTION as_owner() RETURNS SETOF text SECURITY DEFINER LANGUAGE sql AS 'TABLE memos';
= CREATE FUNCTION
CREATE FUNCTION as_caller() RETURNS SETOF text LANGUAGE plpgsql AS 'BEGIN RETURN QUERY TABLE memos; END';
= CREATE FUNCTION
GRANT ALL ON invoked, fenced, nested, kept TO v_reader;
= GRANT
RESET ROLE;
= RESET
REFRESH MATERIALIZED VIEW kept;
= REFRESH MATERIALIZED VIEW
SELECT count(*) FROM as_caller();
: count bigint
| 3
SET ROLE v_reader;
= SET
SELECT * FROM invoked, fenced, nested, kept, as_owner(), as_caller();
: who text | who text | who text | who text | as_owner text | as_caller text
| reader | owner | reader | owner | owner | reader
INSERT INTO invoked VALUES ('owner');
! 42501
DELETE FROM invoked RETURNING who;
: who text
| reader
= DELETE 1
DELETE FROM fenced RETURNING who;
: who text
| owner
= DELETE 1
RESET ROLE;
= RESET
DROP OWNED BY v_owner, v_reader;
= DROP OWNED
DROP ROLE v_owner, v_reader;
= DROP ROLE
