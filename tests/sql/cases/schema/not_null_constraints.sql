-- Every NOT NULL column has a constraint with a name.

CREATE VIEW nn AS SELECT conrelid::regclass::text AS rel, conname, conkey, conislocal, coninhcount, connoinherit, convalidated, conenforced, conperiod, pg_get_constraintdef(oid) AS def, obj_description(oid, 'pg_constraint') AS note FROM pg_constraint WHERE contype = 'n' AND conrelid <> 0 AND connamespace = 'public'::regnamespace;
= CREATE VIEW

CREATE TABLE t (id serial PRIMARY KEY, a int NOT NULL, b int CONSTRAINT b_given NOT NULL, c int, d int, "E e" int GENERATED ALWAYS AS IDENTITY, f int, CONSTRAINT c_given NOT NULL c, NOT NULL d);
= CREATE TABLE

SELECT * FROM nn ORDER BY 1, 2;
: rel text | conname name | conkey smallint[] | conislocal boolean | coninhcount smallint | connoinherit boolean | convalidated boolean | conenforced boolean | conperiod boolean | def text | note text
| t | b_given | {3} | t | 0 | f | t | t | f | NOT NULL b | NULL
| t | c_given | {4} | t | 0 | f | t | t | f | NOT NULL c | NULL
| t | t_E e_not_null | {6} | t | 0 | f | t | t | f | NOT NULL "E e" | NULL
| t | t_a_not_null | {2} | t | 0 | f | t | t | f | NOT NULL a | NULL
| t | t_d_not_null | {5} | t | 0 | f | t | t | f | NOT NULL d | NULL
| t | t_id_not_null | {1} | t | 0 | f | t | t | f | NOT NULL id | NULL

SELECT constraint_name, constraint_type, is_deferrable, enforced, nulls_distinct FROM information_schema.table_constraints WHERE table_name = 't' ORDER BY 1;
: constraint_name name | constraint_type character varying | is_deferrable character varying | enforced character varying | nulls_distinct character varying
| b_given | CHECK | NO | YES | NULL
| c_given | CHECK | NO | YES | NULL
| t_E e_not_null | CHECK | NO | YES | NULL
| t_a_not_null | CHECK | NO | YES | NULL
| t_d_not_null | CHECK | NO | YES | NULL
| t_id_not_null | CHECK | NO | YES | NULL
| t_pkey | PRIMARY KEY | NO | YES | NULL

SELECT constraint_name, check_clause FROM information_schema.check_constraints WHERE constraint_schema = 'public' ORDER BY 1;
: constraint_name name | check_clause character varying
| b_given | b IS NOT NULL
| c_given | c IS NOT NULL
| t_E e_not_null | E e IS NOT NULL
| t_a_not_null | a IS NOT NULL
| t_d_not_null | d IS NOT NULL
| t_id_not_null | id IS NOT NULL

SELECT constraint_name, column_name FROM information_schema.constraint_column_usage WHERE table_name = 't' ORDER BY 1;
: constraint_name name | column_name name
| b_given | b
| c_given | c
| t_E e_not_null | E e
| t_a_not_null | a
| t_d_not_null | d
| t_id_not_null | id
| t_pkey | id

SELECT constraint_name FROM information_schema.constraint_table_usage WHERE table_name = 't' ORDER BY 1;
: constraint_name name
| t_pkey

SELECT constraint_name FROM information_schema.key_column_usage WHERE table_name = 't' ORDER BY 1;
: constraint_name name
| t_pkey

SELECT conname, refobjsubid, deptype FROM pg_depend JOIN pg_constraint c ON c.oid = objid AND classid = 'pg_constraint'::regclass WHERE conrelid = 't'::regclass AND contype = 'n' ORDER BY 1;
: conname name | refobjsubid integer | deptype "char"
| b_given | 3 | a
| c_given | 4 | a
| t_E e_not_null | 6 | a
| t_a_not_null | 2 | a
| t_d_not_null | 5 | a
| t_id_not_null | 1 | a

SELECT relchecks FROM pg_class WHERE relname = 't';
: relchecks smallint
| 0

INSERT INTO t (a, b, d) VALUES (1, 1, 1);
! 23502

ALTER TABLE t RENAME a TO a2;
= ALTER TABLE

ALTER TABLE t RENAME TO u;
= ALTER TABLE

