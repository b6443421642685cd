-- Without the extension, arrays of integers have only the built-in operators, which allow null elements.
SELECT '{1}'::int[] + 2;
! 42883
SELECT # '{1}'::int[];
! 42883
SELECT sort('{1}');
! 42883
SELECT '1'::query_int;
! 42704
CREATE TABLE posts (id int PRIMARY KEY, tags int[] CONSTRAINT early CHECK (NOT tags && '{13}'));
= CREATE TABLE
CREATE INDEX ON posts USING gist (tags);
! 42704
CREATE VIEW before AS SELECT '{1,NULL}'::int[] @> '{1}' AS holds;
= CREATE VIEW
CREATE EXTENSION intarray;
= CREATE EXTENSION

-- Its operators take over, but not in what was defined earlier.
SELECT '{1,NULL}'::int[] @> '{1}';
! 22004
SELECT '{1}'::int[] && '{NULL}';
! 22004
SELECT '{1,NULL}'::int[] OPERATOR(pg_catalog.@>) '{1}', '{1,NULL}'::int8[] @> '{1}', '{1}'::int2[] <@ '{1}'::int4[], holds FROM before;
: ?column? boolean | ?column? boolean | ?column? boolean | holds boolean
| t | t | t | t
SELECT '{1}'::int2[] @> '{1}'::int2[];
! 42725
ALTER TABLE posts ADD note text, ALTER id TYPE bigint;
= ALTER TABLE
INSERT INTO posts VALUES (0, '{1,NULL}');
= INSERT 0 1
CREATE VIEW after AS SELECT tags <@ '{1}' AS holds, tags + 1 AS more, # tags AS count FROM posts;
= CREATE VIEW
SELECT holds FROM after;
! 22004
ALTER TABLE posts ADD CONSTRAINT late CHECK (NOT tags && '{14}');
! 22004
DELETE FROM posts;
= DELETE 1
ALTER TABLE posts ADD CONSTRAINT late CHECK (NOT tags && '{14}');
= ALTER TABLE
INSERT INTO posts VALUES (0, '{1,NULL}');
! 22004

-- Functions and operators.
SELECT icount('{{1,2},{3,NULL}}'), # '{}'::int[], idx('{5,6,6}', 6), '{5}'::int[] # 9, intset(4), # '{1}'::int[] + 2;
: icount integer | ?column? integer | idx integer | ?column? integer | intset integer[] | ?column? integer
| 4 | 0 | 2 | 0 | {4} | 2
SELECT sort('{3,1,2,1}'), sort('{1,2}', 'DeSc'), sort_asc('[3:4][1:2]={{4,3},{2,1}}'), sort_desc('{}'), sort('{1}', 'x');
: sort integer[] | sort integer[] | sort_asc integer[] | sort_desc integer[] | sort integer[]
| {1,1,2,3} | {2,1} | [3:4][1:2]={{1,2},{3,4}} | {} | {1}
SELECT sort('{1,2}', 'x');
! 22023
SELECT sort('{1,NULL}');
! 22004
SELECT uniq('{1,1,2,1}'), uniq('[3:5]={1,1,2}'), uniq('{{1,1},{3,4}}'), uniq('{}');
: uniq integer[] | uniq integer[] | uniq integer[] | uniq integer[]
| {1,2,1} | [3:4]={1,2} | {{1},{3},{4}} | {}
SELECT subarray(a, 2), subarray(a, 2, 2), subarray(a, -2, 1), subarray(a, 0, -1), subarray(a, -9, 7), subarray(a, 9) FROM (SELECT '{1,2,3,4}'::int[]) s (a);
: subarray integer[] | subarray integer[] | subarray integer[] | subarray integer[] | subarray integer[] | subarray integer[]
| {2,3,4} | {2,3} | {3} | {1,2,3} | {1,2} | {}
SELECT a + 1, a + '{2,0}'::int[], a - 3, a - '{2,9}'::int[], a | 0, a | '{9,1}'::int[], a & '{3,3,2,7}' FROM (SELECT '[2:5]={3,1,3,2}'::int[]) s (a);
: ?column? integer[] | ?column? integer[] | ?column? integer[] | ?column? integer[] | ?column? integer[] | ?column? integer[] | ?column? integer[]
| {3,1,3,2,1} | {3,1,3,2,2,0} | [2:3]={1,2} | {1,3} | {0,1,2,3} | {1,2,3,9} | {2,3}
SELECT '{1,2}'::int[] @> '{2,2}', '{}'::int[] <@ '{}', '{}'::int[] && '{}', _int_same('{2,1}', '{1,2}'), _int_different('{1,1}', '{1}');
: ?column? boolean | ?column? boolean | ?column? boolean | _int_same boolean | _int_different boolean
| t | t | f | t | t

