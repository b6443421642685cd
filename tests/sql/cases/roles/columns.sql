-- Privileges on columns.
CREATE ROLE k_ann;
= CREATE ROLE
CREATE ROLE k_bob;
= CREATE ROLE
CREATE TABLE staff (id int PRIMARY KEY, name text, pay int DEFAULT 1);
= CREATE TABLE
INSERT INTO staff VALUES (1, 'Ida', 50);
= INSERT 0 1
CREATE VIEW listing AS SELECT * FROM staff WHERE pay > 0;
= CREATE VIEW
GRANT SELECT (id, name), INSERT (id, name), UPDATE (name) ON staff TO k_ann;
= GRANT
GRANT SELECT (name) ON listing TO k_ann;
= GRANT
GRANT DELETE (id) ON staff TO k_ann;
! 0LP01
GRANT SELECT (nothing) ON staff TO k_ann;
! 42703
SET ROLE k_ann;
= SET
SELECT id, name, (SELECT count(*) FROM staff) FROM staff FOR UPDATE;
: id integer | name text | count bigint
| 1 | Ida | 1
SELECT * FROM staff;
! 42501
TABLE staff;
! 42501
SELECT staff FROM staff;
! 42501
SELECT id FROM staff WHERE pay > 1;
! 42501
SELECT id FROM staff ORDER BY pay;
! 42501
SELECT count(*) FROM staff GROUP BY pay;
! 42501
SELECT DISTINCT ON (pay) id FROM staff;
! 42501
SELECT rank() OVER (ORDER BY pay) FROM staff;
! 42501
SELECT a.id FROM staff a JOIN staff b USING (pay);
! 42501
SELECT (SELECT s.pay) FROM staff s;
! 42501
SELECT x FROM staff, LATERAL (VALUES (pay)) v (x);
! 42501
SELECT name FROM listing;
: name text
| Ida
SELECT pay FROM listing;
! 42501
INSERT INTO staff VALUES (2, 'Jo');
= INSERT 0 1
INSERT INTO staff VALUES (3, 'Al', 9);
! 42501
INSERT INTO staff VALUES (3, 'Al') RETURNING pay;
! 42501
INSERT INTO staff VALUES (2) ON CONFLICT (id) DO UPDATE SET name = 'Joe';
= INSERT 0 1
INSERT INTO staff VALUES (2) ON CONFLICT (id) DO UPDATE SET pay = 2;
! 42501
UPDATE staff SET name = upper(name) WHERE id = 1;
= UPDATE 1
UPDATE staff SET pay = 0;
! 42501
UPDATE staff SET name = pay;
! 42501
UPDATE staff SET name = (SELECT pay);
! 42501
MERGE INTO staff USING (VALUES (1)) v (n) ON id = n WHEN MATCHED THEN UPDATE SET pay = 1;
! 42501
DELETE FROM staff;
! 42501
SELECT has_table_privilege('staff', 'SELECT'), has_any_column_privilege('staff', 'UPDATE'), has_column_privilege('staff', 'name', 'UPDATE'), has_column_privilege('staff', 3::int2, 'SELECT');
: has_table_privilege boolean | has_any_column_privilege boolean | has_column_privilege boolean | has_column_privilege boolean
| f | t | t | f
RESET ROLE;
= RESET
GRANT SELECT (pay) ON staff TO k_ann WITH GRANT OPTION;
= GRANT
SET ROLE k_ann;
= SET
GRANT SELECT (pay) ON staff TO k_bob;
= GRANT
RESET ROLE;
= RESET
ALTER TABLE staff RENAME pay TO wage;
= ALTER TABLE
SELECT grantee::text, column_name::text, privilege_type::text, is_grantable::text FROM information_schema.column_privileges WHERE table_name = 'staff' AND grantee LIKE 'k\_%' ORDER BY 1, 2, 3;
: grantee text | column_name text | privilege_type text | is_grantable text
| k_ann | id | INSERT | NO
| k_ann | id | SELECT | NO
| k_ann | name | INSERT | NO
| k_ann | name | SELECT | NO
| k_ann | name | UPDATE | NO
| k_ann | wage | SELECT | YES
| k_bob | wage | SELECT | NO
REVOKE SELECT (wage) ON staff FROM k_ann;
! 2BP01
REVOKE SELECT (wage) ON staff FROM k_ann CASCADE;
= REVOKE
REVOKE INSERT ON staff FROM k_ann;
= REVOKE
SELECT attname, split_part(attacl[1]::text, '/', 1) FROM pg_attribute WHERE attrelid = 'staff'::regclass AND attnum > 0 ORDER BY attnum;
: attname name | split_part text
| id | k_ann=r
| name | k_ann=rw
| wage | NULL
DROP VIEW listing;
= DROP VIEW
ALTER TABLE staff DROP COLUMN name, ADD COLUMN name text;
= ALTER TABLE
SELECT has_column_privilege('k_ann', 'staff', 'name', 'SELECT');
: has_column_privilege boolean
| f
DROP ROLE k_ann;
! 2BP01
DROP OWNED BY k_ann;
= DROP OWNED
DROP ROLE k_ann, k_bob;
= DROP ROLE