ALTER TABLE u ADD a int NOT NULL DEFAULT 1, ADD g int CONSTRAINT g_given NOT NULL DEFAULT 2;
= ALTER TABLE

ALTER TABLE u RENAME a TO a3;
= ALTER TABLE

ALTER TABLE u ADD a int NOT NULL DEFAULT 1;
= ALTER TABLE

ALTER TABLE u ALTER b TYPE text;
= ALTER TABLE

ALTER TABLE u RENAME CONSTRAINT c_given TO c_renamed;
= ALTER TABLE

ALTER TABLE u RENAME CONSTRAINT c_renamed TO b_given;
! 42710

ALTER TABLE u RENAME CONSTRAINT c_renamed TO t_pkey;
! 42710

COMMENT ON CONSTRAINT c_renamed ON u IS 'needed';
= COMMENT

COMMENT ON CONSTRAINT t_d_not_null ON u IS 'also';
= COMMENT

SELECT * FROM nn ORDER BY 1, 2;
: rel text | conname name | conkey smallint[] | conislocal boolean | coninhcount smallint | connoinherit boolean | convalidated boolean | conenforced boolean | conperiod boolean | def text | note text
| u | b_given | {3} | t | 0 | f | t | t | f | NOT NULL b | NULL
| u | c_renamed | {4} | t | 0 | f | t | t | f | NOT NULL c | needed
| u | g_given | {9} | t | 0 | f | t | t | f | NOT NULL g | NULL
| u | t_E e_not_null | {6} | t | 0 | f | t | t | f | NOT NULL "E e" | NULL
| u | t_a_not_null | {2} | t | 0 | f | t | t | f | NOT NULL a2 | NULL
| u | t_d_not_null | {5} | t | 0 | f | t | t | f | NOT NULL d | also
| u | t_id_not_null | {1} | t | 0 | f | t | t | f | NOT NULL id | NULL
| u | u_a_not_null | {8} | t | 0 | f | t | t | f | NOT NULL a3 | NULL
| u | u_a_not_null1 | {10} | t | 0 | f | t | t | f | NOT NULL a | NULL

ALTER TABLE u ADD CONSTRAINT b_given CHECK (f > 0);
! 42710

ALTER TABLE u ADD CONSTRAINT b_given UNIQUE (f);
! 42710

ALTER TABLE u ADD CONSTRAINT b_given NOT NULL f;
! 42710

ALTER TABLE u ADD CONSTRAINT other NOT NULL b;
! 55000

ALTER TABLE u ADD CONSTRAINT b_given NOT NULL b;
= ALTER TABLE

ALTER TABLE u ADD NOT NULL b;
= ALTER TABLE

ALTER TABLE u ADD NOT NULL missing;
! 42703

ALTER TABLE u ADD NOT NULL f DEFERRABLE;
! 0A000

ALTER TABLE u ADD NOT NULL f NOT ENFORCED;
! 0A000

ALTER TABLE u VALIDATE CONSTRAINT b_given;
= ALTER TABLE

ALTER TABLE u ALTER CONSTRAINT b_given DEFERRABLE;
! 42809

SET CONSTRAINTS b_given DEFERRED;
! 42809

ALTER TABLE u DROP CONSTRAINT t_id_not_null;
! 42P16

ALTER TABLE u DROP CONSTRAINT "t_E e_not_null";
! 55000

ALTER TABLE u DROP CONSTRAINT c_renamed;
= ALTER TABLE

ALTER TABLE u ALTER d DROP NOT NULL;
= ALTER TABLE

INSERT INTO u (a2, b) VALUES (1, 'x');
= INSERT 0 1

ALTER TABLE u ADD CONSTRAINT f_given NOT NULL f;
! 23502

UPDATE u SET c = 1, d = 1, f = 1;
= UPDATE 1

ALTER TABLE u ADD CONSTRAINT f_given NOT NULL f, ALTER c SET NOT NULL, ADD NOT NULL d;
= ALTER TABLE

ALTER TABLE u DROP CONSTRAINT t_pkey, DROP g;
= ALTER TABLE

