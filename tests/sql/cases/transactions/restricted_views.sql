-- pg_dump restricts views while it reads tables and definitions.
CREATE TABLE t (n int);
= CREATE TABLE
CREATE VIEW v AS SELECT n FROM t;
= CREATE VIEW
CREATE VIEW w AS SELECT n FROM v;
= CREATE VIEW
SELECT count(*) FROM w;
: count bigint
| 0
SELECT set_config('restrict_nonsystem_relation_kind', 'view, foreign-table', false);
: set_config text
| view, foreign-table
SELECT count(*) FROM w;
! 55000
INSERT INTO v VALUES (1);
! 55000
SELECT count(*) FROM t;
: count bigint
| 0
SELECT count(*) FROM pg_views WHERE viewname = 'w' AND definition IS NOT NULL;
: count bigint
| 1
SET restrict_nonsystem_relation_kind = 'table';
! 22023
SET restrict_nonsystem_relation_kind = 'foreign-table';
= SET
SELECT count(*) FROM w;
: count bigint
| 0
RESET restrict_nonsystem_relation_kind;
= RESET
SHOW restrict_nonsystem_relation_kind;
: restrict_nonsystem_relation_kind text
| ""
= SHOW
