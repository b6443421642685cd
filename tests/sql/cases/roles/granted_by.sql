-- GRANTED BY, which pg_dumpall writes for each membership.
CREATE ROLE by_group;
= CREATE ROLE
CREATE ROLE by_lead CREATEROLE;
= CREATE ROLE
CREATE ROLE by_member;
= CREATE ROLE
GRANT by_group TO by_lead WITH ADMIN OPTION;
= GRANT ROLE
GRANT by_group TO by_member WITH ADMIN OPTION GRANTED BY by_lead;
= GRANT ROLE
SELECT grantor::regrole::text, admin_option FROM pg_auth_members WHERE member = 'by_member'::regrole;
: grantor text | admin_option boolean
| by_lead | t
REVOKE by_group FROM by_member GRANTED BY by_lead CASCADE;
= REVOKE ROLE
GRANT by_group TO by_member GRANTED BY by_nobody;
! 42704
SET ROLE by_lead;
= SET
GRANT by_group TO by_member GRANTED BY by_member;
! 42501
GRANT by_group TO by_member GRANTED BY CURRENT_USER;
= GRANT ROLE
RESET ROLE;
= RESET
SELECT pg_has_role('by_member', 'by_group', 'member');
: pg_has_role boolean
| t
CREATE TABLE t (n int);
= CREATE TABLE
GRANT SELECT ON t TO by_member GRANTED BY by_lead;
! 0A000
GRANT SELECT ON t TO by_member GRANTED BY CURRENT_USER;
= GRANT
SELECT has_table_privilege('by_member', 't', 'select');
: has_table_privilege boolean
| t
DROP TABLE t;
= DROP TABLE
DROP ROLE by_member, by_lead, by_group;
= DROP ROLE