-- A dropped column leaves no gap in the numbers here.
SELECT * FROM nn ORDER BY 1, 2;
: rel text | conname name | conkey smallint[] | conislocal boolean | coninhcount smallint | connoinherit boolean | convalidated boolean | conenforced boolean | conperiod boolean | def text | note text
| u | b_given | {3} | t | 0 | f | t | t | f | NOT NULL b | NULL
| u | f_given | {7} | t | 0 | f | t | t | f | NOT NULL f | NULL
| u | t_E e_not_null | {6} | t | 0 | f | t | t | f | NOT NULL "E e" | NULL
| u | t_a_not_null | {2} | t | 0 | f | t | t | f | NOT NULL a2 | NULL
| u | t_id_not_null | {1} | t | 0 | f | t | t | f | NOT NULL id | NULL
| u | u_a_not_null | {8} | t | 0 | f | t | t | f | NOT NULL a3 | NULL
| u | u_a_not_null1 | {10} | t | 0 | f | t | t | f | NOT NULL a | NULL
| u | u_c_not_null | {4} | t | 0 | f | t | t | f | NOT NULL c | NULL
| u | u_d_not_null | {5} | t | 0 | f | t | t | f | NOT NULL d | NULL
~ : rel text | conname name | conkey smallint[] | conislocal boolean | coninhcount smallint | connoinherit boolean | convalidated boolean | conenforced boolean | conperiod boolean | def text | note text
~ | u | b_given | {3} | t | 0 | f | t | t | f | NOT NULL b | NULL
~ | u | f_given | {7} | t | 0 | f | t | t | f | NOT NULL f | NULL
~ | u | t_E e_not_null | {6} | t | 0 | f | t | t | f | NOT NULL "E e" | NULL
~ | u | t_a_not_null | {2} | t | 0 | f | t | t | f | NOT NULL a2 | NULL
~ | u | t_id_not_null | {1} | t | 0 | f | t | t | f | NOT NULL id | NULL
~ | u | u_a_not_null | {8} | t | 0 | f | t | t | f | NOT NULL a3 | NULL
~ | u | u_a_not_null1 | {9} | t | 0 | f | t | t | f | NOT NULL a | NULL
~ | u | u_c_not_null | {4} | t | 0 | f | t | t | f | NOT NULL c | NULL
~ | u | u_d_not_null | {5} | t | 0 | f | t | t | f | NOT NULL d | NULL

COMMENT ON CONSTRAINT f_given ON u IS 'copied';
= COMMENT

CREATE TABLE copy (LIKE u INCLUDING COMMENTS);
= CREATE TABLE

SELECT * FROM nn WHERE rel = 'copy' ORDER BY 1, 2;
: rel text | conname name | conkey smallint[] | conislocal boolean | coninhcount smallint | connoinherit boolean | convalidated boolean | conenforced boolean | conperiod boolean | def text | note text
| copy | b_given | {3} | t | 0 | f | t | t | f | NOT NULL b | NULL
| copy | f_given | {7} | t | 0 | f | t | t | f | NOT NULL f | copied
| copy | t_E e_not_null | {6} | t | 0 | f | t | t | f | NOT NULL "E e" | NULL
| copy | t_a_not_null | {2} | t | 0 | f | t | t | f | NOT NULL a2 | NULL
| copy | t_id_not_null | {1} | t | 0 | f | t | t | f | NOT NULL id | NULL
| copy | u_a_not_null | {8} | t | 0 | f | t | t | f | NOT NULL a3 | NULL
| copy | u_a_not_null1 | {9} | t | 0 | f | t | t | f | NOT NULL a | NULL
| copy | u_c_not_null | {4} | t | 0 | f | t | t | f | NOT NULL c | NULL
| copy | u_d_not_null | {5} | t | 0 | f | t | t | f | NOT NULL d | NULL

DROP TABLE u, copy;
= DROP TABLE

CREATE TABLE bad (a int CONSTRAINT one NOT NULL, CONSTRAINT two NOT NULL a);
! 42601

CREATE TABLE bad (a int CONSTRAINT one NOT NULL, b int CONSTRAINT one NOT NULL);
! 42710

CREATE TABLE bad (a int CONSTRAINT one NOT NULL CONSTRAINT one CHECK (a > 0));
! 23505

CREATE TABLE bad (a int, NOT NULL b);
! 42703

CREATE TABLE a_b (c int NOT NULL);
= CREATE TABLE

CREATE TABLE a (b_c int NOT NULL, d int NOT NULL CONSTRAINT a_d_not_null CHECK (d > 0), e int NULL, NOT NULL e);
= CREATE TABLE

CREATE TABLE pk (a int, b serial CONSTRAINT b_named NOT NULL, c int CONSTRAINT c_named NOT NULL GENERATED BY DEFAULT AS IDENTITY);
= CREATE TABLE

