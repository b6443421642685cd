-- The types that parameters get. The last statement lists them for those statements that could be prepared.
CREATE TYPE mood AS ENUM ('a','b');
= CREATE TYPE
CREATE DOMAIN pos AS int CHECK (value>0);
= CREATE DOMAIN
CREATE DOMAIN email AS text;
= CREATE DOMAIN
CREATE TYPE pair AS (x int, y text);
= CREATE TYPE
CREATE TABLE t(id int PRIMARY KEY, b bigint, s smallint, n numeric(9,2), f float8, r float4, tx text, v varchar(9), c char(3), nm name, ok bool, d date, ts timestamp, tz timestamptz, tm TIME, iv interval, u uuid, j jsonb, js json, a int[], va varchar[], BY bytea, m mood, p pos, e email, pr pair, ip inet, ci cidr, o oid, rg int4range, tv tsvector, bt bit(3), mo money);
= CREATE TABLE
CREATE TABLE k(id int PRIMARY KEY, v varchar(9), b bigint, tx text);
= CREATE TABLE
CREATE FUNCTION f1(int) RETURNS int LANGUAGE sql AS 'select 1';
= CREATE FUNCTION
CREATE FUNCTION f1(text) RETURNS text LANGUAGE sql AS 'select 1::text';
= CREATE FUNCTION
CREATE FUNCTION f2(bigint, pos) RETURNS int LANGUAGE sql AS 'select 1';
= CREATE FUNCTION
CREATE FUNCTION f3(anyelement, anyelement) RETURNS int LANGUAGE sql AS 'select 1';
= CREATE FUNCTION
CREATE PROCEDURE pp(a int, OUT b text) LANGUAGE sql AS 'select 1::text';
= CREATE PROCEDURE

