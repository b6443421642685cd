-- Nothing of it is visible before it is installed.
SELECT 'a'::ltree;
! 42704
SELECT nlevel('a');
! 42883
BEGIN;
= BEGIN
CREATE DOMAIN ltree AS text;
= CREATE DOMAIN
CREATE TABLE imitated (path ltree DEFAULT 'a b'::ltree CHECK (path <> 'c d'::ltree));
= CREATE TABLE
CREATE VIEW imitation AS SELECT path, 'e f'::ltree FROM imitated;
= CREATE VIEW
CREATE FUNCTION imitate() RETURNS text LANGUAGE sql RETURN 'g h'::ltree;
= CREATE FUNCTION
SELECT imitate();
: imitate text
| g h
INSERT INTO imitated DEFAULT VALUES;
= INSERT 0 1
SELECT path::text, ltree::text FROM imitation;
: path text | ltree text
| a b | e f
ROLLBACK;
= ROLLBACK
CREATE EXTENSION ltree;
= CREATE EXTENSION
SELECT extversion, obj_description(oid, 'pg_extension') FROM pg_extension WHERE extname = 'ltree';
: extversion text | obj_description text
| 1.3 | data type for hierarchical tree-like structures
SELECT typname, typcategory, typinput, typsend FROM pg_type WHERE typname IN ('ltree', 'lquery', 'ltxtquery') ORDER BY 1;
: typname name | typcategory "char" | typinput regproc | typsend regproc
| lquery | U | lquery_in | lquery_send
| ltree | U | ltree_in | ltree_send
| ltxtquery | U | ltxtq_in | ltxtq_send

-- Input and output.
SELECT ''::ltree, 'Top.a-b.c_1'::ltree, ltree 'a.b', '{a.b,""}'::ltree[], nlevel(repeat('x', 1000)::ltree), to_jsonb('a.b'::ltree);
: ltree ltree | ltree ltree | ltree ltree | ltree ltree[] | nlevel integer | to_jsonb jsonb
| "" | Top.a-b.c_1 | a.b | {a.b,""} | 1 | "\"a.b\""
SELECT 'a.'::ltree;
! 42601
SELECT 'a..b'::ltree;
! 42601
SELECT 'a b'::ltree;
! 42601
SELECT repeat('x', 1001)::ltree;
! 42622
SELECT (repeat('a.', 65535) || 'a')::ltree;
! 54000
SELECT q::lquery FROM unnest('{"*{0,}","*{,3}","*{2,2}","*{1,65535}","a{1}","a{0,}","!a|b@*%{1,2}","a%%.*.b-c"}'::text[]) q;
: q lquery
| *
| *{,3}
| *{2}
| *{1,}
| a{1}
| a{,}
| "!a|b%@*{1,2}"
| a%.*.b-c
SELECT ''::lquery;
! 42601
SELECT '!*'::lquery;
! 42601
SELECT 'a*b'::lquery;
! 42601
SELECT '*{}'::lquery;
! 42601
SELECT '*{2,1}'::lquery;
! 42601
SELECT '*{65536}'::lquery;
! 54000
SELECT q::ltxtquery FROM unnest('{a&b|c,(a|b)&c,a|b|c,a|(b|c),!!a,!(a&b),a*@%,((a))}'::text[]) q;
: q ltxtquery
| "a & b | c"
| "( a | b ) & c"
| "( a | b ) | c"
| "a | ( b | c )"
| !( !a )
| !( a & b )
| a%@*
| a
SELECT 'a b'::ltxtquery;
! 42601
SELECT '(a'::ltxtquery;
! 42601
SELECT 'a)'::ltxtquery;
! 42601
SELECT 'a &'::ltxtquery;
! 42601
SELECT ltree_send('a.b'), lquery_send('a.*'), ltxtq_send('a&b');
: ltree_send bytea | lquery_send bytea | ltxtq_send bytea
| \x01612e62 | \x01612e2a | \x016120262062
SELECT 'a'::lquery = 'a';
! 42883

-- Order and hashes.
SELECT p FROM unnest('{a-b,a.b,a,"",ab,a.b.c,B,a_}'::ltree[]) p ORDER BY p;
: p ltree
| ""
| B
| a
| a.b
| a.b.c
| a-b
| a_
| ab
SELECT ltree_cmp('a', 'c'), ltree_cmp('a.b', 'a.bcd'), ltree_cmp('a.b.c', 'a'), ltree_lt('a', 'b'), ltree_ne('a', 'a');
: ltree_cmp integer | ltree_cmp integer | ltree_cmp integer | ltree_lt boolean | ltree_ne boolean
| -2 | -2 | 2 | t | f
SELECT hash_ltree('a.b'), hash_ltree(''), hash_ltree_extended('a.b', 7), hash_ltree_extended('', 7);
: hash_ltree integer | hash_ltree integer | hash_ltree_extended bigint | hash_ltree_extended bigint
| -1103066928 | 1 | -8145161125695367337 | 8