ALTER TABLE pk ADD PRIMARY KEY (a);
= ALTER TABLE

CREATE TABLE a_table_with_a_rather_long_name_of_many_words (and_a_column_with_a_long_name_too_1 int NOT NULL, and_a_column_with_a_long_name_too_2 int NOT NULL);
= CREATE TABLE

SELECT * FROM nn ORDER BY 1, 2;
: rel text | conname name | conkey smallint[] | conislocal boolean | coninhcount smallint | connoinherit boolean | convalidated boolean | conenforced boolean | conperiod boolean | def text | note text
| a | a_b_c_not_null1 | {1} | t | 0 | f | t | t | f | NOT NULL b_c | NULL
| a | a_d_not_null1 | {2} | t | 0 | f | t | t | f | NOT NULL d | NULL
| a | a_e_not_null | {3} | t | 0 | f | t | t | f | NOT NULL e | NULL
| a_b | a_b_c_not_null | {1} | t | 0 | f | t | t | f | NOT NULL c | NULL
| a_table_with_a_rather_long_name_of_many_words | a_table_with_a_rather_long__and_a_column_with_a_long_n_not_null | {1} | t | 0 | f | t | t | f | NOT NULL and_a_column_with_a_long_name_too_1 | NULL
| a_table_with_a_rather_long_name_of_many_words | a_table_with_a_rather_long_and_a_column_with_a_long_n_not_null1 | {2} | t | 0 | f | t | t | f | NOT NULL and_a_column_with_a_long_name_too_2 | NULL
| pk | b_named | {2} | t | 0 | f | t | t | f | NOT NULL b | NULL
| pk | c_named | {3} | t | 0 | f | t | t | f | NOT NULL c | NULL
| pk | pk_a_not_null | {1} | t | 0 | f | t | t | f | NOT NULL a | NULL

DROP TABLE a_b, a, pk, a_table_with_a_rather_long_name_of_many_words;
= DROP TABLE

-- Partitions inherit the names.

CREATE TABLE p (k int NOT NULL, a int CONSTRAINT a_given NOT NULL, b int, c int) PARTITION BY LIST (k);
= CREATE TABLE

CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1);
= CREATE TABLE

CREATE TABLE p2 (k int NOT NULL, a int NOT NULL, b int, c int NOT NULL);
= CREATE TABLE

ALTER TABLE p ATTACH PARTITION p2 FOR VALUES IN (2);
= ALTER TABLE

CREATE TABLE p3 PARTITION OF p (b NOT NULL, CONSTRAINT c_own NOT NULL c) FOR VALUES IN (3);
= CREATE TABLE

SELECT * FROM nn ORDER BY 1, 2;
: rel text | conname name | conkey smallint[] | conislocal boolean | coninhcount smallint | connoinherit boolean | convalidated boolean | conenforced boolean | conperiod boolean | def text | note text
| p | a_given | {2} | t | 0 | f | t | t | f | NOT NULL a | NULL
| p | p_k_not_null | {1} | t | 0 | f | t | t | f | NOT NULL k | NULL
| p1 | a_given | {2} | f | 1 | f | t | t | f | NOT NULL a | NULL
| p1 | p_k_not_null | {1} | f | 1 | f | t | t | f | NOT NULL k | NULL
| p2 | p2_a_not_null | {2} | f | 1 | f | t | t | f | NOT NULL a | NULL
| p2 | p2_c_not_null | {4} | t | 0 | f | t | t | f | NOT NULL c | NULL
| p2 | p2_k_not_null | {1} | f | 1 | f | t | t | f | NOT NULL k | NULL
| p3 | a_given | {2} | f | 1 | f | t | t | f | NOT NULL a | NULL
| p3 | c_own | {4} | t | 0 | f | t | t | f | NOT NULL c | NULL
| p3 | p3_b_not_null | {3} | t | 0 | f | t | t | f | NOT NULL b | NULL
| p3 | p_k_not_null | {1} | f | 1 | f | t | t | f | NOT NULL k | NULL

ALTER TABLE p ADD CONSTRAINT b_given NOT NULL b;
= ALTER TABLE

ALTER TABLE p ADD d int NOT NULL;
= ALTER TABLE

ALTER TABLE p1 DROP CONSTRAINT a_given;
! 42P16

ALTER TABLE p1 RENAME CONSTRAINT a_given TO x;
! 42P16

