CREATE EXTENSION hstore;
= CREATE EXTENSION
SELECT t::hstore::text FROM unnest(ARRAY['', ' ', 'bb=>1, a => 2,', 'a=>null,b=>"NULL"', '"a b"=>"\"\\"', 'a=>1,a=>2', '""=>""', 'a\=b=>c=d']) t;
: t text
| ""
| ""
| "\"a\"=>\"2\", \"bb\"=>\"1\""
| "\"a\"=>NULL, \"b\"=>\"NULL\""
| "\"a b\"=>\"\\\"\\\\\""
| "\"a\"=>\"1\""
| "\"\"=>\"\""
| "\"a=b\"=>\"c=d\""
CREATE TABLE t (id int, h hstore);
= CREATE TABLE
INSERT INTO t VALUES (1, 'a=>1, b=>NULL, cc=>t, d=>007'), (2, ''), (3, NULL), (4, 'a=>1'), (5, 'a1=>""');
= INSERT 0 5
SELECT h -> 'a', h['cc'], h -> ARRAY['cc', NULL, 'x'], h ? 'b', defined(h, 'b'), h ?| '{x,a}', h ?& '{a,b}', h @> 'a=>1', h <@ 'a=>1' FROM t;
: ?column? text | h text | ?column? text[] | ?column? boolean | defined boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| 1 | t | {t,NULL,NULL} | t | f | t | t | t | f
| NULL | NULL | {NULL,NULL,NULL} | f | f | f | f | f | t
| NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| 1 | NULL | {NULL,NULL,NULL} | f | f | t | f | t | t
| NULL | NULL | {NULL,NULL,NULL} | f | f | f | f | f | f
SELECT (h || 'a=>2')::text, (h - 'a'::text)::text, (h - ARRAY['a', 'b'])::text, (h - 'a=>2,cc=>t')::text, slice(h, '{b,x}')::text FROM t;
: text text | text text | text text | text text | slice text
| "\"a\"=>\"2\", \"b\"=>NULL, \"d\"=>\"007\", \"cc\"=>\"t\"" | "\"b\"=>NULL, \"d\"=>\"007\", \"cc\"=>\"t\"" | "\"d\"=>\"007\", \"cc\"=>\"t\"" | "\"a\"=>\"1\", \"b\"=>NULL, \"d\"=>\"007\"" | "\"b\"=>NULL"
| "\"a\"=>\"2\"" | "" | "" | "" | ""
| NULL | NULL | NULL | NULL | NULL
| "\"a\"=>\"2\"" | "" | "" | "\"a\"=>\"1\"" | ""
| "\"a\"=>\"2\", \"a1\"=>\"\"" | "\"a1\"=>\"\"" | "\"a1\"=>\"\"" | "\"a1\"=>\"\"" | ""
SELECT akeys(h), avals(h), %% h, %# h FROM t;
: akeys text[] | avals text[] | ?column? text[] | ?column? text[]
| {a,b,d,cc} | {1,NULL,007,t} | {a,1,b,NULL,d,007,cc,t} | {{a,1},{b,NULL},{d,007},{cc,t}}
| {} | {} | {} | {}
| NULL | NULL | NULL | NULL
| {a} | {1} | {a,1} | {{a,1}}
| {a1} | {""} | {a1,""} | {{a1,""}}
SELECT h::json, h::jsonb, hstore_to_json_loose(h), hstore_to_jsonb_loose(h), to_json(h), jsonb_build_array(h) FROM t;
: h json | h jsonb | hstore_to_json_loose json | hstore_to_jsonb_loose jsonb | to_json json | jsonb_build_array jsonb
| {"a": "1", "b": null, "d": "007", "cc": "t"} | {"a": "1", "b": null, "d": "007", "cc": "t"} | {"a": 1, "b": null, "d": "007", "cc": true} | {"a": 1, "b": null, "d": "007", "cc": true} | {"a": "1", "b": null, "d": "007", "cc": "t"} | [{"a": "1", "b": null, "d": "007", "cc": "t"}]
| {} | {} | {} | {} | {} | [{}]
| NULL | NULL | NULL | NULL | NULL | [null]
| {"a": "1"} | {"a": "1"} | {"a": 1} | {"a": 1} | {"a": "1"} | [{"a": "1"}]
| {"a1": ""} | {"a1": ""} | {"a1": ""} | {"a1": ""} | {"a1": ""} | [{"a1": ""}]
SELECT id, key, value FROM t, each(h);
: id integer | key text | value text
| 1 | a | 1
| 1 | b | NULL
| 1 | d | 007
| 1 | cc | t
| 4 | a | 1
| 5 | a1 | ""
SELECT skeys(h), svals(h) FROM t;
: skeys text | svals text
| a | 1
| b | NULL
| d | 007
| cc | t
| a | 1
| a1 | ""
SELECT id, h = 'a=>1' FROM t ORDER BY h;
: id integer | ?column? boolean
| 2 | f
| 4 | t
| 5 | f
| 1 | f
| 3 | NULL
SELECT hstore('a', NULL)::text, hstore(NULL, 'a')::text, hstore(ARRAY['a', '1'])::text, ARRAY[['a', '1']]::hstore::text;
: hstore text | hstore text | hstore text | array text
| "\"a\"=>NULL" | NULL | "\"a\"=>\"1\"" | "\"a\"=>\"1\""
SELECT hstore(ARRAY['a', 'b'], ARRAY['1', NULL])::text, hstore(ARRAY['a'], NULL)::text, hstore(t)::text FROM t WHERE id = 4;
: hstore text | hstore text | hstore text
| "\"a\"=>\"1\", \"b\"=>NULL" | "\"a\"=>NULL" | "\"h\"=>\"\\\"a\\\"=>\\\"1\\\"\", \"id\"=>\"4\""
SELECT hstore(ARRAY['a']);
! 2202E
SELECT hstore(ARRAY[NULL, 'a']);
! 22004
SELECT array_agg(h ORDER BY id)::text FROM t;
: array_agg text
| {"\"a\"=>\"1\", \"b\"=>NULL, \"d\"=>\"007\", \"cc\"=>\"t\"","",NULL,"\"a\"=>\"1\"","\"a1\"=>\"\""}
-- Assignments to subscripts, and maps that are laid over rows.
CREATE TABLE tagged (id int, tags hstore, doc json);
= CREATE TABLE
INSERT INTO tagged (id, tags['a']) VALUES (1, 'x');
= INSERT 0 1
UPDATE tagged SET tags['a'] = NULL, tags['b'] = 2 RETURNING tags;
: tags hstore
| "\"a\"=>NULL, \"b\"=>\"2\""
= UPDATE 1
UPDATE tagged SET tags[NULL] = 'x';
! 22004
SELECT (t #= 'id=>5, tags=>NULL, other=>1').*, (t #= NULL).id FROM tagged t;
: id integer | tags hstore | doc json | id integer
| 5 | NULL | NULL | 1
SELECT * FROM populate_record(NULL::tagged, 'id=>7, doc=>[1]');
: id integer | tags hstore | doc json
| 7 | NULL | [1]
SELECT populate_record(NULL::tagged, 'id=>x');
! 22P02
SELECT populate_record(1, 'id=>1');
! 42804