-- Functions.
SELECT subltree('a.b.c', 1, 2), subltree('a.b.c', 1, 1), subltree('a.b.c', 1, 9), nlevel(''), text2ltree('a'), ltree2text('a');
: subltree ltree | subltree ltree | subltree ltree | nlevel integer | text2ltree ltree | ltree2text text
| b | "" | b.c | 0 | a | a
SELECT subpath('a.b.c', 1), subpath('a.b.c', -2, 1), subpath('a.b.c', 0, -1), subpath('a.b.c', 1, 0), subpath('a.b.c', -4);
: subpath ltree | subpath ltree | subpath ltree | subpath ltree | subpath ltree
| b.c | b | a.b | "" | c
SELECT subpath('a.b.c', 3);
! 22023
SELECT subltree('a.b.c', 2, 1);
! 22023
SELECT index('a.b.a.b', 'a.b'), index('a.b.a.b', 'a.b', 1), index('a.b.a.b', 'b', -1), index('a', 'b'), index('a', '');
: index integer | index integer | index integer | index integer | index integer
| 0 | 2 | 3 | -1 | -1
SELECT lca('a.b.c', 'a.b.d', 'a.b'), lca('a', 'b'), lca('', 'a'), lca('{a.b.c}'), lca('{}');
: lca ltree | lca ltree | lca ltree | lca ltree | lca ltree
| a | "" | NULL | a.b | NULL
SELECT lca('{a,NULL}');
! 22004
SELECT 'a'::ltree || 'b.c', 'a'::ltree || ''::text, 'a'::text || 'b'::ltree, '{a}'::ltree[] || 'b'::ltree;
: ?column? ltree | ?column? ltree | ?column? ltree | ?column? ltree[]
| a.b.c | a | a.b | {a,b}
SELECT 'a'::ltree || 'b c'::text;
! 42601

-- Operators.
SELECT 'a'::ltree @> 'a.b', 'a'::ltree @> 'ab', ''::ltree @> 'a', 'a.b'::ltree <@ 'a.b', 'a'::ltree ^@> 'a.b', 'a'::ltree ^<@ 'a.b';
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | f | t | t | t | f
SELECT q, 'Top.sci_fi.a.a.b'::ltree ~ q::lquery FROM unnest('{*,Top.*,top.*,top@.*,*.sci*.*,*.fi%.*,*.FI_SC%@*.*,"*{2}.a{2}.b","*.a{3,}.*","!b{4}.b",*.!a|b,"*{,3}.b",*.b.*}'::text[]) q;
: q text | ?column? boolean
| * | t
| Top.* | t
| top.* | f
| top@.* | t
| *.sci*.* | t
| *.fi%.* | t
| *.FI_SC%@*.* | t
| *{2}.a{2}.b | t
| *.a{3,}.* | f
| !b{4}.b | t
| "*.!a|b" | f
| *{,3}.b | f
| *.b.* | t
SELECT q, 'Top.sci_fi.a'::ltree @ q::ltxtquery FROM unnest('{a,a&!Top,b|top@,sci*&fi%,!(b|c)}'::text[]) q;
: q text | ?column? boolean
| a | t
| a&!Top | f
| "b|top@" | t
| sci*&fi% | t
| "!(b|c)" | t
SELECT 'a.b'::ltree ? '{x,a.*}', '{x}'::lquery[] ? 'a'::ltree, 'a.*' ~ 'a.b'::ltree, 'a' @ 'a.b'::ltree, 'a'::ltree ^~ 'a', 'a'::ltree ^? '{a}', 'a'::ltree ^@ 'a';
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | f | t | t | t | t | t
SELECT p @> 'a.b.c'::ltree, p <@ 'x'::ltree, 'a'::ltree @> p, 'q'::ltree <@ p, p ~ '*.y', p ? '{q,a.b}', p @ 'y & a', p @> '{x.y}'::ltree[] FROM (SELECT '{a.b,x.y}'::ltree[]) s (p);
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | t | t | f | t | t | f | t
SELECT p ?@> 'x.y.z', p ?<@ 'a', p ?~ '*.y', p ?@ 'q', p ~ ANY ('{q,a.*}') FROM (SELECT '{a.b,x.y}'::ltree[]) s (p);
: ?column? ltree | ?column? ltree | ?column? ltree | ?column? ltree | ?column? boolean
| x.y | a.b | x.y | NULL | t
SELECT '{a,NULL}'::ltree[] @> 'a'::ltree;
! 22004
SELECT '{{a}}'::ltree[] ~ 'a';
! 2202E