SELECT rel, conname, coninhcount FROM nn ORDER BY 1, 2;
: rel text | conname name | coninhcount smallint
| p | a_given | 0
| p | b_given | 0
| p | p_d_not_null | 0
| p | p_k_not_null | 0
| p1 | a_given | 1
| p1 | b_given | 1
| p1 | p_d_not_null | 1
| p1 | p_k_not_null | 1
| p2 | b_given | 1
| p2 | p2_a_not_null | 1
| p2 | p2_c_not_null | 0
| p2 | p2_k_not_null | 1
| p2 | p_d_not_null | 1
| p3 | a_given | 1
| p3 | c_own | 0
| p3 | p3_b_not_null | 1
| p3 | p_d_not_null | 1
| p3 | p_k_not_null | 1

ALTER TABLE p RENAME CONSTRAINT p_d_not_null TO d_given;
= ALTER TABLE

ALTER TABLE p DROP CONSTRAINT a_given;
= ALTER TABLE

ALTER TABLE p DETACH PARTITION p1;
= ALTER TABLE

SELECT rel, conname, coninhcount FROM nn ORDER BY 1, 2;
: rel text | conname name | coninhcount smallint
| p | b_given | 0
| p | d_given | 0
| p | p_k_not_null | 0
| p1 | b_given | 0
| p1 | d_given | 0
| p1 | p_k_not_null | 0
| p2 | b_given | 1
| p2 | d_given | 1
| p2 | p2_c_not_null | 0
| p2 | p2_k_not_null | 1
| p3 | c_own | 0
| p3 | d_given | 1
| p3 | p3_b_not_null | 1
| p3 | p_k_not_null | 1

-- Domains.

CREATE DOMAIN d1 AS int NOT NULL;
= CREATE DOMAIN

CREATE DOMAIN d2 AS int CONSTRAINT given NOT NULL CHECK (VALUE > 0);
= CREATE DOMAIN

CREATE DOMAIN d3 AS int;
= CREATE DOMAIN

ALTER DOMAIN d3 ADD CONSTRAINT added NOT NULL;
= ALTER DOMAIN

ALTER DOMAIN d3 ADD CONSTRAINT again NOT NULL;
= ALTER DOMAIN

ALTER DOMAIN d1 RENAME TO d0;
= ALTER DOMAIN

ALTER DOMAIN d2 RENAME CONSTRAINT given TO renamed;
= ALTER DOMAIN

ALTER DOMAIN d2 ADD CONSTRAINT renamed CHECK (VALUE < 9);
! 42710

ALTER DOMAIN d2 VALIDATE CONSTRAINT renamed;
! 42809

COMMENT ON CONSTRAINT renamed ON DOMAIN d2 IS 'needed';
= COMMENT

SELECT contypid::regtype::text, conname, contype, conkey, connoinherit, pg_get_constraintdef(oid), obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE contypid <> 0 AND connamespace = 'public'::regnamespace ORDER BY 1, 2;
: contypid text | conname name | contype "char" | conkey smallint[] | connoinherit boolean | pg_get_constraintdef text | obj_description text
| d0 | d1_not_null | n | NULL | f | NOT NULL | NULL
| d2 | d2_check | c | NULL | f | CHECK ((VALUE > 0)) | NULL
| d2 | renamed | n | NULL | f | NOT NULL | needed
| d3 | added | n | NULL | f | NOT NULL | NULL

SELECT constraint_name, check_clause FROM information_schema.domain_constraints JOIN information_schema.check_constraints USING (constraint_schema, constraint_name) WHERE constraint_schema = 'public' ORDER BY 1;
: constraint_name name | check_clause character varying
| added | VALUE IS NOT NULL
| d1_not_null | VALUE IS NOT NULL
| d2_check | (VALUE > 0)
| renamed | VALUE IS NOT NULL

ALTER DOMAIN d3 DROP CONSTRAINT added;
= ALTER DOMAIN

SELECT NULL::d3;
: d3 integer
| NULL

ALTER DOMAIN d3 SET NOT NULL;
= ALTER DOMAIN

SELECT conname FROM pg_constraint WHERE contypid = 'd3'::regtype;
: conname name
| d3_not_null

-- A primary key passes the names of its new constraints down.

