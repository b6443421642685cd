-- The value that an added column has in the older rows, until the table is rewritten.
CREATE TABLE t (a int DEFAULT 1);
= CREATE TABLE
INSERT INTO t VALUES (1);
= INSERT 0 1
ALTER TABLE t ADD b int, ADD c text DEFAULT 'x y', ADD d bool NOT NULL DEFAULT true, ADD e numeric(4, 2) DEFAULT 1;
= ALTER TABLE
ALTER TABLE t ALTER c DROP DEFAULT;
= ALTER TABLE
SELECT attname, atthasmissing, attmissingval::text FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0 ORDER BY attnum;
: attname name | atthasmissing boolean | attmissingval text
| a | f | NULL
| b | f | NULL
| c | t | {"x y"}
| d | t | {t}
| e | t | {1.00}
ALTER TABLE t ADD f float8 DEFAULT random();
= ALTER TABLE
SELECT attname, atthasmissing, attmissingval::text FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0 ORDER BY attnum;
: attname name | atthasmissing boolean | attmissingval text
| a | f | NULL
| b | f | NULL
| c | f | NULL
| d | f | NULL
| e | f | NULL
| f | f | NULL
