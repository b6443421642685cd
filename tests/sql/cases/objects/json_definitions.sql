CREATE TABLE docs (id int PRIMARY KEY, body jsonb, note text, raw bytea, path varchar(20), value int, plain json);
= CREATE TABLE
CREATE TABLE one (z int);
= CREATE TABLE
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
= CREATE DOMAIN
INSERT INTO one VALUES (1);
= INSERT 0 1
INSERT INTO docs VALUES (1, '[{"a":1,"b":"x","k":[{"e":1,"z":{"z":2}}],"l":{"l":[1]}}]', '1', '\x31', '1', 5, '{"a":2}');
= INSERT 0 1
-- Views are printed with the types and the clauses that were implied.
CREATE VIEW tests AS SELECT note IS JSON AS a, body IS NOT JSON OBJECT WITH UNIQUE KEYS AS b, raw IS JSON SCALAR AS c, '1' IS JSON ARRAY WITHOUT UNIQUE AS d, path IS JSON VALUE AS e, note || 'x' IS JSON AND true AS f FROM docs, one;
= CREATE VIEW
SELECT pg_get_viewdef('tests'), pg_get_viewdef('tests', true);
: pg_get_viewdef text | pg_get_viewdef text
| " SELECT (docs.note IS JSON) AS a,\n    (NOT (docs.body IS JSON OBJECT WITH UNIQUE KEYS)) AS b,\n    (docs.raw IS JSON SCALAR) AS c,\n    ('1'::text IS JSON ARRAY) AS d,\n    ((docs.path)::text IS JSON) AS e,\n    (((docs.note || 'x'::text) IS JSON) AND true) AS f\n   FROM docs,\n    one;" | " SELECT docs.note IS JSON AS a,\n    NOT docs.body IS JSON OBJECT WITH UNIQUE KEYS AS b,\n    docs.raw IS JSON SCALAR AS c,\n    '1'::text IS JSON ARRAY AS d,\n    docs.path::text IS JSON AS e,\n    (docs.note || 'x'::text) IS JSON AND true AS f\n   FROM docs,\n    one;"
CREATE VIEW scalars AS SELECT JSON(note) AS a, JSON('1') AS b, JSON(note FORMAT JSON WITH UNIQUE) AS c, JSON(raw FORMAT JSON ENCODING UTF8) AS d, JSON(body) AS e, JSON(path) AS f, JSON(plain) AS g, JSON_SCALAR(id) AS h, JSON_SCALAR('a') AS i, JSON_SERIALIZE(note) AS j, JSON_SERIALIZE(plain RETURNING bytea) AS k, JSON_SERIALIZE('1' FORMAT JSON RETURNING varchar(9)) AS l, JSON(NULL) AS m, JSON(raw) AS n, JSON_SERIALIZE(raw) AS o FROM docs, one;
= CREATE VIEW
SELECT pg_get_viewdef('scalars');
: pg_get_viewdef text
| " SELECT JSON(docs.note) AS a,\n    JSON('1'::text) AS b,\n    JSON(docs.note WITH UNIQUE KEYS) AS c,\n    JSON(docs.raw FORMAT JSON ENCODING UTF8) AS d,\n    JSON(docs.body) AS e,\n    JSON(docs.path) AS f,\n    JSON(docs.plain) AS g,\n    JSON_SCALAR(docs.id) AS h,\n    JSON_SCALAR('a'::text) AS i,\n    JSON_SERIALIZE(docs.note RETURNING text) AS j,\n    JSON_SERIALIZE(docs.plain RETURNING bytea) AS k,\n    JSON_SERIALIZE('1'::text FORMAT JSON RETURNING character varying(9)) AS l,\n    JSON(NULL::text) AS m,\n    JSON(docs.raw) AS n,\n    JSON_SERIALIZE(docs.raw RETURNING text) AS o\n   FROM docs,\n    one;"
CREATE VIEW built AS SELECT JSON_OBJECT() AS a, JSON_OBJECT('a': id, note VALUE 'x', 1 + 1: NULL ABSENT ON NULL WITH UNIQUE) AS b, JSON_OBJECT(path: body) AS c, JSON_OBJECT('a': note FORMAT JSON, 'b': '1' FORMAT JSON, 'c': plain FORMAT JSON RETURNING text) AS d, JSON_ARRAY() AS e, JSON_ARRAY(1, 'a', raw FORMAT JSON NULL ON NULL RETURNING bytea FORMAT JSON ENCODING UTF8) AS f, JSON_ARRAY(id RETURNING jsonb FORMAT JSON) AS g, JSON_ARRAY(id RETURNING bytea) AS h, JSON_ARRAY(id RETURNING varchar(30) FORMAT JSON) AS i, JSON_ARRAY(id RETURNING json FORMAT JSON) AS j, JSON_ARRAY(body, note FORMAT JSON) AS k FROM docs, one;
= CREATE VIEW
SELECT pg_get_viewdef('built');
: pg_get_viewdef text
| " SELECT JSON_OBJECT( RETURNING json) AS a,\n    JSON_OBJECT('a' : docs.id, docs.note : 'x'::text, (1 + 1) : NULL::text ABSENT ON NULL WITH UNIQUE KEYS RETURNING json) AS b,\n    JSON_OBJECT(docs.path : docs.body RETURNING jsonb) AS c,\n    JSON_OBJECT('a' : docs.note FORMAT JSON, 'b' : '1'::text FORMAT JSON, 'c' : docs.plain RETURNING text) AS d,\n    JSON_ARRAY( RETURNING json) AS e,\n    JSON_ARRAY(1, 'a'::text, docs.raw FORMAT JSON NULL ON NULL RETURNING bytea) AS f,\n    JSON_ARRAY(docs.id RETURNING jsonb FORMAT JSON) AS g,\n    JSON_ARRAY(docs.id RETURNING bytea) AS h,\n    JSON_ARRAY(docs.id RETURNING character varying(30)) AS i,\n    JSON_ARRAY(docs.id RETURNING json) AS j,\n    JSON_ARRAY(docs.body, docs.note FORMAT JSON RETURNING jsonb) AS k\n   FROM docs,\n    one;"
CREATE VIEW gathered AS SELECT JSON_ARRAYAGG(id ORDER BY id DESC NULL ON NULL) FILTER (WHERE id > 1) AS a, JSON_OBJECTAGG(note: body ABSENT ON NULL WITH UNIQUE) AS b, JSON_ARRAYAGG(note FORMAT JSON RETURNING text) AS c, JSON_OBJECTAGG('a': 1) OVER (ORDER BY 1 + 1) AS d FROM docs, one;
= CREATE VIEW
SELECT pg_get_viewdef('gathered');
: pg_get_viewdef text
| " SELECT JSON_ARRAYAGG(docs.id ORDER BY docs.id DESC NULL ON NULL RETURNING json) FILTER (WHERE (docs.id > 1)) AS a,\n    JSON_OBJECTAGG(docs.note : docs.body ABSENT ON NULL WITH UNIQUE KEYS RETURNING jsonb) AS b,\n    JSON_ARRAYAGG(docs.note FORMAT JSON RETURNING text) AS c,\n    JSON_OBJECTAGG('a' : 1 RETURNING json) OVER (ORDER BY (1 + 1)) AS d\n   FROM docs,\n    one;"
CREATE VIEW queried AS SELECT JSON_EXISTS(body, '$.a') AS a, JSON_EXISTS(note, path PASSING id AS x, 'a' AS "Y", note FORMAT JSON AS z, plain AS p, ARRAY[1] AS q, path AS r ERROR ON ERROR) AS b, JSON_VALUE('1', '$.a') AS c, JSON_VALUE(plain, 'strict $.a' RETURNING positive DEFAULT 1 ON EMPTY ERROR ON ERROR) AS d, JSON_VALUE(body FORMAT JSON, note RETURNING varchar(3) NULL ON EMPTY DEFAULT 'x' ON ERROR) AS e, JSON_QUERY(body, '$') AS f, JSON_QUERY(raw FORMAT JSON, '$' RETURNING text FORMAT JSON WITH WRAPPER EMPTY ON EMPTY EMPTY OBJECT ON ERROR) AS g, JSON_QUERY(body, '$' RETURNING json OMIT QUOTES DEFAULT '1' ON EMPTY) AS h, JSON_QUERY(body, '$' RETURNING bytea WITH CONDITIONAL WRAPPER KEEP QUOTES) AS i, JSON_EXISTS(body, '$' FALSE ON ERROR) AS j, JSON_VALUE(body, '$' RETURNING bigint DEFAULT 1 + 1 ON EMPTY DEFAULT 2 ON ERROR) AS k, JSON_VALUE(body, '$' DEFAULT 2 ON ERROR) AS l, JSON_QUERY(body -> 'a', '$'::jsonpath RETURNING int[]) AS m, JSON_QUERY(note FORMAT JSON, '$' RETURNING jsonb FORMAT JSON) AS n FROM docs, one;
= CREATE VIEW
SELECT pg_get_viewdef('queried');
: pg_get_viewdef text
| " SELECT JSON_EXISTS(docs.body, '$.\"a\"') AS a,\n    JSON_EXISTS(docs.note, (docs.path)::jsonpath PASSING docs.id AS x, 'a'::text AS \"Y\", docs.note FORMAT JSON AS z, docs.plain AS p, ARRAY[1] AS q, docs.path AS r ERROR ON ERROR) AS b,\n    JSON_VALUE('1'::text, '$.\"a\"' RETURNING text) AS c,\n    JSON_VALUE(docs.plain, 'strict $.\"a\"' RETURNING positive DEFAULT (1)::positive ON EMPTY ERROR ON ERROR) AS d,\n    JSON_VALUE(docs.body, (docs.note)::jsonpath RETURNING character varying(3) DEFAULT 'x'::character varying(3) ON ERROR) AS e,\n    JSON_QUERY(docs.body, '$' RETURNING jsonb WITHOUT WRAPPER KEEP QUOTES) AS f,\n    JSON_QUERY(docs.raw FORMAT JSON, '$' RETURNING text WITH UNCONDITIONAL WRAPPER KEEP QUOTES EMPTY ARRAY ON EMPTY EMPTY OBJECT ON ERROR) AS g,\n    JSON_QUERY(docs.body, '$' RETURNING json WITHOUT WRAPPER OMIT QUOTES DEFAULT '1'::json ON EMPTY) AS h,\n    JSON_QUERY(docs.body, '$' RETURNING bytea WITH CONDITIONAL WRAPPER KEEP QUOTES) AS i,\n    JSON_EXISTS(docs.body, '$') AS j,\n    JSON_VALUE(docs.body, '$' RETURNING bigint DEFAULT ((1 + 1))::bigint ON EMPTY DEFAULT (2)::bigint ON ERROR) AS k,\n    JSON_VALUE(docs.body, '$' RETURNING text DEFAULT (2)::text ON ERROR) AS l,\n    JSON_QUERY((docs.body -> 'a'::text), '$' RETURNING integer[] WITHOUT WRAPPER KEEP QUOTES) AS m,\n    JSON_QUERY(docs.note FORMAT JSON, '$' RETURNING jsonb FORMAT JSON WITHOUT WRAPPER KEEP QUOTES) AS n\n   FROM docs,\n    one;"
CREATE VIEW tabled AS SELECT t.* FROM docs, JSON_TABLE(body, '$[*]' PASSING id AS x, 'a' AS y COLUMNS (n FOR ORDINALITY, a int, NESTED '$.k[*]' AS kk COLUMNS (e bool EXISTS, NESTED '$.z' COLUMNS (z jsonb)), "B" varchar(3) PATH '$.b' DEFAULT 'x' ON EMPTY ERROR ON ERROR, c text FORMAT JSON WITH WRAPPER, d text OMIT QUOTES, f int EXISTS PATH '$.f' TRUE ON ERROR, NESTED '$.l' COLUMNS (l int[] EMPTY ON EMPTY), g jsonb FORMAT JSON, h bytea FORMAT JSON ENCODING UTF8, i text WITHOUT WRAPPER, j json) ERROR ON ERROR) t;
= CREATE VIEW
SELECT pg_get_viewdef('tabled'), pg_get_viewdef('tabled', true);
: pg_get_viewdef text | pg_get_viewdef text
| " SELECT t.n,\n    t.a,\n    t.\"B\",\n    t.c,\n    t.d,\n    t.f,\n    t.g,\n    t.h,\n    t.i,\n    t.j,\n    t.e,\n    t.z,\n    t.l\n   FROM docs,\n    LATERAL JSON_TABLE(\n            docs.body, '$[*]' AS json_table_path_0\n            PASSING\n                docs.id AS x,\n                'a'::text AS y\n            COLUMNS (\n                n FOR ORDINALITY,\n                a integer PATH '$.\"a\"',\n                \"B\" character varying(3) PATH '$.\"b\"' DEFAULT 'x'::character varying(3) ON EMPTY ERROR ON ERROR,\n                c text FORMAT JSON PATH '$.\"c\"' WITH UNCONDITIONAL WRAPPER KEEP QUOTES,\n                d text FORMAT JSON PATH '$.\"d\"' WITHOUT WRAPPER OMIT QUOTES,\n                f integer EXISTS PATH '$.\"f\"' TRUE ON ERROR,\n                g jsonb PATH '$.\"g\"' WITHOUT WRAPPER KEEP QUOTES,\n                h bytea PATH '$.\"h\"' WITHOUT WRAPPER KEEP QUOTES,\n                i text FORMAT JSON PATH '$.\"i\"' WITHOUT WRAPPER KEEP QUOTES,\n                j json PATH '$.\"j\"' WITHOUT WRAPPER KEEP QUOTES,\n                NESTED PATH '$.\"k\"[*]' AS kk\n                COLUMNS (\n                    e boolean EXISTS PATH '$.\"e\"',\n                    NESTED PATH '$.\"z\"' AS json_table_path_1\n                    COLUMNS (\n                        z jsonb PATH '$.\"z\"' WITHOUT WRAPPER KEEP QUOTES\n                    )\n                ),\n                NESTED PATH '$.\"l\"' AS json_table_path_2\n                COLUMNS (\n                    l integer[] PATH '$.\"l\"' WITHOUT WRAPPER KEEP QUOTES EMPTY ARRAY ON EMPTY\n                )\n            ) ERROR ON ERROR\n        ) t;" | " SELECT t.n,\n    t.a,\n    t.\"B\",\n    t.c,\n    t.d,\n    t.f,\n    t.g,\n    t.h,\n    t.i,\n    t.j,\n    t.e,\n    t.z,\n    t.l\n   FROM docs,\n    LATERAL JSON_TABLE(\n            docs.body, '$[*]' AS json_table_path_0\n            PASSING\n                docs.id AS x,\n                'a'::text AS y\n            COLUMNS (\n                n FOR ORDINALITY,\n                a integer PATH '$.\"a\"',\n                \"B\" character varying(3) PATH '$.\"b\"' DEFAULT 'x'::character varying(3) ON EMPTY ERROR ON ERROR,\n                c text FORMAT JSON PATH '$.\"c\"' WITH UNCONDITIONAL WRAPPER KEEP QUOTES,\n                d text FORMAT JSON PATH '$.\"d\"' WITHOUT WRAPPER OMIT QUOTES,\n                f integer EXISTS PATH '$.\"f\"' TRUE ON ERROR,\n                g jsonb PATH '$.\"g\"' WITHOUT WRAPPER KEEP QUOTES,\n                h bytea PATH '$.\"h\"' WITHOUT WRAPPER KEEP QUOTES,\n                i text FORMAT JSON PATH '$.\"i\"' WITHOUT WRAPPER KEEP QUOTES,\n                j json PATH '$.\"j\"' WITHOUT WRAPPER KEEP QUOTES,\n                NESTED PATH '$.\"k\"[*]' AS kk\n                COLUMNS (\n                    e boolean EXISTS PATH '$.\"e\"',\n                    NESTED PATH '$.\"z\"' AS json_table_path_1\n                    COLUMNS (\n                        z jsonb PATH '$.\"z\"' WITHOUT WRAPPER KEEP QUOTES\n                    )\n                ),\n                NESTED PATH '$.\"l\"' AS json_table_path_2\n                COLUMNS (\n                    l integer[] PATH '$.\"l\"' WITHOUT WRAPPER KEEP QUOTES EMPTY ARRAY ON EMPTY\n                )\n            ) ERROR ON ERROR\n        ) t;"
CREATE VIEW bare AS SELECT * FROM JSON_TABLE('[1]', '$[*]' AS p COLUMNS (a int PATH '$')), JSON_TABLE('[1]'::text FORMAT JSON, '$' COLUMNS (b int, c int)) u, (SELECT 1 AS s), (SELECT 2 AS r);
= CREATE VIEW
SELECT pg_get_viewdef('bare');
: pg_get_viewdef text
| " SELECT \"json_table\".a,\n    u.b,\n    u.c,\n    unnamed_subquery.s,\n    unnamed_subquery_1.r\n   FROM JSON_TABLE(\n            '[1]'::text, '$[*]' AS p\n            COLUMNS (\n                a integer PATH '$'\n            )\n        ),\n    JSON_TABLE(\n            '[1]'::text FORMAT JSON, '$' AS json_table_path_0\n            COLUMNS (\n                b integer PATH '$.\"b\"',\n                c integer PATH '$.\"c\"'\n            )\n        ) u,\n    ( SELECT 1 AS s) unnamed_subquery,\n    ( SELECT 2 AS r) unnamed_subquery_1;"
CREATE VIEW local AS SELECT now() AT LOCAL AS a, timezone(now()) AS b, (localtimestamp + '1 day') AT LOCAL AS c, 0x1F AS d, 1_000.5 AS e, system_user AS f, '\x01'::bytea::int AS g;
= CREATE VIEW
SELECT pg_get_viewdef('local'), pg_get_viewdef('local', true);
: pg_get_viewdef text | pg_get_viewdef text
| " SELECT (now() AT LOCAL) AS a,\n    timezone(now()) AS b,\n    ((LOCALTIMESTAMP + '1 day'::interval) AT LOCAL) AS c,\n    31 AS d,\n    1000.5 AS e,\n    SYSTEM_USER AS f,\n    ('\\x01'::bytea)::integer AS g;" | " SELECT (now() AT LOCAL) AS a,\n    timezone(now()) AS b,\n    ((LOCALTIMESTAMP + '1 day'::interval) AT LOCAL) AS c,\n    31 AS d,\n    1000.5 AS e,\n    SYSTEM_USER AS f,\n    '\\x01'::bytea::integer AS g;"
CREATE VIEW listed AS SELECT JSON_ARRAY(SELECT id FROM docs ORDER BY id), system_user IS NOT NULL OR true AS known;
= CREATE VIEW
SELECT * FROM tests, scalars;
: a boolean | b boolean | c boolean | d boolean | e boolean | f boolean | a json | b json | c json | d json | e json | f json | g json | h json | i json | j text | k bytea | l character varying | m json | n json | o text
| t | t | t | f | t | f | 1 | 1 | 1 | 1 | [{"a": 1, "b": "x", "k": [{"e": 1, "z": {"z": 2}}], "l": {"l": [1]}}] | 1 | {"a":2} | 1 | "\"a\"" | 1 | \x7b2261223a327d | 1 | NULL | 1 | 1
SELECT * FROM built, gathered, listed;
: a json | b json | c jsonb | d text | e json | f bytea | g jsonb | h bytea | i character varying | j json | k jsonb | a json | b jsonb | c text | d json | json_array json | known boolean
| {} | {"a" : 1, "1" : "x"} | {"1": [{"a": 1, "b": "x", "k": [{"e": 1, "z": {"z": 2}}], "l": {"l": [1]}}]} | {"a" : 1, "b" : 1, "c" : {"a":2}} | [] | \x5b312c202261222c20315d | [1] | \x5b315d | [1] | [1] | [[{"a": 1, "b": "x", "k": [{"e": 1, "z": {"z": 2}}], "l": {"l": [1]}}], 1] | NULL | {"1": [{"a": 1, "b": "x", "k": [{"e": 1, "z": {"z": 2}}], "l": {"l": [1]}}]} | [1] | { "a" : 1 } | [1] | t
SELECT a, b, c, d::int, e, f, g, h, i, j, k, l, m, n FROM queried;
: a boolean | b boolean | c text | d integer | e character varying | f jsonb | g text | h json | i bytea | j boolean | k bigint | l text | m integer[] | n jsonb
| t | t | NULL | 2 | 1 | [{"a": 1, "b": "x", "k": [{"e": 1, "z": {"z": 2}}], "l": {"l": [1]}}] | [1] | [{"a": 1, "b": "x", "k": [{"e": 1, "z": {"z": 2}}], "l": {"l": [1]}}] | \x5b7b2261223a20312c202262223a202278222c20226b223a205b7b2265223a20312c20227a223a207b227a223a20327d7d5d2c20226c223a207b226c223a205b315d7d7d5d | t | 2 | 2 | NULL | 1
SELECT * FROM tabled, bare;
: n integer | a integer | B character varying | c text | d text | f integer | g jsonb | h bytea | i text | j json | e boolean | z jsonb | l integer[] | a integer | b integer | c integer | s integer | r integer
| 1 | 1 | x | NULL | NULL | 0 | NULL | NULL | NULL | NULL | t | 2 | NULL | 1 | NULL | NULL | 1 | 2
| 1 | 1 | x | NULL | NULL | 0 | NULL | NULL | NULL | NULL | NULL | NULL | {1} | 1 | NULL | NULL | 1 | 2
-- A column may be named like a keyword, and views follow the names of columns and types.
ALTER TABLE docs RENAME body TO content;
= ALTER TABLE
ALTER TABLE docs RENAME id TO number;
= ALTER TABLE
ALTER DOMAIN positive RENAME TO counted;
= ALTER DOMAIN
CREATE VIEW counts AS SELECT t.* FROM docs, JSON_TABLE(content, '$[*]' COLUMNS (a counted)) t;
= CREATE VIEW
ALTER DOMAIN counted RENAME TO natural_number;
= ALTER DOMAIN
SELECT pg_get_viewdef('counts'), pg_get_viewdef('queried');
: pg_get_viewdef text | pg_get_viewdef text
| " SELECT t.a\n   FROM docs,\n    LATERAL JSON_TABLE(\n            docs.content, '$[*]' AS json_table_path_0\n            COLUMNS (\n                a natural_number PATH '$.\"a\"'\n            )\n        ) t;" | " SELECT JSON_EXISTS(docs.content, '$.\"a\"') AS a,\n    JSON_EXISTS(docs.note, (docs.path)::jsonpath PASSING docs.number AS x, 'a'::text AS \"Y\", docs.note FORMAT JSON AS z, docs.plain AS p, ARRAY[1] AS q, docs.path AS r ERROR ON ERROR) AS b,\n    JSON_VALUE('1'::text, '$.\"a\"' RETURNING text) AS c,\n    JSON_VALUE(docs.plain, 'strict $.\"a\"' RETURNING natural_number DEFAULT (1)::natural_number ON EMPTY ERROR ON ERROR) AS d,\n    JSON_VALUE(docs.content, (docs.note)::jsonpath RETURNING character varying(3) DEFAULT 'x'::character varying(3) ON ERROR) AS e,\n    JSON_QUERY(docs.content, '$' RETURNING jsonb WITHOUT WRAPPER KEEP QUOTES) AS f,\n    JSON_QUERY(docs.raw FORMAT JSON, '$' RETURNING text WITH UNCONDITIONAL WRAPPER KEEP QUOTES EMPTY ARRAY ON EMPTY EMPTY OBJECT ON ERROR) AS g,\n    JSON_QUERY(docs.content, '$' RETURNING json WITHOUT WRAPPER OMIT QUOTES DEFAULT '1'::json ON EMPTY) AS h,\n    JSON_QUERY(docs.content, '$' RETURNING bytea WITH CONDITIONAL WRAPPER KEEP QUOTES) AS i,\n    JSON_EXISTS(docs.content, '$') AS j,\n    JSON_VALUE(docs.content, '$' RETURNING bigint DEFAULT ((1 + 1))::bigint ON EMPTY DEFAULT (2)::bigint ON ERROR) AS k,\n    JSON_VALUE(docs.content, '$' RETURNING text DEFAULT (2)::text ON ERROR) AS l,\n    JSON_QUERY((docs.content -> 'a'::text), '$' RETURNING integer[] WITHOUT WRAPPER KEEP QUOTES) AS m,\n    JSON_QUERY(docs.note FORMAT JSON, '$' RETURNING jsonb FORMAT JSON WITHOUT WRAPPER KEEP QUOTES) AS n\n   FROM docs,\n    one;"
SELECT a::int FROM counts;
: a integer
| 1
DROP DOMAIN natural_number;
! 2BP01
-- Checks, defaults, generated columns and indexes
CREATE TABLE kept (id int PRIMARY KEY, body jsonb CHECK (JSON_EXISTS(body, '$.id ? (@ >= $id)' PASSING id AS id ERROR ON ERROR)), object text CHECK (object IS JSON OBJECT), error int GENERATED ALWAYS AS (JSON_VALUE(body, '$.id' RETURNING int DEFAULT 0 ON ERROR)) STORED, day date GENERATED ALWAYS AS (JSON_VALUE(body, '$.day' RETURNING date)) STORED, pair jsonb GENERATED ALWAYS AS (JSON_OBJECT('id': id, 'object': object FORMAT JSON ABSENT ON NULL RETURNING jsonb)) STORED, made json DEFAULT JSON_OBJECT('a': 1));
= CREATE TABLE
CREATE UNIQUE INDEX kept_name ON kept (JSON_VALUE(body, '$.name' RETURNING varchar(9)));
= CREATE INDEX
CREATE INDEX ON kept (JSON_VALUE(body, '$.size' RETURNING natural_number DEFAULT 1 ON ERROR)) WHERE JSON_EXISTS(body, '$.size');
= CREATE INDEX
CREATE INDEX ON kept ((JSON_ARRAY(id, object RETURNING text)));
= CREATE INDEX
INSERT INTO kept (id, body, object) VALUES (1, '{"id":1,"name":"a","day":"2020-01-02","size":-1}', '{}'), (2, '{"id":2.5,"name":"b","day":"x"}', NULL);
= INSERT 0 2
INSERT INTO kept (id, body) VALUES (3, '{"id":2}');
! 23514
INSERT INTO kept (id, body, object) VALUES (3, '{"id":3}', '[]');
! 23514
INSERT INTO kept (id, body) VALUES (3, '{"id":3,"name":"a"}');
! 23505
INSERT INTO kept (id, body) VALUES (3, '{"id":3,"name":"a"}') ON CONFLICT (JSON_VALUE(body, '$.name' RETURNING varchar(9))) DO NOTHING;
= INSERT 0 0
SELECT * FROM kept ORDER BY id;
: id integer | body jsonb | object text | error integer | day date | pair jsonb | made json
| 1 | {"id": 1, "day": "2020-01-02", "name": "a", "size": -1} | {} | 1 | 2020-01-02 | {"id": 1, "object": {}} | {"a" : 1}
| 2 | {"id": 2.5, "day": "x", "name": "b"} | NULL | 0 | NULL | {"id": 2} | {"a" : 1}
SELECT id FROM kept WHERE JSON_VALUE(body, '$.name' RETURNING varchar(9)) = 'b';
: id integer
| 2
SELECT JSON_VALUE(body, '$.size' RETURNING int DEFAULT 0 ON EMPTY) AS size, count(*) FROM kept GROUP BY JSON_VALUE(body, '$.size' RETURNING int DEFAULT 0 ON EMPTY) ORDER BY 1;
: size integer | count bigint
| -1 | 1
| 0 | 1
ALTER TABLE kept RENAME id TO key;
= ALTER TABLE
ALTER TABLE kept RENAME object TO note;
= ALTER TABLE
ALTER TABLE kept RENAME error TO number;
= ALTER TABLE
ALTER DOMAIN natural_number RENAME TO size;
= ALTER DOMAIN
SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'kept'::regclass ORDER BY 1;
: pg_get_indexdef text
| CREATE INDEX kept_json_array_idx ON public.kept USING btree ((JSON_ARRAY(key, note RETURNING text)))
| CREATE INDEX kept_json_value_idx ON public.kept USING btree (JSON_VALUE(body, '$."size"' RETURNING size DEFAULT (1)::size ON ERROR)) WHERE JSON_EXISTS(body, '$."size"')
| CREATE UNIQUE INDEX kept_name ON public.kept USING btree (JSON_VALUE(body, '$."name"' RETURNING character varying(9)))
| CREATE UNIQUE INDEX kept_pkey ON public.kept USING btree (key)
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'kept'::regclass AND contype = 'c' ORDER BY 1;
: pg_get_constraintdef text
| CHECK ((note IS JSON OBJECT))
| CHECK (JSON_EXISTS(body, '$."id"?(@ >= $"id")' PASSING key AS id ERROR ON ERROR))
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'kept'::regclass ORDER BY adnum;
: pg_get_expr text
| JSON_VALUE(body, '$."id"' RETURNING integer DEFAULT 0 ON ERROR)
| JSON_VALUE(body, '$."day"' RETURNING date)
| JSON_OBJECT('id' : key, 'object' : note FORMAT JSON ABSENT ON NULL RETURNING jsonb)
| JSON_OBJECT('a' : 1 RETURNING json)
UPDATE kept SET note = NULL WHERE key = 1 RETURNING pair;
: pair jsonb
| {"id": 1}
= UPDATE 1
ALTER TABLE kept DROP pair;
= ALTER TABLE
ALTER TABLE kept ALTER key TYPE bigint;
= ALTER TABLE
UPDATE kept SET body = '{"id":7}' WHERE key = 1 RETURNING number;
: number integer
| 7
= UPDATE 1
-- Only what no setting affects can be indexed.
CREATE INDEX ON kept ((JSON_ARRAY(key::text::date RETURNING text)));
! 42P17
CREATE TABLE t2 (d date, a int[], f float8, i interval, j jsonb, t text, u uuid, b bytea);
= CREATE TABLE
CREATE INDEX ON t2 ((JSON_ARRAY(d RETURNING text)));
! 42P17
CREATE INDEX ON t2 ((JSON_ARRAY(f, u, b, j RETURNING text)));
= CREATE INDEX
CREATE INDEX ON t2 ((JSON_ARRAY(i RETURNING text)));
! 42P17
CREATE INDEX ON t2 ((JSON_SCALAR(t)::text));
= CREATE INDEX
CREATE INDEX ON t2 ((JSON_SCALAR(d)::text));
! 42P17
CREATE INDEX ON t2 ((JSON_SERIALIZE(t)));
= CREATE INDEX
CREATE INDEX ON t2 ((JSON_VALUE(j, '$' RETURNING date)));
= CREATE INDEX
CREATE INDEX ON t2 ((JSON_VALUE(j, '$' RETURNING timestamptz)));
= CREATE INDEX
CREATE INDEX ON t2 ((JSON_VALUE(j, t)));
! 42P17
CREATE INDEX ON t2 ((JSON_VALUE(t, '$')));
= CREATE INDEX
CREATE INDEX ON t2 ((JSON_VALUE(j, '$.date()')));
! 42P17
CREATE INDEX ON t2 ((JSON_VALUE(j, '$.datetime()')));
= CREATE INDEX
CREATE INDEX ON t2 ((JSON_VALUE(j, '$.timestamp_tz()')));
! 42P17
CREATE INDEX ON t2 ((JSON_VALUE(j, '$.datetime("YYYY") < $.datetime("YY")')));
= CREATE INDEX
CREATE INDEX ON t2 ((JSON_VALUE(j, '$.datetime() < $.datetime()')));
! 42P17
CREATE INDEX ON t2 ((JSON_VALUE(j, '$.datetime("YYYY") < $x' PASSING d AS x)));
= CREATE INDEX
CREATE INDEX ON t2 ((JSON_VALUE(j, '$.datetime("YYYY HH TZH") < $x' PASSING d AS x)));
! 42P17
CREATE INDEX ON t2 ((JSON_VALUE(j, '$' DEFAULT random() ON ERROR)));
! 42P17
-- Routines and parameters
CREATE FUNCTION twice(n int) RETURNS int LANGUAGE sql IMMUTABLE RETURN 2 * n;
= CREATE FUNCTION
CREATE VIEW called AS SELECT JSON_VALUE('1', '$ + $x' PASSING twice(z) AS x RETURNING int) FROM one;
= CREATE VIEW
ALTER FUNCTION twice RENAME TO double;
= ALTER FUNCTION
SELECT * FROM called;
: json_value integer
| 3
CREATE FUNCTION named(document jsonb) RETURNS text LANGUAGE sql RETURN JSON_VALUE(document, '$.name' DEFAULT 'none' ON EMPTY);
= CREATE FUNCTION
SELECT named('{}'), named('{"name":1}');
: named text | named text
| none | 1
CREATE FUNCTION summed(document text, least_value int) RETURNS json LANGUAGE plpgsql AS $$
DECLARE total int; key text := 'total';
BEGIN
  IF document IS NOT JSON ARRAY THEN RETURN JSON_OBJECT(key: NULL); END IF;
  SELECT sum(n) INTO total FROM JSON_TABLE(document, '$[*] ? (@ >= $m)' PASSING least_value AS m COLUMNS (n int PATH '$'));
  total := total + JSON_VALUE(document, '$[0]' RETURNING int DEFAULT 0 ON ERROR);
  RETURN JSON_OBJECT(key: total, 'all': JSON_ARRAY(SELECT total RETURNING json) RETURNING json);
END $$;
= CREATE FUNCTION
SELECT summed('[1,2,3]', 2), summed('{}', 0);
: summed json | summed json
| {"total" : 6, "all" : [6]} | {"total" : null}
@ ["{\"a\":[1,2]}", "$.a[$i]", "1", "k"]
SELECT JSON_VALUE($1, $2 PASSING $3::int AS i), JSON_OBJECT($4::text: $1 FORMAT JSON), $1 IS JSON;
: json_value text | json_object json | ?column? boolean
| 2 | {"k" : {"a":[1,2]}} | t
-- The keywords can still name tables, and in quotes functions.
CREATE TABLE json_table (json int, json_value int);
= CREATE TABLE
INSERT INTO json_table (json, json_value) VALUES (1, 2);
= INSERT 0 1
CREATE FUNCTION "json_value"(a int, b int) RETURNS int LANGUAGE sql RETURN a + b;
= CREATE FUNCTION
SELECT "json_value"(json, json_value), public.json_value(1, 1), quote_ident('json_table') FROM json_table;
: json_value integer | json_value integer | quote_ident text
| 3 | 2 | "\"json_table\""
