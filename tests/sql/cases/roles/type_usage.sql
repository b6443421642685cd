CREATE ROLE sorter;
= CREATE ROLE
CREATE DOMAIN grade AS int;
= CREATE DOMAIN
REVOKE USAGE ON DOMAIN grade FROM PUBLIC;
= REVOKE
GRANT CREATE ON SCHEMA public TO sorter;
= GRANT
ALTER DEFAULT PRIVILEGES GRANT USAGE ON TYPES TO sorter;
= ALTER DEFAULT PRIVILEGES
SELECT classid::regclass, deptype FROM pg_shdepend WHERE refobjid = 'sorter'::regrole;
: classid regclass | deptype "char"
| pg_namespace | a
| pg_default_acl | a
SET ROLE sorter;
= SET
CREATE TABLE graded AS SELECT 1::grade;
! 42501
RESET ROLE;
= RESET
DROP OWNED BY sorter;
= DROP OWNED
DROP ROLE sorter;
= DROP ROLE