-- query_int
SELECT q::query_int, '{1,-3,8}'::int[] @@ q::query_int FROM unnest('{1&2|-3,1&(2|3),!!1,!(1&2),1|2|3,010}'::text[]) q;
: q query_int | ?column? boolean
| "1 & 2 | -3" | t
| "1 & ( 2 | 3 )" | f
| !( !1 ) | t
| !( 1 & 2 ) | t
| "( 1 | 2 ) | 3" | t
| 8 | t
SELECT '1 & !2'::query_int ~~ '{1}'::int[], '{}'::int[] @@ '!1';
: ?column? boolean | ?column? boolean
| t | t
SELECT ''::query_int;
! 42601
SELECT '1 2'::query_int;
! 42601
SELECT '2147483648'::query_int;
! 42601

-- Indexes.
INSERT INTO posts VALUES (1, '{1,2}'), (2, '{2,3}'), (3, '{}'), (4, NULL), (5, '{3,1,1}');
= INSERT 0 5
CREATE INDEX posts_gist ON posts USING gist (tags gist__int_ops (numranges = 50));
= CREATE INDEX
CREATE INDEX posts_big ON posts USING gist (tags gist__intbig_ops (siglen = 32));
= CREATE INDEX
CREATE INDEX posts_gin ON posts USING gin (tags gin__int_ops);
= CREATE INDEX
CREATE INDEX posts_sorted ON posts (uniq(sort(tags))) WHERE tags @> '{1}';
= CREATE INDEX
SELECT indexdef FROM pg_indexes WHERE tablename = 'posts' ORDER BY indexname;
: indexdef text
| CREATE INDEX posts_big ON public.posts USING gist (tags gist__intbig_ops (siglen='32'))
| CREATE INDEX posts_gin ON public.posts USING gin (tags gin__int_ops)
| CREATE INDEX posts_gist ON public.posts USING gist (tags gist__int_ops (numranges='50'))
| CREATE UNIQUE INDEX posts_pkey ON public.posts USING btree (id)
| CREATE INDEX posts_sorted ON public.posts USING btree (uniq(sort(tags))) WHERE (tags @> '{1}'::integer[])
SELECT id FROM posts WHERE tags @@ '1 & !2 | 2 & 3' ORDER BY id;
: id bigint
| 2
| 5
SELECT id FROM posts WHERE tags @@ '!1' ORDER BY id;
: id bigint
| 2
| 3
SELECT id FROM posts WHERE tags <@ '{1,3}' OR tags && '{9}' ORDER BY id;
: id bigint
| 3
| 5
@ ["{1}", "2"]
SELECT id, tags - $2::int FROM posts WHERE tags @> $1 ORDER BY id;
: id bigint | ?column? integer[]
| 1 | {1}
| 5 | {3,1,1}

-- Outside the search path, the built-in operators apply again.
CREATE SCHEMA ext;
= CREATE SCHEMA
ALTER EXTENSION intarray SET SCHEMA ext;
= ALTER EXTENSION
SELECT '{1,NULL}'::int[] @> '{1}', '{1}'::int[] OPERATOR(ext.+) 2, ext.icount('{1}');
: ?column? boolean | ?column? integer[] | icount integer
| t | {1,2} | 1
SELECT '{1,NULL}'::int[] OPERATOR(ext.@>) '{1}';
! 22004
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname IN ('early', 'late') ORDER BY conname;
: pg_get_constraintdef text
| CHECK ((NOT (tags && '{13}'::integer[])))
| CHECK ((NOT (tags OPERATOR(ext.&&) '{14}'::integer[])))
SELECT * FROM after WHERE count = 3;
: holds boolean | more integer[] | count integer
| f | {3,1,1,1} | 3
DROP EXTENSION intarray;
! 2BP01
DROP EXTENSION intarray CASCADE;
= DROP EXTENSION
SELECT conname, to_regclass('before'), to_regclass('after') FROM pg_constraint WHERE conrelid = 'posts'::regclass AND contype = 'c';
: conname name | to_regclass regclass | to_regclass regclass
| early | before | NULL
SELECT indexname FROM pg_indexes WHERE tablename = 'posts';
: indexname name
| posts_pkey