PREPARE p001 AS SELECT CASE WHEN $1 = '' THEN 0 ELSE $1::int END;
= PREPARE
PREPARE p002 AS SELECT CASE WHEN $1::int = 0 THEN '' ELSE $1::text END;
= PREPARE
PREPARE p003 AS SELECT CASE WHEN ok THEN $1 ELSE $1::int END FROM t;
= PREPARE
PREPARE p004 AS SELECT CASE WHEN ok THEN $1::int ELSE $1 END FROM t;
= PREPARE
PREPARE p005 AS SELECT CASE WHEN $1 THEN $2 ELSE $3 END;
= PREPARE
PREPARE p006 AS SELECT CASE $1 WHEN 1 THEN 2 END;
! 42883
PREPARE p007 AS SELECT CASE $1 WHEN 'a' THEN $2 WHEN $3 THEN 5 END;
= PREPARE
PREPARE p008 AS SELECT CASE WHEN $1 IS NULL THEN 0 ELSE $1::int END;
! 42P08
PREPARE p009 AS SELECT CASE WHEN $1::int IS NULL THEN 0 ELSE $1 END;
= PREPARE
PREPARE p010 AS SELECT COALESCE($1, $2);
= PREPARE
PREPARE p011 AS SELECT COALESCE($1, $2, 1.5);
= PREPARE
PREPARE p012 AS SELECT COALESCE($1, $1::int);
= PREPARE
PREPARE p013 AS SELECT COALESCE($1, $1::int, 1.5);
! 42P08
PREPARE p014 AS SELECT $1;
= PREPARE
PREPARE p015 AS SELECT $2;
! 42P18
PREPARE p016 AS SELECT $1, $3::int;
! 42P18
PREPARE p017 AS SELECT $1 + $2;
! 42725
PREPARE p018 AS SELECT $1 = $2;
= PREPARE
PREPARE p019 AS SELECT $1 || $2;
= PREPARE
PREPARE p020 AS SELECT - $1;
! 42725
PREPARE p021 AS SELECT NOT $1;
= PREPARE
PREPARE p022 AS SELECT $1 AND $2;
= PREPARE
PREPARE p023 AS SELECT $1 IS TRUE;
= PREPARE
PREPARE p024 AS SELECT $1 IS NULL;
! 42P18
PREPARE p025 AS SELECT $1 IS NOT DISTINCT FROM NULL;
! 42P18
PREPARE p026 AS SELECT $1 IS DISTINCT FROM $2;
= PREPARE
PREPARE p027 AS SELECT $1::int IS NULL OR id = $1 FROM t;
= PREPARE
PREPARE p028 AS SELECT * FROM k WHERE $1 IS NULL OR id = $1;
! 42P08
PREPARE p029 AS SELECT * FROM k WHERE id = $1 OR $1 IS NULL;
= PREPARE
PREPARE p030 AS SELECT * FROM k WHERE $1 = '' OR id = $1::int;
= PREPARE
PREPARE p031 AS SELECT * FROM k WHERE ($1::text IS NULL OR v = $1) AND ($2::int IS NULL OR id > $2);
= PREPARE
PREPARE p032 AS SELECT $1 FROM k WHERE id = $1;
! 42P08
PREPARE p033 AS SELECT $1 FROM k WHERE tx = $1;
= PREPARE
PREPARE p034 AS SELECT $1::bigint FROM k WHERE id = $1;
= PREPARE
PREPARE p035 AS SELECT id + $1 FROM k WHERE b = $1;
= PREPARE
PREPARE p036 AS SELECT id FROM k WHERE b = $1 ORDER BY id + $1;
= PREPARE
PREPARE p037 AS SELECT count(*) FROM k GROUP BY id + $1 HAVING sum(b) > $1;
= PREPARE
PREPARE p038 AS SELECT count(*) FROM k GROUP BY id + $1 ORDER BY max(b) + $1;
= PREPARE
PREPARE p039 AS SELECT $1 FROM k GROUP BY 1;
= PREPARE
PREPARE p040 AS SELECT $1 FROM k ORDER BY 1;
= PREPARE
PREPARE p041 AS SELECT DISTINCT $1 FROM k;
= PREPARE
PREPARE p042 AS SELECT DISTINCT ON ($1) id FROM k;
= PREPARE
PREPARE p043 AS SELECT id FROM k ORDER BY $1;
= PREPARE
PREPARE p044 AS SELECT id FROM k GROUP BY id, $1;
= PREPARE
PREPARE p045 AS SELECT id FROM k LIMIT $1;
= PREPARE
PREPARE p046 AS SELECT id FROM k LIMIT $1 OFFSET $2;
= PREPARE
PREPARE p047 AS SELECT id FROM k OFFSET $1 FETCH FIRST $2 ROWS ONLY;
= PREPARE
PREPARE p048 AS SELECT id FROM k WHERE id > $1 LIMIT $1;
= PREPARE
PREPARE p049 AS SELECT id FROM k LIMIT $1 + 1 OFFSET $1;
= PREPARE
PREPARE p050 AS SELECT k.id FROM k JOIN t ON k.b = $1 WHERE t.id = $1;
= PREPARE
PREPARE p051 AS SELECT t.id + $1 FROM k JOIN t ON k.b = $1;
= PREPARE
PREPARE p052 AS WITH w AS (SELECT $1::bigint x) SELECT id FROM k, w WHERE id = $1;
= PREPARE
PREPARE p053 AS WITH w AS (SELECT $1 x) SELECT x FROM w;
= PREPARE
PREPARE p054 AS WITH RECURSIVE w(n) AS (SELECT $1::int UNION ALL SELECT n + $2 FROM w WHERE n < $3) SELECT * FROM w;
= PREPARE
PREPARE p055 AS SELECT * FROM (SELECT $1) s;
= PREPARE
PREPARE p056 AS SELECT (SELECT $1);
= PREPARE
PREPARE p057 AS SELECT EXISTS (SELECT $1);
= PREPARE
PREPARE p058 AS SELECT ARRAY(SELECT $1);
= PREPARE
PREPARE p059 AS SELECT $1 IN (SELECT $1::int);
= PREPARE
PREPARE p060 AS SELECT $1 = ANY(SELECT id FROM k);
= PREPARE
PREPARE p061 AS SELECT ($1, $2) IN (SELECT id, v FROM k);
= PREPARE
PREPARE p062 AS SELECT id FROM k WHERE (id, v) IN (($1, $2), ($3, $4));
= PREPARE
PREPARE p063 AS SELECT id FROM k WHERE (id, v) = ($1, $2);
= PREPARE
PREPARE p064 AS SELECT id FROM k WHERE (id, b) > ($1, $1);
! 42P08
PREPARE p065 AS SELECT ($1, $2) = ($3, $4);
= PREPARE
PREPARE p066 AS SELECT ROW($1);
! 42P18
PREPARE p067 AS SELECT ROW($1, $2)::pair;
= PREPARE
PREPARE p068 AS SELECT $1 IN (1, 2);
= PREPARE
PREPARE p069 AS SELECT $1 IN (1, 2.5);
= PREPARE
PREPARE p070 AS SELECT $1 IN ($2, $3);
= PREPARE
PREPARE p071 AS SELECT $1 IN (id, b) FROM k;
! 42P08
PREPARE p072 AS SELECT id IN ($1, $2, b) FROM k;
= PREPARE
PREPARE p073 AS SELECT id NOT IN ($1, 5000000000) FROM k;
= PREPARE
PREPARE p074 AS SELECT $1 = ANY($2);
= PREPARE
PREPARE p075 AS SELECT $1 LIKE ANY($2);
= PREPARE
PREPARE p076 AS SELECT tx LIKE ANY($1) FROM k;
= PREPARE
PREPARE p077 AS SELECT id <> ALL($1) FROM k;
= PREPARE
PREPARE p078 AS SELECT id = ANY($1) AND b = ANY($1) FROM k;
= PREPARE
PREPARE p079 AS SELECT b BETWEEN $1 AND $1 + 1 FROM k;
= PREPARE
PREPARE p080 AS SELECT $1 BETWEEN id AND b FROM k;
= PREPARE
PREPARE p081 AS SELECT $1 BETWEEN $2 AND $3;
= PREPARE
PREPARE p082 AS SELECT $1 NOT BETWEEN SYMMETRIC id AND b FROM k;
= PREPARE
PREPARE p083 AS SELECT $1 BETWEEN 1 AND 2.5;
= PREPARE
PREPARE p084 AS SELECT ARRAY[$1];
= PREPARE
PREPARE p085 AS SELECT ARRAY[$1, 1];
= PREPARE
PREPARE p086 AS SELECT ARRAY[$1, $2]::bigint[];
= PREPARE
PREPARE p087 AS SELECT ARRAY[[$1], [1]];
! 42846
PREPARE p088 AS SELECT a[$1], a[$2:$3] FROM t;
= PREPARE
PREPARE p089 AS SELECT j[$1] FROM t;
= PREPARE
PREPARE p090 AS SELECT j -> $1, j ->> $2, j #> $3, j ? $4, j ?| $5 FROM t;
= PREPARE
PREPARE p091 AS SELECT j @? $1, j - $2 FROM t;
= PREPARE
PREPARE p092 AS SELECT tv @@ $1, tv @@ to_tsquery($2) FROM t;
= PREPARE
PREPARE p093 AS SELECT $1::varchar(3), $2::numeric(5, 2), $3::char, $4::timestamp(0);
= PREPARE
PREPARE p094 AS SELECT $1::pos, $2::email, $3::mood, $4::pair, $5::pos[];
= PREPARE
PREPARE p095 AS SELECT $1::regclass, $2::regtype, $3::regclass[];
= PREPARE
PREPARE p096 AS SELECT count(*) FROM pg_class WHERE oid = $1::regclass OR reltoastrelid = $1;
= PREPARE
PREPARE p097 AS SELECT nextval($1), pg_relation_size($2);
= PREPARE
PREPARE p098 AS SELECT $1::text::int;
= PREPARE
PREPARE p099 AS SELECT $1::int::text;
= PREPARE
PREPARE p100 AS SELECT CAST($1 AS date) + $2::int;
= PREPARE
PREPARE p101 AS SELECT $1 COLLATE "C";
= PREPARE
PREPARE p102 AS SELECT $1 COLLATE "C" < tx FROM k;
= PREPARE
PREPARE p103 AS SELECT tz AT TIME ZONE $1 FROM t;
= PREPARE
PREPARE p104 AS SELECT $1 AT TIME ZONE 'UTC';
= PREPARE
PREPARE p105 AS SELECT now() - $1;
= PREPARE
PREPARE p106 AS SELECT now() + $1;
= PREPARE
PREPARE p107 AS SELECT now() - $1 * interval '1 day';
= PREPARE
PREPARE p108 AS SELECT date_trunc($1, tz), extract(year FROM tz) = $2 FROM t;
= PREPARE
PREPARE p109 AS SELECT extract(year FROM $1);
! 42725
PREPARE p110 AS SELECT substring(tx FROM $1 FOR $2) FROM k;
= PREPARE
PREPARE p111 AS SELECT substring(tx FOR $1) FROM k;
= PREPARE
PREPARE p112 AS SELECT substring(tx FROM $1) FROM k;
= PREPARE
PREPARE p113 AS SELECT position($1 IN tx), trim($2 FROM tx), overlay(tx PLACING $3 FROM $4) FROM k;
= PREPARE
PREPARE p114 AS SELECT tx LIKE $1 ESCAPE $2, tx SIMILAR TO $3, tx ~ $4 FROM k;
= PREPARE
PREPARE p115 AS SELECT ($1, $2) OVERLAPS (d, d) FROM t;
= PREPARE
PREPARE p116 AS SELECT round(n, $1), round($2), round($3, 2) FROM t;
= PREPARE
PREPARE p117 AS SELECT f1($1);
= PREPARE
PREPARE p118 AS SELECT f1($1::int), f1($1);
= PREPARE
PREPARE p119 AS SELECT f2($1, $2);
= PREPARE
PREPARE p120 AS SELECT f2($1, $1);
! 42P08
PREPARE p121 AS SELECT f3($1, 1);
= PREPARE
PREPARE p122 AS SELECT f3($1, $2);
! 42804
PREPARE p123 AS SELECT make_interval(days => $1, secs => $2);
= PREPARE
PREPARE p124 AS SELECT concat($1::int, $1);
= PREPARE
PREPARE p125 AS SELECT format($1, $2);
! 42P18
PREPARE p126 AS SELECT format('%s', $1::text);
= PREPARE
PREPARE p127 AS SELECT jsonb_build_object('a', $1);
! 42P18
PREPARE p128 AS SELECT jsonb_build_object($1, 1);
! 42P18
PREPARE p129 AS SELECT to_jsonb($1);
! 42804
PREPARE p130 AS SELECT pg_typeof($1);
! 42P18
PREPARE p131 AS SELECT count($1);
! 42P18
PREPARE p132 AS SELECT max($1);
= PREPARE
PREPARE p133 AS SELECT sum($1);
! 42725
PREPARE p134 AS SELECT string_agg(tx, $1) FROM k;
= PREPARE
PREPARE p135 AS SELECT count(*) FILTER (WHERE id > $1) FROM k;
= PREPARE
PREPARE p136 AS SELECT percentile_cont($1) WITHIN GROUP (ORDER BY id) FROM k;
= PREPARE
PREPARE p137 AS SELECT rank($1) WITHIN GROUP (ORDER BY id) FROM k;
= PREPARE
PREPARE p138 AS SELECT sum(id) OVER (ORDER BY id ROWS BETWEEN $1 PRECEDING AND $2 FOLLOWING) FROM k;
= PREPARE
PREPARE p139 AS SELECT sum(id) OVER (ORDER BY d RANGE $1 PRECEDING) FROM t;
= PREPARE
PREPARE p140 AS SELECT ntile($1) OVER (), nth_value(id, $2) OVER () FROM k;
= PREPARE
PREPARE p141 AS SELECT sum(id) OVER (PARTITION BY $1) FROM k;
= PREPARE
PREPARE p142 AS SELECT * FROM generate_series($1, $2);
! 42725
PREPARE p143 AS SELECT * FROM generate_series($1, 10);
= PREPARE
PREPARE p144 AS SELECT * FROM generate_series(now(), $1, $2);
= PREPARE
PREPARE p145 AS SELECT * FROM unnest($1);
! 42725
PREPARE p146 AS SELECT * FROM unnest($1::int[], $2::text[]);
= PREPARE
PREPARE p147 AS SELECT * FROM jsonb_to_recordset($1) AS x(a int);
= PREPARE
PREPARE p148 AS SELECT array_append(a, $1), array_cat(a, $2), array_position($3, id) FROM t;
= PREPARE
PREPARE p149 AS VALUES ($1);
= PREPARE
PREPARE p150 AS VALUES ($1, $2), (1, 2.5);
= PREPARE
PREPARE p151 AS VALUES ($1), ($1::int);
= PREPARE
PREPARE p152 AS VALUES ($1, $2), ($2, 1);
! 42P08
PREPARE p153 AS SELECT $1 UNION SELECT $2;
= PREPARE
PREPARE p154 AS SELECT $1 UNION SELECT 1;
= PREPARE
PREPARE p155 AS SELECT 1 UNION ALL SELECT $1 UNION ALL SELECT 2.5;
= PREPARE
PREPARE p156 AS SELECT $1 UNION ALL SELECT $2 UNION ALL SELECT 1;
! 42804
PREPARE p157 AS SELECT $1, $1 UNION SELECT 1, 'a'::text;
! 42P08
PREPARE p158 AS SELECT $1 INTERSECT SELECT id FROM k ORDER BY 1 LIMIT $2;
= PREPARE
PREPARE p159 AS (SELECT $1 LIMIT 1) UNION SELECT 1;
= PREPARE
PREPARE p160 AS SELECT DISTINCT $1 UNION SELECT 1;
! 42804
PREPARE p161 AS INSERT INTO k VALUES ($1, $2, $3, $4);
= PREPARE
PREPARE p162 AS INSERT INTO k VALUES ($1, $2), ($3, $4);
= PREPARE
PREPARE p163 AS INSERT INTO k (id, b) VALUES ($1, $1);
! 42P08
PREPARE p164 AS INSERT INTO k (id, b) VALUES ($1::int, $1);
= PREPARE
PREPARE p165 AS INSERT INTO k (v, tx) VALUES ($1, $1);
! 42P08
PREPARE p166 AS INSERT INTO k (v, tx) VALUES ($1, lower($1));
! 42P08
PREPARE p167 AS INSERT INTO k (tx, v) VALUES ($1, lower($1));
= PREPARE
PREPARE p168 AS INSERT INTO k (id, b) VALUES ($1, $2), ($2, $1);
= PREPARE
PREPARE p169 AS INSERT INTO k (b, id) VALUES ($1, $1 + 1);
! 42P08
PREPARE p170 AS INSERT INTO k (id, v) SELECT $1, $2;
= PREPARE
PREPARE p171 AS INSERT INTO k (v) SELECT $1 WHERE NOT EXISTS (SELECT FROM k WHERE v = $1);
! 42P08
PREPARE p172 AS INSERT INTO k (tx) SELECT $1 WHERE NOT EXISTS (SELECT FROM k WHERE tx = $1);
= PREPARE
PREPARE p173 AS INSERT INTO k (b) SELECT $1 FROM k WHERE id = $1;
! 42P08
PREPARE p174 AS INSERT INTO k (id) SELECT * FROM (SELECT $1) s;
! 42804
PREPARE p175 AS INSERT INTO k (id) SELECT $1 UNION SELECT $2;
! 42804
PREPARE p176 AS INSERT INTO k (id) (VALUES ($1));
= PREPARE
PREPARE p177 AS INSERT INTO k (id) WITH w AS (SELECT 1) VALUES ($1);
! 42804
PREPARE p178 AS INSERT INTO t (a[1], pr.x) VALUES ($1, $2);
= PREPARE
PREPARE p179 AS INSERT INTO k (id, v) VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET v = $2, b = $1 WHERE k.b < $3;
= PREPARE
PREPARE p180 AS INSERT INTO k (id) VALUES ($1) RETURNING $1, $2, id + $3;
= PREPARE
PREPARE p181 AS UPDATE k SET id = $1, b = $1;
! 42P08
PREPARE p182 AS UPDATE k SET b = $1 WHERE id = $1;
= PREPARE
PREPARE p183 AS UPDATE k SET v = $1 WHERE v <> $1;
= PREPARE
PREPARE p184 AS UPDATE k SET v = $1, tx = $1;
! 42P08
PREPARE p185 AS UPDATE k SET v = COALESCE($1, v), b = b + $2 WHERE id = $3;
= PREPARE
PREPARE p186 AS UPDATE k SET (id, v) = ($1, $2);
= PREPARE
PREPARE p187 AS UPDATE k SET (id, v) = (SELECT $1::int, $2);
= PREPARE
PREPARE p188 AS UPDATE k SET id = $1 RETURNING $1::bigint;
= PREPARE
PREPARE p189 AS UPDATE k SET tx = CASE WHEN $1 THEN $2 ELSE tx END;
= PREPARE
PREPARE p190 AS UPDATE t SET a[$1] = $2, pr.y = $3, j[$4] = $5;
= PREPARE
PREPARE p191 AS UPDATE k SET b = $1 FROM t WHERE t.s = $1;
= PREPARE
PREPARE p192 AS DELETE FROM k WHERE id = $1 RETURNING $1;
= PREPARE
PREPARE p193 AS DELETE FROM k USING t WHERE k.id = $1 AND t.b = $1;
= PREPARE
PREPARE p194 AS MERGE INTO k USING (SELECT $1::int id) s ON k.id = s.id WHEN MATCHED AND k.b > $2 THEN UPDATE SET v = $3 WHEN NOT MATCHED THEN INSERT VALUES ($1, $3, $2);
= PREPARE
PREPARE p195 AS MERGE INTO k USING (VALUES ($1, $2)) s (a, b) ON k.tx = s.a WHEN MATCHED THEN DELETE;
= PREPARE
PREPARE p196 AS SELECT v IN ($1, v), o::regclass = ANY($2), m = $3, c = $4, nm = $5, r < $6, s = $7 FROM t;
= PREPARE
PREPARE p197 AS INSERT INTO t (p, e, m, pr) SELECT $1, $2, $3, $4;
= PREPARE
PREPARE p198 AS UPDATE t SET p = $1, e = $2 WHERE p = $3;
= PREPARE
PREPARE p199 AS SELECT $1 IS NULL FROM t WHERE $1::int IS NOT NULL;
! 42P08
PREPARE guessed AS SELECT concat($1) FROM k WHERE id = $1;
! 42P08
SELECT name, parameter_types FROM pg_prepared_statements ORDER BY name;
: name text | parameter_types regtype[]
| p001 | {text}
| p002 | {integer}
| p003 | {integer}
| p004 | {integer}
| p005 | {boolean,text,text}
| p007 | {text,integer,text}
| p009 | {integer}
| p010 | {text,text}
| p011 | {numeric,numeric}
| p012 | {integer}
| p014 | {text}
| p018 | {text,text}
| p019 | {text,text}
| p021 | {boolean}
| p022 | {boolean,boolean}
| p023 | {boolean}
| p026 | {text,text}
| p027 | {integer}
| p029 | {integer}
| p030 | {text}
| p031 | {text,integer}
| p033 | {text}
| p034 | {bigint}
| p035 | {integer}
| p036 | {bigint}
| p037 | {numeric}
| p038 | {bigint}
| p039 | {text}
| p040 | {text}
| p041 | {text}
| p042 | {text}
| p043 | {text}
| p044 | {text}
| p045 | {bigint}
| p046 | {bigint,bigint}
| p047 | {bigint,bigint}
| p048 | {integer}
| p049 | {bigint}
| p050 | {bigint}
| p051 | {bigint}
| p052 | {bigint}
| p053 | {text}
| p054 | {integer,integer,integer}
| p055 | {text}
| p056 | {text}
| p057 | {text}
| p058 | {text}
| p059 | {integer}
| p060 | {integer}
| p061 | {integer,text}
| p062 | {integer,text,integer,text}
| p063 | {integer,text}
| p065 | {text,text,text,text}
| p067 | {integer,text}
| p068 | {integer}
| p069 | {numeric}
| p070 | {text,text,text}
| p072 | {integer,integer}
| p073 | {bigint}
| p074 | {text,text[]}
| p075 | {text,text[]}
| p076 | {text[]}
| p077 | {integer[]}
| p078 | {integer[]}
| p079 | {bigint}
| p080 | {integer}
| p081 | {text,text,text}
| p082 | {integer}
| p083 | {integer}
| p084 | {text}
| p085 | {integer}
| p086 | {bigint,bigint}
| p088 | {integer,integer,integer}
| p089 | {text}
| p090 | {text,text,text[],text,text[]}
| p091 | {jsonpath,text}
| p092 | {tsquery,text}
| p093 | {"character varying",numeric,character,"timestamp without time zone"}
| p094 | {pos,email,mood,pair,pos[]}
| p095 | {regclass,regtype,regclass[]}
| p096 | {regclass}
| p097 | {regclass,regclass}
| p098 | {text}
| p099 | {integer}
| p100 | {date,integer}
| p101 | {text}
| p102 | {text}
| p103 | {text}
| p104 | {"timestamp with time zone"}
| p105 | {"timestamp with time zone"}
| p106 | {interval}
| p107 | {"double precision"}
| p108 | {text,numeric}
| p110 | {text,text}
| p111 | {integer}
| p112 | {text}
| p113 | {text,text,text,integer}
| p114 | {text,text,text,text}
| p115 | {"timestamp with time zone","timestamp with time zone"}
| p116 | {integer,"double precision",numeric}
| p117 | {text}
| p118 | {integer}
| p119 | {bigint,pos}
| p121 | {integer}
| p123 | {integer,"double precision"}
| p124 | {integer}
| p126 | {text}
| p132 | {text}
| p134 | {text}
| p135 | {integer}
| p136 | {"double precision"}
| p137 | {integer}
| p138 | {bigint,bigint}
| p139 | {interval}
| p140 | {integer,integer}
| p141 | {text}
| p143 | {integer}
| p144 | {"timestamp with time zone",interval}
| p146 | {integer[],text[]}
| p147 | {jsonb}
| p148 | {integer,integer[],integer[]}
| p149 | {text}
| p150 | {integer,numeric}
| p151 | {integer}
| p153 | {text,text}
| p154 | {integer}
| p155 | {integer}
| p158 | {integer,bigint}
| p159 | {integer}
| p161 | {integer,"character varying",bigint,text}
| p162 | {integer,"character varying",integer,"character varying"}
| p164 | {integer}
| p167 | {text}
| p168 | {integer,bigint}
| p170 | {integer,"character varying"}
| p172 | {text}
| p176 | {integer}
| p178 | {integer,integer}
| p179 | {integer,"character varying",bigint}
| p180 | {integer,text,integer}
| p182 | {integer}
| p183 | {text}
| p185 | {"character varying",bigint,integer}
| p186 | {integer,"character varying"}
| p187 | {integer,text}
| p188 | {bigint}
| p189 | {boolean,text}
| p190 | {integer,integer,text,text,jsonb}
| p191 | {smallint}
| p192 | {integer}
| p193 | {integer}
| p194 | {integer,bigint,"character varying"}
| p195 | {text,text}
| p196 | {text,oid[],mood,character,name,real,smallint}
| p197 | {pos,email,mood,pair}
| p198 | {pos,email,integer}

-- A later use converts from the type of the first.
EXECUTE p001 ('');
: case integer
| 0
EXECUTE p001 ('42');
: case integer
| 42
PREPARE named AS SELECT $1::regclass, relname FROM pg_class WHERE oid = $1;
= PREPARE
EXECUTE named ('k');
: regclass regclass | relname name
| k | k
EXECUTE named ('k'::regclass::oid);
: regclass regclass | relname name
| k | k
PREPARE checked AS SELECT $1::pos;
= PREPARE
EXECUTE checked (0);
! 23514
