-- A computed default can construct its column's range type.

CREATE TYPE span AS RANGE (subtype = bigint, multirange_type_name = spans);
= CREATE TYPE
CREATE SEQUENCE n;
= CREATE SEQUENCE
CREATE TABLE t (r span DEFAULT span(nextval('n'), NULL::bigint), m spans DEFAULT spans(span(0, nextval('n')), '[50,60)'::span));
= CREATE TABLE
INSERT INTO t DEFAULT VALUES RETURNING *;
: r span | m spans
| [1,) | {[0,2),[50,60)}
= INSERT 0 1
ALTER TYPE span RENAME TO stretch;
= ALTER TYPE
INSERT INTO t DEFAULT VALUES RETURNING *;
: r stretch | m spans
| [3,) | {[0,4),[50,60)}
= INSERT 0 1
CREATE TYPE days AS RANGE (subtype = date);
= CREATE TYPE
CREATE TABLE u (id int);
= CREATE TABLE
INSERT INTO u VALUES (1);
= INSERT 0 1
ALTER TABLE u ADD d days DEFAULT public.days(CURRENT_DATE, NULL::date);
= ALTER TABLE
SELECT column_default FROM information_schema.columns WHERE table_name = 'u' AND column_name = 'd';
: column_default character varying
| days(CURRENT_DATE, NULL::date)
CREATE TABLE w (LIKE u INCLUDING DEFAULTS);
= CREATE TABLE
INSERT INTO w VALUES (2);
= INSERT 0 1
SELECT id, upper_inf(d) FROM (TABLE u UNION ALL TABLE w) AS both_tables ORDER BY id;
: id integer | upper_inf boolean
| 1 | t
| 2 | t
ALTER TABLE u ALTER d TYPE stretch USING NULL;
! 42804