-- Tables and indexes.
CREATE TABLE nodes (path ltree PRIMARY KEY CHECK (path ~ '!x{,}'), also ltree[] DEFAULT '{}', depth int GENERATED ALWAYS AS (nlevel(path)) STORED);
= CREATE TABLE
INSERT INTO nodes VALUES ('', DEFAULT), ('a', '{b.c}'), ('a.b', '{c,a.d}'), ('a.b.c', NULL), ('ab', '{b}'), ('a-b.c', '{}');
= INSERT 0 6
INSERT INTO nodes VALUES ('a.x');
! 23514
INSERT INTO nodes VALUES ('a.b');
! 23505
CREATE INDEX nodes_tree ON nodes USING gist (path);
= CREATE INDEX
CREATE INDEX nodes_signed ON nodes USING gist (path gist_ltree_ops (siglen = 100));
= CREATE INDEX
CREATE INDEX nodes_also ON nodes USING gist (also gist__ltree_ops);
= CREATE INDEX
CREATE INDEX nodes_hash ON nodes USING hash (path hash_ltree_ops);
= CREATE INDEX
CREATE INDEX nodes_top ON nodes (subpath(path, 0, 1)) WHERE path ~ '*{1,}';
= CREATE INDEX
CREATE INDEX ON nodes USING gin (path);
! 42704
SELECT indexdef FROM pg_indexes WHERE tablename = 'nodes' ORDER BY indexname;
: indexdef text
| CREATE INDEX nodes_also ON public.nodes USING gist (also)
| CREATE INDEX nodes_hash ON public.nodes USING hash (path)
| CREATE UNIQUE INDEX nodes_pkey ON public.nodes USING btree (path)
| CREATE INDEX nodes_signed ON public.nodes USING gist (path gist_ltree_ops (siglen='100'))
| CREATE INDEX nodes_top ON public.nodes USING btree (subpath(path, 0, 1)) WHERE (path ~ '*{1,}'::lquery)
| CREATE INDEX nodes_tree ON public.nodes USING gist (path)
SELECT path, depth FROM nodes WHERE path <@ 'a' ORDER BY path;
: path ltree | depth integer
| a | 1
| a.b | 2
| a.b.c | 3
SELECT path FROM nodes WHERE path @> 'a.b.z' ORDER BY path;
: path ltree
| ""
| a
| a.b
SELECT path FROM nodes WHERE path ~ '*.c' OR also <@ 'b'::ltree ORDER BY path;
: path ltree
| a
| a.b.c
| a-b.c
| ab
@ ["a.*{1}", "{a,ab}"]
SELECT path FROM nodes WHERE path ~ $1 AND path <@ ANY ($2);
: path ltree
| a.b
SELECT path FROM nodes, CAST('b & !c' AS ltxtquery) words WHERE path @ words;
: path ltree
| a.b
SELECT up.path, count(*) FROM nodes up JOIN nodes down ON up.path @> down.path GROUP BY up.path ORDER BY 1;
: path ltree | count bigint
| "" | 6
| a | 3
| a.b | 2
| a.b.c | 1
| a-b.c | 1
| ab | 1
UPDATE nodes SET path = 'z' || subpath(path, 1) WHERE path ~ 'a.*{1,}' RETURNING path;
: path ltree
| z.b
| z.b.c
= UPDATE 2
INSERT INTO nodes VALUES ('n', '{NULL}');
! 22004

-- Its schema, and what depends on it.
CREATE VIEW tops AS SELECT path ?@> 'a' AS top FROM (SELECT also AS path FROM nodes WHERE path @ 'a' AND path ^<@ 'a') s;
= CREATE VIEW
CREATE FUNCTION depth_of(text) RETURNS int LANGUAGE sql RETURN nlevel($1::ltree);
= CREATE FUNCTION
CREATE SCHEMA ext;
= CREATE SCHEMA
ALTER EXTENSION ltree SET SCHEMA ext;
= ALTER EXTENSION
SELECT nlevel('a');
! 42883
SELECT ext.nlevel('a'), depth_of('a.b'), 'a'::ext.ltree OPERATOR(ext.?) '{a}', ('{a}'::ext.ltree[] OPERATOR(ext.?<@) 'a')::text, count(*) FROM tops;
: nlevel integer | depth_of integer | ?column? boolean | text text | count bigint
| 1 | 2 | t | a | 1
SELECT pg_get_viewdef('tops') LIKE '%OPERATOR(ext.?@>) ''a''::ext.ltree%OPERATOR(ext.@) ''a''::ext.ltxtquery%';
: ?column? boolean
| t
DROP EXTENSION ltree;
! 2BP01
DROP EXTENSION ltree CASCADE;
= DROP EXTENSION
SELECT count(*), to_regclass('tops') FROM pg_attribute WHERE attrelid = 'nodes'::regclass AND attnum > 0 AND NOT attisdropped;
: count bigint | to_regclass regclass
| 0 | NULL