CREATE TABLE q (k int, a int) PARTITION BY LIST (k);
= CREATE TABLE
CREATE TABLE q1 PARTITION OF q FOR VALUES IN (1);
= CREATE TABLE
ALTER TABLE q ADD PRIMARY KEY (k);
= ALTER TABLE
ALTER TABLE q ALTER a SET NOT NULL;
= ALTER TABLE
ALTER TABLE ONLY q DROP CONSTRAINT q_a_not_null;
= ALTER TABLE
SELECT * FROM nn WHERE rel LIKE 'q%' ORDER BY 1, 2;
: rel text | conname name | conkey smallint[] | conislocal boolean | coninhcount smallint | connoinherit boolean | convalidated boolean | conenforced boolean | conperiod boolean | def text | note text
| q | q_k_not_null | {1} | t | 0 | f | t | t | f | NOT NULL k | NULL
| q1 | q_a_not_null | {2} | t | 0 | f | t | t | f | NOT NULL a | NULL
| q1 | q_k_not_null | {1} | f | 1 | f | t | t | f | NOT NULL k | NULL

-- A table that takes the name of a renamed one gets other names.

CREATE TABLE r (id int PRIMARY KEY, a int, CONSTRAINT late NOT NULL a NOT VALID);
= CREATE TABLE
ALTER TABLE r RENAME TO r_old;
= ALTER TABLE
CREATE TABLE r (id int PRIMARY KEY);
= CREATE TABLE
SELECT rel, conname, convalidated FROM nn WHERE rel LIKE 'r%' ORDER BY 1, 2;
: rel text | conname name | convalidated boolean
| r | r_id_not_null1 | t
| r_old | late | t
| r_old | r_id_not_null | t

-- What psql and pg_dump ask.

SELECT c.conname, a.attname, c.connoinherit, c.conislocal, c.coninhcount <> 0, c.convalidated FROM pg_catalog.pg_constraint c JOIN pg_catalog.pg_attribute a ON (a.attrelid = c.conrelid AND a.attnum = c.conkey[1]) WHERE c.contype = 'n' AND c.conrelid = 'r_old'::regclass ORDER BY a.attnum;
: conname name | attname name | connoinherit boolean | conislocal boolean | ?column? boolean | convalidated boolean
| r_id_not_null | id | f | t | f | t
| late | a | f | t | f | t
SELECT a.attname, co.conname, CASE WHEN co.convalidated THEN pt.description ELSE NULL END, CASE WHEN NOT co.convalidated THEN co.oid ELSE NULL END, co.connoinherit, co.conislocal FROM pg_attribute a LEFT JOIN pg_catalog.pg_constraint co ON (a.attrelid = co.conrelid AND co.contype = 'n' AND co.conkey = array[a.attnum]) LEFT JOIN pg_catalog.pg_description pt ON (pt.classoid = co.tableoid AND pt.objoid = co.oid) WHERE a.attrelid = 'p3'::regclass AND a.attnum > 0 ORDER BY a.attnum;
: attname name | conname name | case text | case oid | connoinherit boolean | conislocal boolean
| k | p_k_not_null | NULL | NULL | f | f
| a | NULL | NULL | NULL | NULL | NULL
| b | p3_b_not_null | NULL | NULL | f | t
| c | c_own | NULL | NULL | f | t
| d | d_given | NULL | NULL | f | f

-- A partition keeps what it has declared itself.

CREATE TABLE p4 PARTITION OF p (b NOT NULL, CONSTRAINT d_own NOT NULL d) FOR VALUES IN (4);
= CREATE TABLE
SELECT rel, conname, conislocal, coninhcount FROM nn WHERE rel = 'p4' ORDER BY 1, 2;
: rel text | conname name | conislocal boolean | coninhcount smallint
| p4 | d_own | t | 1
| p4 | p4_b_not_null | t | 1
| p4 | p_k_not_null | f | 1
ALTER TABLE p ALTER b DROP NOT NULL, ALTER c DROP NOT NULL, ALTER d DROP NOT NULL;
= ALTER TABLE
SELECT rel, conname, conislocal, coninhcount FROM nn WHERE rel IN ('p2', 'p3', 'p4') ORDER BY 1, 2;
: rel text | conname name | conislocal boolean | coninhcount smallint
| p2 | p2_c_not_null | t | 0
| p2 | p2_k_not_null | f | 1
| p3 | c_own | t | 0
| p3 | p3_b_not_null | t | 0
| p3 | p_k_not_null | f | 1
| p4 | d_own | t | 0
| p4 | p4_b_not_null | t | 0
| p4 | p_k_not_null | f | 1
