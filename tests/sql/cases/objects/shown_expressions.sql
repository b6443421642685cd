-- Expressions are shown as PostgreSQL shows them.
CREATE TYPE mood AS ENUM ('sad', 'ok');
= CREATE TYPE
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
= CREATE DOMAIN
CREATE TYPE pair AS (x int, y text);
= CREATE TYPE
CREATE TABLE t (id int PRIMARY KEY, s smallint, b bigint, n numeric(10,2), r real, d float8, w text, v varchar(20), c char(3), f bool, day date, ts timestamp, at timestamptz, span interval, u uuid, j jsonb, js json, tags text[], nums int[], m mood, p positive, pr pair, bin bytea, ip inet, "Mixed Name" int, "order" int);
= CREATE TABLE
CREATE FUNCTION tax(amount numeric, rate numeric DEFAULT 0.2) RETURNS numeric IMMUTABLE LANGUAGE sql AS 'SELECT amount * rate';
= CREATE FUNCTION
CREATE FUNCTION total(VARIADIC parts bigint[]) RETURNS bigint IMMUTABLE LANGUAGE sql AS 'SELECT parts[1]';
= CREATE FUNCTION
INSERT INTO t VALUES (1, 2, 3, 4.5, 1.5, 2.5, 'abc', 'a', 'x', true, '2024-01-02', '2024-01-02 03:04', '2024-01-02 03:04+00', '1 day', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '{"a": {"b": 1}, "k": "2"}', '{"a": 1}', '{a,b}', '{1,2}', 'ok', 7, (1, 'y'), 'ab', '10.0.0.1', 8, 9), (2, -1, 30, 0, 0, 0, 'b%', 'b', 'yz', false, '2020-05-06', '2020-05-06', '2020-05-06', '2 hours', NULL, '{}', '{}', '{}', '{}', 'sad', 1, NULL, '', NULL, 1, 1);
= INSERT 0 2
INSERT INTO t (id) VALUES (3);
= INSERT 0 1
-- Checks.
ALTER TABLE t ADD CONSTRAINT c01 CHECK (id > 0) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c02 CHECK (id >= -1 AND s < 5 AND b <> 10) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c03 CHECK (id != 3000000000) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c04 CHECK (n > 0) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c05 CHECK (n >= 0.01 AND n <= -1.5 OR n = 1e3) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c06 CHECK (r > 0 AND d < 1.5 AND r <> d) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c07 CHECK (n > id AND d > n AND r > n) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c08 CHECK (id + s * 2 > b - 1) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c09 CHECK ((id + s) * 2 > (b - (id - 1)) / 3) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c10 CHECK (id - s - 1 = id % 2 + b % 3 + s % 2) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c11 CHECK (-id < +s) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c12 CHECK (n * 2 + 1.5 > d / 2 + r * 2) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c13 CHECK (id ^ 2 > 1) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c14 CHECK ((id & 1) = 0 AND (b | 4) > (id << 2)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c15 CHECK (w <> '' AND v <> '' AND c <> '') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c16 CHECK (w = v AND v = c AND c = w) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c17 CHECK ('a' = v) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c18 CHECK (length(w) > 0 AND char_length(v) <= 10 AND length(c) = 3) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c19 CHECK (lower(v) = v AND upper(w) = w) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c20 CHECK (trim(v) <> '' AND trim(leading 'x' from w) <> btrim(v, ' ')) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c21 CHECK (w || v || 'x' || id <> '') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c22 CHECK (v || v = c || 'x') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c23 CHECK (w LIKE 'a%' AND v NOT LIKE '%b' AND v ILIKE 'c' AND w NOT ILIKE v AND c LIKE 'x%') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c24 CHECK (w LIKE 'a!%' ESCAPE '!') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c25 CHECK (v ~ '^[a-z]+\d$' AND w !~* 'x') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c26 CHECK (v SIMILAR TO '(a|b)%' AND w NOT SIMILAR TO 'c') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c27 CHECK (id IN (1, 2, 3)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c28 CHECK (id IN (1)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c29 CHECK (b IN (1, 2) AND s NOT IN (3, 4) AND n IN (1, 2.5)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c30 CHECK (v IN ('a', 'b')) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c31 CHECK (v NOT IN ('a', 'b') OR v IS NULL) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c32 CHECK (c IN ('a', 'b') AND w IN ('a', NULL)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c33 CHECK (m IN ('sad', 'ok') AND m <> 'sad') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c34 CHECK (id IN (s, 1, 2, b)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c35 CHECK (id NOT IN (s, b, 1)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c36 CHECK (lower(v) IN ('a', 'b')) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c37 CHECK (v::text = ANY (ARRAY['a'::varchar, 'b'::varchar]::text[])) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c38 CHECK (((v)::text = ANY ((ARRAY['a'::character varying, 'b'::character varying])::text[]))) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c39 CHECK (v = ANY (ARRAY['a', 'b']) AND id <> ALL ('{1,2}') AND 'a' = ANY (tags)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c40 CHECK (v = ANY ('{a,b}')) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c41 CHECK (w LIKE ANY (ARRAY['a%', 'b%'])) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c42 CHECK (id BETWEEN 1 AND 10) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c43 CHECK (n NOT BETWEEN 0 AND 100 AND id BETWEEN s AND b) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c44 CHECK (id BETWEEN SYMMETRIC 10 AND 1) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c45 CHECK (day BETWEEN '2020-1-1' AND '2030-12-31') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c46 CHECK (f) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c47 CHECK (NOT f) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c48 CHECK (f = true OR f IS FALSE OR f IS NOT TRUE OR f IS UNKNOWN) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c49 CHECK ((w IS NULL) = (v IS NULL)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c50 CHECK ((w IS NULL) <> (id > 0)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c51 CHECK (NOT (id > 0 AND s > 0) OR NOT (NOT f)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c52 CHECK (id > 0 AND (s > 0 AND b > 0)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c53 CHECK ((id > 0 OR s > 0) AND (b > 0 OR n > 0) OR f) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c54 CHECK (id + 1 IS NOT NULL) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c55 CHECK (v IS DISTINCT FROM 'a' AND id IS NOT DISTINCT FROM b AND w IS DISTINCT FROM NULL) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c56 CHECK ((id, s) = (1, 2) OR (id, v) <> (1, 'a') OR (id, n) < (1, 2)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c57 CHECK ((id, v) IN ((1, 'a'), (2, 'b'), (3, 'c'))) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c58 CHECK (CASE WHEN f THEN id > 0 ELSE true END) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c59 CHECK (CASE v WHEN 'a' THEN 1 WHEN 'b' THEN 2.5 END > 0) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c60 CHECK (CASE WHEN f THEN CASE id WHEN 1 THEN 'a' ELSE v END ELSE 'c' END <> '') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c61 CHECK (coalesce(v, '') <> '' AND coalesce(n, 0) >= 0 AND coalesce(w, v, 'x') <> '') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c62 CHECK (nullif(v, '') IS NOT NULL AND nullif(b, 0) > 0 AND nullif(n, 0) > 0) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c63 CHECK (greatest(id, b, 1) > least(n, 1)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c64 CHECK (num_nonnulls(w, v, id) = 1) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c65 CHECK ((w IS NOT NULL)::int + (v IS NOT NULL)::integer = 1) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c66 CHECK (CAST(id AS text) <> '' AND id::bigint > 0 AND id::int > 0 AND v::text <> '' AND w::varchar(5) <> '') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c67 CHECK (n::numeric(5,1) > 1::numeric AND (id + 1)::text <> '' AND '1.50'::numeric > '1'::int) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c68 CHECK ((w || 'a')::varchar <> 'a'::varchar(3) AND v::varchar <> c::text) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c69 CHECK (day > '2020-01-01' AND ts > day AND at > '2020-01-01 00:00+00') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c70 CHECK (day + 1 > date '2020-01-01' AND ts + interval '1 hour' > ts - '30 minutes'::interval) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c71 CHECK (span > '0' AND span < interval '1' day AND span * 2 < '1 year 2 months') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c72 CHECK (day + interval '1 day' > ts AND day - day < 5) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c73 CHECK (extract(year FROM day) > 2000 AND date_part('dow', ts) < 6 AND date_trunc('day', ts) = ts) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c74 CHECK ((at AT TIME ZONE 'UTC')::date > day AND date(ts) = day) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c75 CHECK (u <> '00000000-0000-0000-0000-00000000000A') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c76 CHECK (j ? 'a' AND j @> '{"a":1}' AND j->>'k' <> '' AND (j->'a'->>'b')::int > 0) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c77 CHECK (jsonb_typeof(j) = 'object' AND j #>> '{a,b}' IS NOT NULL AND j ?| ARRAY['a', 'b'] AND js->>'a' = '1') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c78 CHECK (jsonb_extract_path_text(j, 'a', 'b') <> '') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c79 CHECK (array_length(tags, 1) > 0 AND cardinality(nums) < 5 AND tags <> '{}' AND nums <@ ARRAY[1, 2, 3]) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c80 CHECK (tags[1] <> '' AND nums[1:2] <> ARRAY[]::int[] AND (tags || 'a'::text)[1] = 'a') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c81 CHECK (p > 0 AND p + 1 < 10 AND p IN (1, 7) AND p IS NOT NULL AND id::positive > 0) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c82 CHECK ((pr).x > 0 AND (pr).y <> 'a') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c83 CHECK (octet_length(bin) = 16 AND bin <> '\x00') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c84 CHECK (ip << '10.0.0.0/8' AND family(ip) = 4) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c85 CHECK ("Mixed Name" > "order") NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c86 CHECK (substring(v from 1 for 2) = substring(w, 2) AND substr(v, 1, 1) = left(w, 1) AND position('a' in v) > 0) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c87 CHECK (substring(w from '[a-z]+') <> overlay(v placing 'x' from 1 for 1)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c88 CHECK (abs(id) < round(n, 1) + ceil(d) + floor(id) + sqrt(id) + power(id, 2) + mod(b, 2) + round(r)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c89 CHECK (concat(v, ' ', id) <> concat_ws('-', w, v) AND replace(v, 'a', 'b') <> md5(v) AND split_part(v, '@', 2) <> '') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c90 CHECK (w COLLATE "C" > 'a') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c91 CHECK (tax(id) > tax(n, rate => 1) AND total(id, 2) > 0) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c92 CHECK (w <> E'a\nb''c\\') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c93 CHECK (daterange(day, day + 1, '[]') @> day AND int4range(1, 10) @> id) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c94 CHECK (to_tsvector('english', v) @@ to_tsquery('english', 'a')) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c95 CHECK (v::int > 0 OR w::uuid = u OR ts::time > '9:00' OR f::text = 'true' OR m::text = 'ok') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c96 CHECK (id = '5' AND b = '5' AND n = '5' AND d = '5' AND f = 'yes' AND s = ANY (nums)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c97 CHECK (s + 1 > s * s AND b / 2.0 > 1 AND r + r > r * 1.5 AND n % 2 = 0 AND d ^ 2 > 0 AND -n < @ d) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c98 CHECK (at - at < interval '1 day' AND at > ts AND day < at AND ts - day > span AND span / 2 > span * n) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c99 CHECK ((day, day + 1) OVERLAPS (day, day) AND isfinite(day) AND make_interval(days => id) > span) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c100 CHECK (j - 'a' <> j || '{}' AND j->0 IS NULL AND j['a'] IS NOT NULL AND jsonb_array_length(j) > 0 AND j @? '$.a') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c101 CHECK (tags && ARRAY['a'] AND tags @> '{a}' AND array_position(tags, 'a') > 0 AND array_to_string(tags, ',') <> '' AND nums || 1 <> array_append(nums, 2)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c102 CHECK (ARRAY[v, 'a'] <> ARRAY[v] AND ARRAY[[1, 2], [id, b]] IS NOT NULL AND string_to_array(v, ',') <> tags) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c103 CHECK (lpad(id::text, 5, '0') <> right(v, 2) AND strpos(v, '@') > 1 AND starts_with(v, 'a') AND regexp_replace(v, '\s', '', 'g') = initcap(c) AND format('%s', id) <> '') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c104 CHECK (trunc(n) = n AND round(id) = sign(n) AND ln(id) < log(n) AND exp(1) > 0 AND scale(n) <= 2 AND floor(n) = ceiling(n)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c105 CHECK (coalesce(p, 0) > 0 AND coalesce(m, 'ok') = 'ok' AND coalesce(day, ts) > day AND coalesce(c, 'a') = v AND coalesce(tags, '{}') <> '{}') NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c106 CHECK (nullif(c, '') IS NULL OR nullif(m, 'ok') IS NULL OR nullif(r, 0) IS NULL OR nullif(w, v) IS NULL) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c107 CHECK (ROW(id, 'a') IS NOT NULL AND pr IS NOT NULL AND pr <> ROW(1, 'a')::pair AND pr <> '(1,a)'::pair) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c108 CHECK (day IN ('2020-01-01', '2020-01-02') AND u IN ('00000000-0000-0000-0000-000000000000', NULL) AND d IN (1, 2) AND r NOT IN (1.5, 2)) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c109 CHECK (trim(trailing from v) = ltrim(w) AND trim(both 'x' from v) = rtrim(v, 'y') AND substring(v for 2) <> '' AND extract('dow' FROM ts) > 0) NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT c110 CHECK (NOT id IN (1, 2) AND NOT v LIKE 'a' AND NOT id BETWEEN 1 AND 2 AND (NOT f) = f AND (f AND f) IS NULL) NOT VALID;
= ALTER TABLE
SELECT conname, pg_get_constraintdef(oid), pg_get_expr(conbin, conrelid, true) FROM pg_constraint WHERE conrelid = 't'::regclass AND contype = 'c' ORDER BY 1;
: conname name | pg_get_constraintdef text | pg_get_expr text
| c01 | CHECK ((id > 0)) NOT VALID | id > 0
| c02 | CHECK (((id >= '-1'::integer) AND (s < 5) AND (b <> 10))) NOT VALID | id >= '-1'::integer AND s < 5 AND b <> 10
| c03 | CHECK ((id <> '3000000000'::bigint)) NOT VALID | id <> '3000000000'::bigint
| c04 | CHECK ((n > (0)::numeric)) NOT VALID | n > 0::numeric
| c05 | CHECK ((((n >= 0.01) AND (n <= '-1.5'::numeric)) OR (n = '1000'::numeric))) NOT VALID | n >= 0.01 AND n <= '-1.5'::numeric OR n = '1000'::numeric
| c06 | CHECK (((r > (0)::double precision) AND (d < (1.5)::double precision) AND (r <> d))) NOT VALID | r > 0::double precision AND d < 1.5::double precision AND r <> d
| c07 | CHECK (((n > (id)::numeric) AND (d > (n)::double precision) AND (r > (n)::double precision))) NOT VALID | n > id::numeric AND d > n::double precision AND r > n::double precision
| c08 | CHECK (((id + (s * 2)) > (b - 1))) NOT VALID | (id + s * 2) > (b - 1)
| c09 | CHECK ((((id + s) * 2) > ((b - (id - 1)) / 3))) NOT VALID | ((id + s) * 2) > ((b - (id - 1)) / 3)
| c10 | CHECK ((((id - s) - 1) = (((id % 2) + (b % (3)::bigint)) + ((s)::integer % 2)))) NOT VALID | (id - s - 1) = (id % 2 + b % 3::bigint + s::integer % 2)
| c100 | "CHECK ((((j - 'a'::text) <> (j || '{}'::jsonb)) AND ((j -> 0) IS NULL) AND (j['a'::text] IS NOT NULL) AND (jsonb_array_length(j) > 0) AND (j @? '$.\"a\"'::jsonpath))) NOT VALID" | "(j - 'a'::text) <> (j || '{}'::jsonb) AND (j -> 0) IS NULL AND j['a'::text] IS NOT NULL AND jsonb_array_length(j) > 0 AND j @? '$.\"a\"'::jsonpath"
| c101 | "CHECK (((tags && ARRAY['a'::text]) AND (tags @> '{a}'::text[]) AND (array_position(tags, 'a'::text) > 0) AND (array_to_string(tags, ','::text) <> ''::text) AND ((nums || 1) <> array_append(nums, 2)))) NOT VALID" | "tags && ARRAY['a'::text] AND tags @> '{a}'::text[] AND array_position(tags, 'a'::text) > 0 AND array_to_string(tags, ','::text) <> ''::text AND (nums || 1) <> array_append(nums, 2)"
| c102 | CHECK (((ARRAY[v, 'a'::character varying] <> ARRAY[v]) AND (ARRAY[(ARRAY[1, 2])::bigint[], ARRAY[(id)::bigint, b]] IS NOT NULL) AND (string_to_array((v)::text, ','::text) <> tags))) NOT VALID | ARRAY[v, 'a'::character varying] <> ARRAY[v] AND ARRAY[ARRAY[1, 2]::bigint[], ARRAY[id::bigint, b]] IS NOT NULL AND string_to_array(v::text, ','::text) <> tags
| c103 | CHECK (((lpad((id)::text, 5, '0'::text) <> "right"((v)::text, 2)) AND (strpos((v)::text, '@'::text) > 1) AND starts_with((v)::text, 'a'::text) AND (regexp_replace((v)::text, '\s'::text, ''::text, 'g'::text) = initcap((c)::text)) AND (format('%s'::text, id) <> ''::text))) NOT VALID | lpad(id::text, 5, '0'::text) <> "right"(v::text, 2) AND strpos(v::text, '@'::text) > 1 AND starts_with(v::text, 'a'::text) AND regexp_replace(v::text, '\s'::text, ''::text, 'g'::text) = initcap(c::text) AND format('%s'::text, id) <> ''::text
| c104 | CHECK (((trunc(n) = n) AND (round((id)::double precision) = (sign(n))::double precision) AND (ln((id)::double precision) < (log(n))::double precision) AND (exp((1)::double precision) > (0)::double precision) AND (scale(n) <= 2) AND (floor(n) = ceiling(n)))) NOT VALID | trunc(n) = n AND round(id::double precision) = sign(n)::double precision AND ln(id::double precision) < log(n)::double precision AND exp(1::double precision) > 0::double precision AND scale(n) <= 2 AND floor(n) = ceiling(n)
| c105 | CHECK (((COALESCE((p)::integer, 0) > 0) AND (COALESCE(m, 'ok'::mood) = 'ok'::mood) AND (COALESCE((day)::timestamp without time zone, ts) > day) AND (COALESCE(c, 'a'::bpchar) = (v)::bpchar) AND (COALESCE(tags, '{}'::text[]) <> '{}'::text[]))) NOT VALID | COALESCE(p::integer, 0) > 0 AND COALESCE(m, 'ok'::mood) = 'ok'::mood AND COALESCE(day::timestamp without time zone, ts) > day AND COALESCE(c, 'a'::bpchar) = v::bpchar AND COALESCE(tags, '{}'::text[]) <> '{}'::text[]
| c106 | CHECK (((NULLIF(c, ''::bpchar) IS NULL) OR (NULLIF(m, 'ok'::mood) IS NULL) OR (NULLIF(r, (0)::double precision) IS NULL) OR (NULLIF(w, (v)::text) IS NULL))) NOT VALID | NULLIF(c, ''::bpchar) IS NULL OR NULLIF(m, 'ok'::mood) IS NULL OR NULLIF(r, 0::double precision) IS NULL OR NULLIF(w, v::text) IS NULL
| c107 | CHECK (((ROW(id, 'a') IS NOT NULL) AND (pr IS NOT NULL) AND (pr <> ROW(1, 'a'::text)::pair) AND (pr <> '(1,a)'::pair))) NOT VALID | ROW(id, 'a') IS NOT NULL AND pr IS NOT NULL AND pr <> ROW(1, 'a'::text)::pair AND pr <> '(1,a)'::pair
| c108 | CHECK (((day = ANY (ARRAY['2020-01-01'::date, '2020-01-02'::date])) AND (u = ANY (ARRAY['00000000-0000-0000-0000-000000000000'::uuid, NULL::uuid])) AND (d = ANY (ARRAY[(1)::double precision, (2)::double precision])) AND (r <> ALL (ARRAY[(1.5)::real, (2)::real])))) NOT VALID | (day = ANY (ARRAY['2020-01-01'::date, '2020-01-02'::date])) AND (u = ANY (ARRAY['00000000-0000-0000-0000-000000000000'::uuid, NULL::uuid])) AND (d = ANY (ARRAY[1::double precision, 2::double precision])) AND (r <> ALL (ARRAY[1.5::real, 2::real]))
| c109 | CHECK (((TRIM(TRAILING FROM v) = ltrim(w)) AND (TRIM(BOTH 'x'::text FROM v) = rtrim((v)::text, 'y'::text)) AND (SUBSTRING(v FROM 1 FOR 2) <> ''::text) AND (EXTRACT(dow FROM ts) > (0)::numeric))) NOT VALID | TRIM(TRAILING FROM v) = ltrim(w) AND TRIM(BOTH 'x'::text FROM v) = rtrim(v::text, 'y'::text) AND SUBSTRING(v FROM 1 FOR 2) <> ''::text AND EXTRACT(dow FROM ts) > 0::numeric
| c11 | CHECK (((- id) < (+ s))) NOT VALID | (- id) < (+ s)
| c110 | CHECK (((NOT (id = ANY (ARRAY[1, 2]))) AND (NOT ((v)::text ~~ 'a'::text)) AND (NOT ((id >= 1) AND (id <= 2))) AND ((NOT f) = f) AND ((f AND f) IS NULL))) NOT VALID | NOT (id = ANY (ARRAY[1, 2])) AND NOT v::text ~~ 'a'::text AND NOT (id >= 1 AND id <= 2) AND (NOT f) = f AND (f AND f) IS NULL
| c12 | CHECK (((((n * (2)::numeric) + 1.5))::double precision > ((d / (2)::double precision) + (r * (2)::double precision)))) NOT VALID | (n * 2::numeric + 1.5)::double precision > (d / 2::double precision + r * 2::double precision)
| c13 | CHECK ((((id)::double precision ^ (2)::double precision) > (1)::double precision)) NOT VALID | (id::double precision ^ 2::double precision) > 1::double precision
| c14 | "CHECK ((((id & 1) = 0) AND ((b | (4)::bigint) > (id << 2)))) NOT VALID" | "(id & 1) = 0 AND (b | 4::bigint) > (id << 2)"
| c15 | CHECK (((w <> ''::text) AND ((v)::text <> ''::text) AND (c <> ''::bpchar))) NOT VALID | w <> ''::text AND v::text <> ''::text AND c <> ''::bpchar
| c16 | CHECK (((w = (v)::text) AND ((v)::bpchar = c) AND ((c)::text = w))) NOT VALID | w = v::text AND v::bpchar = c AND c::text = w
| c17 | CHECK (('a'::text = (v)::text)) NOT VALID | 'a'::text = v::text
| c18 | CHECK (((length(w) > 0) AND (char_length((v)::text) <= 10) AND (length(c) = 3))) NOT VALID | length(w) > 0 AND char_length(v::text) <= 10 AND length(c) = 3
| c19 | CHECK (((lower((v)::text) = (v)::text) AND (upper(w) = w))) NOT VALID | lower(v::text) = v::text AND upper(w) = w
| c20 | CHECK (((TRIM(BOTH FROM v) <> ''::text) AND (TRIM(LEADING 'x'::text FROM w) <> btrim((v)::text, ' '::text)))) NOT VALID | TRIM(BOTH FROM v) <> ''::text AND TRIM(LEADING 'x'::text FROM w) <> btrim(v::text, ' '::text)
| c21 | "CHECK (((((w || (v)::text) || 'x'::text) || id) <> ''::text)) NOT VALID" | "(((w || v::text) || 'x'::text) || id) <> ''::text"
| c22 | "CHECK ((((v)::text || (v)::text) = ((c)::text || 'x'::text))) NOT VALID" | "(v::text || v::text) = (c::text || 'x'::text)"
| c23 | CHECK (((w ~~ 'a%'::text) AND ((v)::text !~~ '%b'::text) AND ((v)::text ~~* 'c'::text) AND (w !~~* (v)::text) AND (c ~~ 'x%'::text))) NOT VALID | w ~~ 'a%'::text AND v::text !~~ '%b'::text AND v::text ~~* 'c'::text AND w !~~* v::text AND c ~~ 'x%'::text
| c24 | CHECK ((w ~~ like_escape('a!%'::text, '!'::text))) NOT VALID | w ~~ like_escape('a!%'::text, '!'::text)
| c25 | CHECK ((((v)::text ~ '^[a-z]+\d$'::text) AND (w !~* 'x'::text))) NOT VALID | v::text ~ '^[a-z]+\d$'::text AND w !~* 'x'::text
| c26 | "CHECK ((((v)::text ~ similar_to_escape('(a|b)%'::text)) AND (w !~ similar_to_escape('c'::text)))) NOT VALID" | "v::text ~ similar_to_escape('(a|b)%'::text) AND w !~ similar_to_escape('c'::text)"
| c27 | CHECK ((id = ANY (ARRAY[1, 2, 3]))) NOT VALID | id = ANY (ARRAY[1, 2, 3])
| c28 | CHECK ((id = 1)) NOT VALID | id = 1
| c29 | CHECK (((b = ANY (ARRAY[(1)::bigint, (2)::bigint])) AND (s <> ALL (ARRAY[3, 4])) AND (n = ANY (ARRAY[(1)::numeric, 2.5])))) NOT VALID | (b = ANY (ARRAY[1::bigint, 2::bigint])) AND (s <> ALL (ARRAY[3, 4])) AND (n = ANY (ARRAY[1::numeric, 2.5]))
| c30 | CHECK (((v)::text = ANY ((ARRAY['a'::character varying, 'b'::character varying])::text[]))) NOT VALID | v::text = ANY (ARRAY['a'::character varying, 'b'::character varying]::text[])
| c31 | CHECK ((((v)::text <> ALL ((ARRAY['a'::character varying, 'b'::character varying])::text[])) OR (v IS NULL))) NOT VALID | (v::text <> ALL (ARRAY['a'::character varying, 'b'::character varying]::text[])) OR v IS NULL
| c32 | CHECK (((c = ANY (ARRAY['a'::bpchar, 'b'::bpchar])) AND (w = ANY (ARRAY['a'::text, NULL::text])))) NOT VALID | (c = ANY (ARRAY['a'::bpchar, 'b'::bpchar])) AND (w = ANY (ARRAY['a'::text, NULL::text]))
| c33 | CHECK (((m = ANY (ARRAY['sad'::mood, 'ok'::mood])) AND (m <> 'sad'::mood))) NOT VALID | (m = ANY (ARRAY['sad'::mood, 'ok'::mood])) AND m <> 'sad'::mood
| c34 | CHECK ((((id = ANY (ARRAY[1, 2])) OR (id = s)) OR (id = b))) NOT VALID | (id = ANY (ARRAY[1, 2])) OR id = s OR id = b
| c35 | CHECK ((((id <> s) AND (id <> b)) AND (id <> 1))) NOT VALID | id <> s AND id <> b AND id <> 1
| c36 | CHECK ((lower((v)::text) = ANY (ARRAY['a'::text, 'b'::text]))) NOT VALID | lower(v::text) = ANY (ARRAY['a'::text, 'b'::text])
| c37 | CHECK (((v)::text = ANY (ARRAY[('a'::character varying)::text, ('b'::character varying)::text]))) NOT VALID | v::text = ANY (ARRAY['a'::character varying::text, 'b'::character varying::text])
| c38 | CHECK (((v)::text = ANY (ARRAY[('a'::character varying)::text, ('b'::character varying)::text]))) NOT VALID | v::text = ANY (ARRAY['a'::character varying::text, 'b'::character varying::text])
| c39 | CHECK ((((v)::text = ANY (ARRAY['a'::text, 'b'::text])) AND (id <> ALL ('{1,2}'::integer[])) AND ('a'::text = ANY (tags)))) NOT VALID | (v::text = ANY (ARRAY['a'::text, 'b'::text])) AND (id <> ALL ('{1,2}'::integer[])) AND ('a'::text = ANY (tags))
| c40 | CHECK (((v)::text = ANY ('{a,b}'::text[]))) NOT VALID | v::text = ANY ('{a,b}'::text[])
| c41 | CHECK ((w ~~ ANY (ARRAY['a%'::text, 'b%'::text]))) NOT VALID | w ~~ ANY (ARRAY['a%'::text, 'b%'::text])
| c42 | CHECK (((id >= 1) AND (id <= 10))) NOT VALID | id >= 1 AND id <= 10
| c43 | CHECK ((((n < (0)::numeric) OR (n > (100)::numeric)) AND ((id >= s) AND (id <= b)))) NOT VALID | (n < 0::numeric OR n > 100::numeric) AND id >= s AND id <= b
| c44 | CHECK ((((id >= 10) AND (id <= 1)) OR ((id >= 1) AND (id <= 10)))) NOT VALID | id >= 10 AND id <= 1 OR id >= 1 AND id <= 10
| c45 | CHECK (((day >= '2020-01-01'::date) AND (day <= '2030-12-31'::date))) NOT VALID | day >= '2020-01-01'::date AND day <= '2030-12-31'::date
| c46 | CHECK (f) NOT VALID | f
| c47 | CHECK ((NOT f)) NOT VALID | NOT f
| c48 | CHECK (((f = true) OR (f IS FALSE) OR (f IS NOT TRUE) OR (f IS UNKNOWN))) NOT VALID | f = true OR f IS FALSE OR f IS NOT TRUE OR f IS UNKNOWN
| c49 | CHECK (((w IS NULL) = (v IS NULL))) NOT VALID | (w IS NULL) = (v IS NULL)
| c50 | CHECK (((w IS NULL) <> (id > 0))) NOT VALID | (w IS NULL) <> (id > 0)
| c51 | CHECK (((NOT ((id > 0) AND (s > 0))) OR (NOT (NOT f)))) NOT VALID | NOT (id > 0 AND s > 0) OR NOT (NOT f)
| c52 | CHECK (((id > 0) AND ((s > 0) AND (b > 0)))) NOT VALID | id > 0 AND s > 0 AND b > 0
| c53 | CHECK (((((id > 0) OR (s > 0)) AND ((b > 0) OR (n > (0)::numeric))) OR f)) NOT VALID | (id > 0 OR s > 0) AND (b > 0 OR n > 0::numeric) OR f
| c54 | CHECK (((id + 1) IS NOT NULL)) NOT VALID | (id + 1) IS NOT NULL
| c55 | CHECK ((((v)::text IS DISTINCT FROM 'a'::text) AND (NOT (id IS DISTINCT FROM b)) AND (w IS NOT NULL))) NOT VALID | v::text IS DISTINCT FROM 'a'::text AND NOT id IS DISTINCT FROM b AND w IS NOT NULL
| c56 | CHECK ((((id = 1) AND (s = 2)) OR ((id <> 1) OR ((v)::text <> 'a'::text)) OR (ROW(id, n) < ROW(1, (2)::numeric)))) NOT VALID | id = 1 AND s = 2 OR id <> 1 OR v::text <> 'a'::text OR ((ROW(id, n) < ROW(1, 2::numeric)))
| c57 | CHECK (((((id = 1) AND ((v)::text = 'a'::text)) OR ((id = 2) AND ((v)::text = 'b'::text))) OR ((id = 3) AND ((v)::text = 'c'::text)))) NOT VALID | id = 1 AND v::text = 'a'::text OR id = 2 AND v::text = 'b'::text OR id = 3 AND v::text = 'c'::text
| c58 | "CHECK (\nCASE\n    WHEN f THEN (id > 0)\n    ELSE true\nEND) NOT VALID" | "\nCASE\n    WHEN f THEN id > 0\n    ELSE true\nEND"
| c59 | "CHECK ((\nCASE v\n    WHEN 'a'::text THEN (1)::numeric\n    WHEN 'b'::text THEN 2.5\n    ELSE NULL::numeric\nEND > (0)::numeric)) NOT VALID" | "\nCASE v\n    WHEN 'a'::text THEN 1::numeric\n    WHEN 'b'::text THEN 2.5\n    ELSE NULL::numeric\nEND > 0::numeric"
| c60 | "CHECK (((\nCASE\n    WHEN f THEN\n    CASE id\n        WHEN 1 THEN 'a'::character varying\n        ELSE v\n    END\n    ELSE 'c'::character varying\nEND)::text <> ''::text)) NOT VALID" | "\nCASE\n    WHEN f THEN\n    CASE id\n        WHEN 1 THEN 'a'::character varying\n        ELSE v\n    END\n    ELSE 'c'::character varying\nEND::text <> ''::text"
| c61 | CHECK ((((COALESCE(v, ''::character varying))::text <> ''::text) AND (COALESCE(n, (0)::numeric) >= (0)::numeric) AND (COALESCE(w, (v)::text, 'x'::text) <> ''::text))) NOT VALID | COALESCE(v, ''::character varying)::text <> ''::text AND COALESCE(n, 0::numeric) >= 0::numeric AND COALESCE(w, v::text, 'x'::text) <> ''::text
| c62 | CHECK (((NULLIF((v)::text, ''::text) IS NOT NULL) AND (NULLIF(b, 0) > 0) AND (NULLIF(n, (0)::numeric) > (0)::numeric))) NOT VALID | NULLIF(v::text, ''::text) IS NOT NULL AND NULLIF(b, 0) > 0 AND NULLIF(n, 0::numeric) > 0::numeric
| c63 | CHECK (((GREATEST((id)::bigint, b, (1)::bigint))::numeric > LEAST(n, (1)::numeric))) NOT VALID | GREATEST(id::bigint, b, 1::bigint)::numeric > LEAST(n, 1::numeric)
| c64 | CHECK ((num_nonnulls(w, v, id) = 1)) NOT VALID | num_nonnulls(w, v, id) = 1
| c65 | CHECK (((((w IS NOT NULL))::integer + ((v IS NOT NULL))::integer) = 1)) NOT VALID | ((w IS NOT NULL)::integer + (v IS NOT NULL)::integer) = 1
| c66 | CHECK ((((id)::text <> ''::text) AND ((id)::bigint > 0) AND (id > 0) AND ((v)::text <> ''::text) AND (((w)::character varying(5))::text <> ''::text))) NOT VALID | id::text <> ''::text AND id::bigint > 0 AND id > 0 AND v::text <> ''::text AND w::character varying(5)::text <> ''::text
| c67 | CHECK ((((n)::numeric(5,1) > (1)::numeric) AND (((id + 1))::text <> ''::text) AND (1.50 > (1)::numeric))) NOT VALID | n::numeric(5,1) > 1::numeric AND ((id + 1)::text) <> ''::text AND 1.50 > 1::numeric
| c68 | "CHECK ((((((w || 'a'::text))::character varying)::text <> ('a'::character varying(3))::text) AND (((v)::character varying)::text <> (c)::text))) NOT VALID" | "(((w || 'a'::text)::character varying)::text) <> 'a'::character varying(3)::text AND v::character varying::text <> c::text"
| c69 | CHECK (((day > '2020-01-01'::date) AND (ts > day) AND (at > '2020-01-01 00:00:00+00'::timestamp with time zone))) NOT VALID | day > '2020-01-01'::date AND ts > day AND at > '2020-01-01 00:00:00+00'::timestamp with time zone
| c70 | CHECK ((((day + 1) > '2020-01-01'::date) AND ((ts + '01:00:00'::interval) > (ts - '00:30:00'::interval)))) NOT VALID | (day + 1) > '2020-01-01'::date AND (ts + '01:00:00'::interval) > (ts - '00:30:00'::interval)
| c71 | CHECK (((span > '00:00:00'::interval) AND (span < '1 day'::interval day) AND ((span * (2)::double precision) < '1 year 2 mons'::interval))) NOT VALID | span > '00:00:00'::interval AND span < '1 day'::interval day AND (span * 2::double precision) < '1 year 2 mons'::interval
| c72 | CHECK ((((day + '1 day'::interval) > ts) AND ((day - day) < 5))) NOT VALID | (day + '1 day'::interval) > ts AND (day - day) < 5
| c73 | CHECK (((EXTRACT(year FROM day) > (2000)::numeric) AND (date_part('dow'::text, ts) < (6)::double precision) AND (date_trunc('day'::text, ts) = ts))) NOT VALID | EXTRACT(year FROM day) > 2000::numeric AND date_part('dow'::text, ts) < 6::double precision AND date_trunc('day'::text, ts) = ts
| c74 | CHECK (((((at AT TIME ZONE 'UTC'::text))::date > day) AND (date(ts) = day))) NOT VALID | (at AT TIME ZONE 'UTC'::text)::date > day AND date(ts) = day
| c75 | CHECK ((u <> '00000000-0000-0000-0000-00000000000a'::uuid)) NOT VALID | u <> '00000000-0000-0000-0000-00000000000a'::uuid
| c76 | CHECK (((j ? 'a'::text) AND (j @> '{"a": 1}'::jsonb) AND ((j ->> 'k'::text) <> ''::text) AND ((((j -> 'a'::text) ->> 'b'::text))::integer > 0))) NOT VALID | j ? 'a'::text AND j @> '{"a": 1}'::jsonb AND (j ->> 'k'::text) <> ''::text AND (((j -> 'a'::text) ->> 'b'::text)::integer) > 0
| c77 | "CHECK (((jsonb_typeof(j) = 'object'::text) AND ((j #>> '{a,b}'::text[]) IS NOT NULL) AND (j ?| ARRAY['a'::text, 'b'::text]) AND ((js ->> 'a'::text) = '1'::text))) NOT VALID" | "jsonb_typeof(j) = 'object'::text AND (j #>> '{a,b}'::text[]) IS NOT NULL AND j ?| ARRAY['a'::text, 'b'::text] AND (js ->> 'a'::text) = '1'::text"
| c78 | CHECK ((jsonb_extract_path_text(j, VARIADIC ARRAY['a'::text, 'b'::text]) <> ''::text)) NOT VALID | jsonb_extract_path_text(j, VARIADIC ARRAY['a'::text, 'b'::text]) <> ''::text
| c79 | CHECK (((array_length(tags, 1) > 0) AND (cardinality(nums) < 5) AND (tags <> '{}'::text[]) AND (nums <@ ARRAY[1, 2, 3]))) NOT VALID | array_length(tags, 1) > 0 AND cardinality(nums) < 5 AND tags <> '{}'::text[] AND nums <@ ARRAY[1, 2, 3]
| c80 | "CHECK (((tags[1] <> ''::text) AND (nums[1:2] <> ARRAY[]::integer[]) AND (((tags || 'a'::text))[1] = 'a'::text))) NOT VALID" | "tags[1] <> ''::text AND nums[1:2] <> ARRAY[]::integer[] AND (tags || 'a'::text)[1] = 'a'::text"
| c81 | CHECK ((((p)::integer > 0) AND (((p)::integer + 1) < 10) AND ((p)::integer = ANY (ARRAY[1, 7])) AND (p IS NOT NULL) AND (((id)::positive)::integer > 0))) NOT VALID | p::integer > 0 AND (p::integer + 1) < 10 AND (p::integer = ANY (ARRAY[1, 7])) AND p IS NOT NULL AND id::positive::integer > 0
| c82 | CHECK ((((pr).x > 0) AND ((pr).y <> 'a'::text))) NOT VALID | (pr).x > 0 AND (pr).y <> 'a'::text
| c83 | CHECK (((octet_length(bin) = 16) AND (bin <> '\x00'::bytea))) NOT VALID | octet_length(bin) = 16 AND bin <> '\x00'::bytea
| c84 | CHECK (((ip << '10.0.0.0/8'::inet) AND (family(ip) = 4))) NOT VALID | ip << '10.0.0.0/8'::inet AND family(ip) = 4
| c85 | CHECK (("Mixed Name" > "order")) NOT VALID | "\"Mixed Name\" > \"order\""
| c86 | CHECK (((SUBSTRING(v FROM 1 FOR 2) = "substring"(w, 2)) AND (substr((v)::text, 1, 1) = "left"(w, 1)) AND (POSITION(('a'::text) IN (v)) > 0))) NOT VALID | SUBSTRING(v FROM 1 FOR 2) = "substring"(w, 2) AND substr(v::text, 1, 1) = "left"(w, 1) AND POSITION(('a'::text) IN (v)) > 0
| c87 | CHECK (("substring"(w, '[a-z]+'::text) <> OVERLAY(v PLACING 'x'::text FROM 1 FOR 1))) NOT VALID | "\"substring\"(w, '[a-z]+'::text) <> OVERLAY(v PLACING 'x'::text FROM 1 FOR 1)"
| c88 | CHECK (((abs(id))::double precision < (((((((round(n, 1))::double precision + ceil(d)) + floor((id)::double precision)) + sqrt((id)::double precision)) + power((id)::double precision, (2)::double precision)) + (mod(b, (2)::bigint))::double precision) + round((r)::double precision)))) NOT VALID | abs(id)::double precision < (round(n, 1)::double precision + ceil(d) + floor(id::double precision) + sqrt(id::double precision) + power(id::double precision, 2::double precision) + mod(b, 2::bigint)::double precision + round(r::double precision))
| c89 | CHECK (((concat(v, ' ', id) <> concat_ws('-'::text, w, v)) AND (replace((v)::text, 'a'::text, 'b'::text) <> md5((v)::text)) AND (split_part((v)::text, '@'::text, 2) <> ''::text))) NOT VALID | concat(v, ' ', id) <> concat_ws('-'::text, w, v) AND replace(v::text, 'a'::text, 'b'::text) <> md5(v::text) AND split_part(v::text, '@'::text, 2) <> ''::text
| c90 | CHECK (((w COLLATE "C") > 'a'::text)) NOT VALID | (w COLLATE "C") > 'a'::text
| c91 | CHECK (((tax((id)::numeric) > tax(n, rate => (1)::numeric)) AND (total(VARIADIC ARRAY[(id)::bigint, (2)::bigint]) > 0))) NOT VALID | tax(id::numeric) > tax(n, rate => 1::numeric) AND total(VARIADIC ARRAY[id::bigint, 2::bigint]) > 0
| c92 | "CHECK ((w <> 'a\nb''c\\'::text)) NOT VALID" | "w <> 'a\nb''c\\'::text"
| c93 | CHECK (((daterange(day, (day + 1), '[]'::text) @> day) AND (int4range(1, 10) @> id))) NOT VALID | daterange(day, day + 1, '[]'::text) @> day AND int4range(1, 10) @> id
| c94 | CHECK ((to_tsvector('english'::regconfig, (v)::text) @@ to_tsquery('english'::regconfig, 'a'::text))) NOT VALID | to_tsvector('english'::regconfig, v::text) @@ to_tsquery('english'::regconfig, 'a'::text)
| c95 | CHECK ((((v)::integer > 0) OR ((w)::uuid = u) OR ((ts)::time without time zone > '09:00:00'::time without time zone) OR ((f)::text = 'true'::text) OR ((m)::text = 'ok'::text))) NOT VALID | v::integer > 0 OR w::uuid = u OR ts::time without time zone > '09:00:00'::time without time zone OR f::text = 'true'::text OR m::text = 'ok'::text
| c96 | CHECK (((id = 5) AND (b = '5'::bigint) AND (n = '5'::numeric) AND (d = '5'::double precision) AND (f = true) AND (s = ANY (nums)))) NOT VALID | id = 5 AND b = '5'::bigint AND n = '5'::numeric AND d = '5'::double precision AND f = true AND (s = ANY (nums))
| c97 | CHECK ((((s + 1) > (s * s)) AND (((b)::numeric / 2.0) > (1)::numeric) AND ((r + r) > (r * (1.5)::double precision)) AND ((n % (2)::numeric) = (0)::numeric) AND ((d ^ (2)::double precision) > (0)::double precision) AND (((- n))::double precision < (@ d)))) NOT VALID | (s + 1) > (s * s) AND (b::numeric / 2.0) > 1::numeric AND (r + r) > (r * 1.5::double precision) AND (n % 2::numeric) = 0::numeric AND (d ^ 2::double precision) > 0::double precision AND (- n)::double precision < (@ d)
| c98 | CHECK ((((at - at) < '1 day'::interval) AND (at > ts) AND (day < at) AND ((ts - (day)::timestamp without time zone) > span) AND ((span / (2)::double precision) > (span * (n)::double precision)))) NOT VALID | (at - at) < '1 day'::interval AND at > ts AND day < at AND (ts - day::timestamp without time zone) > span AND (span / 2::double precision) > (span * n::double precision)
| c99 | CHECK ((((day, (day + 1)) OVERLAPS (day, day)) AND isfinite(day) AND (make_interval(days => id) > span))) NOT VALID | ((day, (day + 1)) OVERLAPS (day, day)) AND isfinite(day) AND make_interval(days => id) > span
SELECT check_clause FROM information_schema.check_constraints WHERE constraint_name IN ('c01', 'c31', 'c47', 'positive_check') ORDER BY constraint_name;
: check_clause character varying
| (id > 0)
| (((v)::text <> ALL ((ARRAY['a'::character varying, 'b'::character varying])::text[])) OR (v IS NULL))
| (NOT f)
| (VALUE > 0)
-- Indexes.
CREATE INDEX i01 ON t (lower(v));
= CREATE INDEX
CREATE INDEX i02 ON t (lower(w), id DESC);
= CREATE INDEX
CREATE INDEX i03 ON t (upper(v) text_pattern_ops);
= CREATE INDEX
CREATE INDEX i04 ON t ((id + 1), (v || w));
= CREATE INDEX
CREATE INDEX i05 ON t ((j->>'k'));
= CREATE INDEX
CREATE INDEX i06 ON t (((j->>'k')::int));
= CREATE INDEX
CREATE INDEX i07 ON t ((ts::date));
= CREATE INDEX
CREATE INDEX i08 ON t ((id::text));
= CREATE INDEX
CREATE INDEX i09 ON t (coalesce(v, ''), coalesce(b, 0));
= CREATE INDEX
CREATE INDEX i10 ON t (date_trunc('day', ts));
= CREATE INDEX
CREATE INDEX i11 ON t ((at AT TIME ZONE 'UTC'));
= CREATE INDEX
CREATE INDEX i12 ON t ((CASE WHEN f THEN 1 ELSE 0 END));
= CREATE INDEX
CREATE INDEX i13 ON t ((w IS NULL), md5(w));
= CREATE INDEX
CREATE INDEX i14 ON t USING gin (to_tsvector('english', w || ' ' || v));
= CREATE INDEX
CREATE INDEX i15 ON t USING gin ((j->'a'));
= CREATE INDEX
CREATE INDEX i16 ON t (id) WHERE at IS NULL;
= CREATE INDEX
CREATE INDEX i17 ON t (id) WHERE f;
= CREATE INDEX
CREATE INDEX i18 ON t (id) WHERE NOT f AND v = 'a';
= CREATE INDEX
CREATE INDEX i19 ON t (id) WHERE v IN ('a', 'b') AND n > 0;
= CREATE INDEX
CREATE INDEX i20 ON t (id) WHERE m = 'ok' OR day > '2020-01-01';
= CREATE INDEX
CREATE INDEX i21 ON t (lower(v)) WHERE v LIKE 'a%' AND id BETWEEN 1 AND 5;
= CREATE INDEX
SELECT pg_get_indexdef(indexrelid), pg_get_indexdef(indexrelid, 0, true), pg_get_indexdef(indexrelid, 1, false), pg_get_expr(indexprs, indrelid), pg_get_expr(indpred, indrelid) FROM pg_index WHERE indrelid = 't'::regclass ORDER BY indexrelid::regclass::text;
: pg_get_indexdef text | pg_get_indexdef text | pg_get_indexdef text | pg_get_expr text | pg_get_expr text
| CREATE INDEX i01 ON public.t USING btree (lower((v)::text)) | CREATE INDEX i01 ON t USING btree (lower(v::text)) | lower((v)::text) | lower((v)::text) | NULL
| CREATE INDEX i02 ON public.t USING btree (lower(w), id DESC) | CREATE INDEX i02 ON t USING btree (lower(w), id DESC) | lower(w) | lower(w) | NULL
| CREATE INDEX i03 ON public.t USING btree (upper((v)::text) text_pattern_ops) | CREATE INDEX i03 ON t USING btree (upper(v::text) text_pattern_ops) | upper((v)::text) | upper((v)::text) | NULL
| "CREATE INDEX i04 ON public.t USING btree (((id + 1)), (((v)::text || w)))" | "CREATE INDEX i04 ON t USING btree ((id + 1), (v::text || w))" | ((id + 1)) | "(id + 1), ((v)::text || w)" | NULL
| CREATE INDEX i05 ON public.t USING btree (((j ->> 'k'::text))) | CREATE INDEX i05 ON t USING btree ((j ->> 'k'::text)) | ((j ->> 'k'::text)) | (j ->> 'k'::text) | NULL
| CREATE INDEX i06 ON public.t USING btree ((((j ->> 'k'::text))::integer)) | CREATE INDEX i06 ON t USING btree (((j ->> 'k'::text)::integer)) | (((j ->> 'k'::text))::integer) | ((j ->> 'k'::text))::integer | NULL
| CREATE INDEX i07 ON public.t USING btree (((ts)::date)) | CREATE INDEX i07 ON t USING btree ((ts::date)) | ((ts)::date) | (ts)::date | NULL
| CREATE INDEX i08 ON public.t USING btree (((id)::text)) | CREATE INDEX i08 ON t USING btree ((id::text)) | ((id)::text) | (id)::text | NULL
| CREATE INDEX i09 ON public.t USING btree (COALESCE(v, ''::character varying), COALESCE(b, (0)::bigint)) | CREATE INDEX i09 ON t USING btree (COALESCE(v, ''::character varying), COALESCE(b, 0::bigint)) | COALESCE(v, ''::character varying) | COALESCE(v, ''::character varying), COALESCE(b, (0)::bigint) | NULL
| CREATE INDEX i10 ON public.t USING btree (date_trunc('day'::text, ts)) | CREATE INDEX i10 ON t USING btree (date_trunc('day'::text, ts)) | date_trunc('day'::text, ts) | date_trunc('day'::text, ts) | NULL
| CREATE INDEX i11 ON public.t USING btree ((at AT TIME ZONE 'UTC'::text)) | CREATE INDEX i11 ON t USING btree ((at AT TIME ZONE 'UTC'::text)) | (at AT TIME ZONE 'UTC'::text) | (at AT TIME ZONE 'UTC'::text) | NULL
| "CREATE INDEX i12 ON public.t USING btree ((\nCASE\n    WHEN f THEN 1\n    ELSE 0\nEND))" | "CREATE INDEX i12 ON t USING btree ((\nCASE\n    WHEN f THEN 1\n    ELSE 0\nEND))" | "(\nCASE\n    WHEN f THEN 1\n    ELSE 0\nEND)" | "\nCASE\n    WHEN f THEN 1\n    ELSE 0\nEND" | NULL
| CREATE INDEX i13 ON public.t USING btree (((w IS NULL)), md5(w)) | CREATE INDEX i13 ON t USING btree ((w IS NULL), md5(w)) | ((w IS NULL)) | (w IS NULL), md5(w) | NULL
| "CREATE INDEX i14 ON public.t USING gin (to_tsvector('english'::regconfig, ((w || ' '::text) || (v)::text)))" | "CREATE INDEX i14 ON t USING gin (to_tsvector('english'::regconfig, (w || ' '::text) || v::text))" | "to_tsvector('english'::regconfig, ((w || ' '::text) || (v)::text))" | "to_tsvector('english'::regconfig, ((w || ' '::text) || (v)::text))" | NULL
| CREATE INDEX i15 ON public.t USING gin (((j -> 'a'::text))) | CREATE INDEX i15 ON t USING gin ((j -> 'a'::text)) | ((j -> 'a'::text)) | (j -> 'a'::text) | NULL
| CREATE INDEX i16 ON public.t USING btree (id) WHERE (at IS NULL) | CREATE INDEX i16 ON t USING btree (id) WHERE at IS NULL | id | NULL | (at IS NULL)
| CREATE INDEX i17 ON public.t USING btree (id) WHERE f | CREATE INDEX i17 ON t USING btree (id) WHERE f | id | NULL | f
| CREATE INDEX i18 ON public.t USING btree (id) WHERE ((NOT f) AND ((v)::text = 'a'::text)) | CREATE INDEX i18 ON t USING btree (id) WHERE NOT f AND v::text = 'a'::text | id | NULL | ((NOT f) AND ((v)::text = 'a'::text))
| CREATE INDEX i19 ON public.t USING btree (id) WHERE (((v)::text = ANY ((ARRAY['a'::character varying, 'b'::character varying])::text[])) AND (n > (0)::numeric)) | CREATE INDEX i19 ON t USING btree (id) WHERE (v::text = ANY (ARRAY['a'::character varying, 'b'::character varying]::text[])) AND n > 0::numeric | id | NULL | (((v)::text = ANY ((ARRAY['a'::character varying, 'b'::character varying])::text[])) AND (n > (0)::numeric))
| CREATE INDEX i20 ON public.t USING btree (id) WHERE ((m = 'ok'::mood) OR (day > '2020-01-01'::date)) | CREATE INDEX i20 ON t USING btree (id) WHERE m = 'ok'::mood OR day > '2020-01-01'::date | id | NULL | ((m = 'ok'::mood) OR (day > '2020-01-01'::date))
| CREATE INDEX i21 ON public.t USING btree (lower((v)::text)) WHERE (((v)::text ~~ 'a%'::text) AND ((id >= 1) AND (id <= 5))) | CREATE INDEX i21 ON t USING btree (lower(v::text)) WHERE v::text ~~ 'a%'::text AND id >= 1 AND id <= 5 | lower((v)::text) | lower((v)::text) | (((v)::text ~~ 'a%'::text) AND ((id >= 1) AND (id <= 5)))
| CREATE UNIQUE INDEX t_pkey ON public.t USING btree (id) | CREATE UNIQUE INDEX t_pkey ON t USING btree (id) | id | NULL | NULL
-- Defaults and generated columns.
CREATE SEQUENCE counter;
= CREATE SEQUENCE
CREATE TABLE d (a int, v varchar(20),
  d01 int DEFAULT 0,
  d02 int DEFAULT -1,
  d03 int DEFAULT '5',
  d04 int DEFAULT 1 + 2,
  d05 smallint DEFAULT 1,
  d06 smallint DEFAULT '1',
  d07 bigint DEFAULT 0,
  d08 bigint DEFAULT '0',
  d09 bigint DEFAULT -1,
  d10 bigint DEFAULT 5000000000,
  d11 bigint DEFAULT 0::bigint,
  d12 numeric DEFAULT 0,
  d13 numeric DEFAULT 0.0,
  d14 numeric(10,2) DEFAULT 0,
  d15 numeric(10,2) DEFAULT '0',
  d16 numeric(10,2) DEFAULT '0.00',
  d17 numeric(10,2) DEFAULT -1.5,
  d18 numeric(10,2) DEFAULT NULL,
  d19 float8 DEFAULT 0,
  d20 float8 DEFAULT 0.0,
  d21 float8 DEFAULT '1.5',
  d22 real DEFAULT -0.5,
  d23 bool DEFAULT false,
  d24 bool DEFAULT 't',
  d25 text DEFAULT '',
  d26 text DEFAULT 'it''s',
  d27 text DEFAULT NULL,
  d28 text DEFAULT 'a' || 'b',
  d29 text DEFAULT md5(random()::text),
  d30 text DEFAULT current_user,
  d31 text DEFAULT current_setting('app.tenant', true),
  d32 text DEFAULT 'x'::varchar,
  d33 varchar(10) DEFAULT 'a',
  d34 varchar(10) DEFAULT 'a'::text,
  d35 varchar(10) DEFAULT 'a'::character varying,
  d36 varchar(10) DEFAULT NULL,
  d37 varchar(40) DEFAULT gen_random_uuid(),
  d38 char(3) DEFAULT 'a',
  d39 date DEFAULT CURRENT_DATE,
  d40 date DEFAULT '2020-1-2',
  d41 date DEFAULT current_date + 7,
  d42 date DEFAULT now()::date,
  d43 time DEFAULT '9:00',
  d44 timestamp DEFAULT now(),
  d45 timestamp DEFAULT (now() at time zone 'utc'),
  d46 timestamp DEFAULT timezone('utc', now()),
  d47 timestamp(3) DEFAULT CURRENT_TIMESTAMP(3),
  d48 timestamp(0) DEFAULT NULL,
  d49 timestamp DEFAULT localtimestamp,
  d50 timestamptz DEFAULT current_timestamp,
  d51 timestamptz DEFAULT now() + interval '7 days',
  d52 timestamptz DEFAULT '2020-01-01 00:00+00',
  d53 timestamptz DEFAULT 'infinity',
  d54 timestamptz DEFAULT statement_timestamp(),
  d55 bigint DEFAULT extract(epoch FROM now()) * 1000,
  d56 bigint DEFAULT (extract(epoch FROM now()))::bigint,
  d57 interval DEFAULT '1 hour',
  d58 interval DEFAULT interval '90 minutes',
  d59 uuid DEFAULT gen_random_uuid(),
  d60 jsonb DEFAULT '{}',
  d61 jsonb DEFAULT '{"b":1,"a":[]}'::jsonb,
  d62 jsonb DEFAULT jsonb_build_object('a', 1),
  d63 json DEFAULT '[]',
  d64 text[] DEFAULT '{}',
  d65 text[] DEFAULT ARRAY[]::text[],
  d66 varchar[] DEFAULT ARRAY['a', 'b'],
  d67 int[] DEFAULT ARRAY[1, 2],
  d68 mood DEFAULT 'ok',
  d69 mood[] DEFAULT '{ok}',
  d70 mood[] DEFAULT ARRAY['ok']::mood[],
  d71 mood[] DEFAULT ARRAY[]::mood[],
  d72 positive DEFAULT 1,
  d73 bytea DEFAULT '',
  d74 bit(3) DEFAULT B'101',
  d75 numeric DEFAULT tax(10),
  d76 int DEFAULT nextval('counter'),
  d77 text DEFAULT 'N' || lpad(nextval('counter')::text, 6, '0'),
  d78 int DEFAULT floor(random() * 10),
  d79 numeric(10,2) GENERATED ALWAYS AS (a * 1.5) STORED,
  d80 int GENERATED ALWAYS AS (a + 1) STORED,
  d81 bigint GENERATED ALWAYS AS (a + 2) STORED,
  d82 text GENERATED ALWAYS AS (v || ' ' || lower(v)) STORED,
  d83 text GENERATED ALWAYS AS (v) STORED,
  d84 text GENERATED ALWAYS AS (CASE WHEN a > 0 THEN 'up' ELSE 'down' END) STORED,
  d85 tsvector GENERATED ALWAYS AS (setweight(to_tsvector('english', coalesce(v, '')), 'A')) STORED);
= CREATE TABLE
SELECT attname, pg_get_expr(adbin, adrelid), pg_get_expr(adbin, adrelid, true) FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) WHERE attrelid = 'd'::regclass AND attnum > 2 ORDER BY 1;
: attname name | pg_get_expr text | pg_get_expr text
| d01 | 0 | 0
| d02 | '-1'::integer | '-1'::integer
| d03 | 5 | 5
| d04 | (1 + 2) | 1 + 2
| d05 | 1 | 1
| d06 | '1'::smallint | '1'::smallint
| d07 | 0 | 0
| d08 | '0'::bigint | '0'::bigint
| d09 | '-1'::integer | '-1'::integer
| d10 | '5000000000'::bigint | '5000000000'::bigint
| d11 | (0)::bigint | 0::bigint
| d12 | 0 | 0
| d13 | 0.0 | 0.0
| d14 | 0 | 0
| d15 | '0'::numeric | '0'::numeric
| d16 | 0.00 | 0.00
| d17 | '-1.5'::numeric | '-1.5'::numeric
| d18 | NULL::numeric | NULL::numeric
| d19 | 0 | 0
| d20 | 0.0 | 0.0
| d21 | '1.5'::double precision | '1.5'::double precision
| d22 | '-0.5'::numeric | '-0.5'::numeric
| d23 | false | false
| d24 | true | true
| d25 | ''::text | ''::text
| d26 | 'it''s'::text | 'it''s'::text
| d27 | NULL | NULL
| d28 | "('a'::text || 'b'::text)" | "'a'::text || 'b'::text"
| d29 | md5((random())::text) | md5(random()::text)
| d30 | CURRENT_USER | CURRENT_USER
| d31 | current_setting('app.tenant'::text, true) | current_setting('app.tenant'::text, true)
| d32 | 'x'::character varying | 'x'::character varying
| d33 | 'a'::character varying | 'a'::character varying
| d34 | 'a'::text | 'a'::text
| d35 | 'a'::character varying | 'a'::character varying
| d36 | NULL::character varying | NULL::character varying
| d37 | gen_random_uuid() | gen_random_uuid()
| d38 | 'a'::bpchar | 'a'::bpchar
| d39 | CURRENT_DATE | CURRENT_DATE
| d40 | '2020-01-02'::date | '2020-01-02'::date
| d41 | (CURRENT_DATE + 7) | CURRENT_DATE + 7
| d42 | (now())::date | now()::date
| d43 | '09:00:00'::time without time zone | '09:00:00'::time without time zone
| d44 | now() | now()
| d45 | (now() AT TIME ZONE 'utc'::text) | (now() AT TIME ZONE 'utc'::text)
| d46 | timezone('utc'::text, now()) | timezone('utc'::text, now())
| d47 | CURRENT_TIMESTAMP(3) | CURRENT_TIMESTAMP(3)
| d48 | NULL::timestamp without time zone | NULL::timestamp without time zone
| d49 | LOCALTIMESTAMP | LOCALTIMESTAMP
| d50 | CURRENT_TIMESTAMP | CURRENT_TIMESTAMP
| d51 | (now() + '7 days'::interval) | now() + '7 days'::interval
| d52 | '2020-01-01 00:00:00+00'::timestamp with time zone | '2020-01-01 00:00:00+00'::timestamp with time zone
| d53 | 'infinity'::timestamp with time zone | 'infinity'::timestamp with time zone
| d54 | statement_timestamp() | statement_timestamp()
| d55 | (EXTRACT(epoch FROM now()) * (1000)::numeric) | (EXTRACT(epoch FROM now()) * 1000::numeric)
| d56 | (EXTRACT(epoch FROM now()))::bigint | EXTRACT(epoch FROM now())::bigint
| d57 | '01:00:00'::interval | '01:00:00'::interval
| d58 | '01:30:00'::interval | '01:30:00'::interval
| d59 | gen_random_uuid() | gen_random_uuid()
| d60 | '{}'::jsonb | '{}'::jsonb
| d61 | '{"a": [], "b": 1}'::jsonb | '{"a": [], "b": 1}'::jsonb
| d62 | jsonb_build_object('a', 1) | jsonb_build_object('a', 1)
| d63 | '[]'::json | '[]'::json
| d64 | '{}'::text[] | '{}'::text[]
| d65 | ARRAY[]::text[] | ARRAY[]::text[]
| d66 | ARRAY['a'::text, 'b'::text] | ARRAY['a'::text, 'b'::text]
| d67 | ARRAY[1, 2] | ARRAY[1, 2]
| d68 | 'ok'::mood | 'ok'::mood
| d69 | '{ok}'::mood[] | '{ok}'::mood[]
| d70 | ARRAY['ok'::mood] | ARRAY['ok'::mood]
| d71 | ARRAY[]::mood[] | ARRAY[]::mood[]
| d72 | 1 | 1
| d73 | '\x'::bytea | '\x'::bytea
| d74 | '101'::"bit" | '101'::"bit"
| d75 | tax((10)::numeric) | tax(10::numeric)
| d76 | nextval('counter'::regclass) | nextval('counter'::regclass)
| d77 | "('N'::text || lpad((nextval('counter'::regclass))::text, 6, '0'::text))" | "'N'::text || lpad(nextval('counter'::regclass)::text, 6, '0'::text)"
| d78 | floor((random() * (10)::double precision)) | floor(random() * 10::double precision)
| d79 | ((a)::numeric * 1.5) | (a::numeric * 1.5)
| d80 | (a + 1) | a + 1
| d81 | (a + 2) | (a + 2)
| d82 | "(((v)::text || ' '::text) || lower((v)::text))" | "(v::text || ' '::text) || lower(v::text)"
| d83 | v | v
| d84 | "\nCASE\n    WHEN (a > 0) THEN 'up'::text\n    ELSE 'down'::text\nEND" | "\nCASE\n    WHEN a > 0 THEN 'up'::text\n    ELSE 'down'::text\nEND"
| d85 | setweight(to_tsvector('english'::regconfig, (COALESCE(v, ''::character varying))::text), 'A'::"char") | setweight(to_tsvector('english'::regconfig, COALESCE(v, ''::character varying)::text), 'A'::"char")
ALTER TABLE d ALTER d08 SET DEFAULT 0, ALTER d36 DROP DEFAULT, ALTER d65 SET DEFAULT '{}', ALTER d01 SET DEFAULT 2 * 3;
= ALTER TABLE
CREATE TABLE copied (LIKE d INCLUDING DEFAULTS INCLUDING GENERATED);
= CREATE TABLE
SELECT column_name, column_default, generation_expression FROM information_schema.columns WHERE table_name = 'copied' ORDER BY 1;
: column_name name | column_default character varying | generation_expression character varying
| a | NULL | NULL
| d01 | (2 * 3) | NULL
| d02 | '-1'::integer | NULL
| d03 | 5 | NULL
| d04 | (1 + 2) | NULL
| d05 | 1 | NULL
| d06 | '1'::smallint | NULL
| d07 | 0 | NULL
| d08 | 0 | NULL
| d09 | '-1'::integer | NULL
| d10 | '5000000000'::bigint | NULL
| d11 | (0)::bigint | NULL
| d12 | 0 | NULL
| d13 | 0.0 | NULL
| d14 | 0 | NULL
| d15 | '0'::numeric | NULL
| d16 | 0.00 | NULL
| d17 | '-1.5'::numeric | NULL
| d18 | NULL::numeric | NULL
| d19 | 0 | NULL
| d20 | 0.0 | NULL
| d21 | '1.5'::double precision | NULL
| d22 | '-0.5'::numeric | NULL
| d23 | false | NULL
| d24 | true | NULL
| d25 | ''::text | NULL
| d26 | 'it''s'::text | NULL
| d27 | NULL | NULL
| d28 | "('a'::text || 'b'::text)" | NULL
| d29 | md5((random())::text) | NULL
| d30 | CURRENT_USER | NULL
| d31 | current_setting('app.tenant'::text, true) | NULL
| d32 | 'x'::character varying | NULL
| d33 | 'a'::character varying | NULL
| d34 | 'a'::text | NULL
| d35 | 'a'::character varying | NULL
| d36 | NULL | NULL
| d37 | gen_random_uuid() | NULL
| d38 | 'a'::bpchar | NULL
| d39 | CURRENT_DATE | NULL
| d40 | '2020-01-02'::date | NULL
| d41 | (CURRENT_DATE + 7) | NULL
| d42 | (now())::date | NULL
| d43 | '09:00:00'::time without time zone | NULL
| d44 | now() | NULL
| d45 | (now() AT TIME ZONE 'utc'::text) | NULL
| d46 | timezone('utc'::text, now()) | NULL
| d47 | CURRENT_TIMESTAMP(3) | NULL
| d48 | NULL::timestamp without time zone | NULL
| d49 | LOCALTIMESTAMP | NULL
| d50 | CURRENT_TIMESTAMP | NULL
| d51 | (now() + '7 days'::interval) | NULL
| d52 | '2020-01-01 00:00:00+00'::timestamp with time zone | NULL
| d53 | 'infinity'::timestamp with time zone | NULL
| d54 | statement_timestamp() | NULL
| d55 | (EXTRACT(epoch FROM now()) * (1000)::numeric) | NULL
| d56 | (EXTRACT(epoch FROM now()))::bigint | NULL
| d57 | '01:00:00'::interval | NULL
| d58 | '01:30:00'::interval | NULL
| d59 | gen_random_uuid() | NULL
| d60 | '{}'::jsonb | NULL
| d61 | '{"a": [], "b": 1}'::jsonb | NULL
| d62 | jsonb_build_object('a', 1) | NULL
| d63 | '[]'::json | NULL
| d64 | '{}'::text[] | NULL
| d65 | '{}'::text[] | NULL
| d66 | ARRAY['a'::text, 'b'::text] | NULL
| d67 | ARRAY[1, 2] | NULL
| d68 | 'ok'::mood | NULL
| d69 | '{ok}'::mood[] | NULL
| d70 | ARRAY['ok'::mood] | NULL
| d71 | ARRAY[]::mood[] | NULL
| d72 | 1 | NULL
| d73 | '\x'::bytea | NULL
| d74 | '101'::"bit" | NULL
| d75 | tax((10)::numeric) | NULL
| d76 | nextval('counter'::regclass) | NULL
| d77 | "('N'::text || lpad((nextval('counter'::regclass))::text, 6, '0'::text))" | NULL
| d78 | floor((random() * (10)::double precision)) | NULL
| d79 | NULL | ((a)::numeric * 1.5)
| d80 | NULL | (a + 1)
| d81 | NULL | (a + 2)
| d82 | NULL | "(((v)::text || ' '::text) || lower((v)::text))"
| d83 | NULL | v
| d84 | NULL | "\nCASE\n    WHEN (a > 0) THEN 'up'::text\n    ELSE 'down'::text\nEND"
| d85 | NULL | setweight(to_tsvector('english'::regconfig, (COALESCE(v, ''::character varying))::text), 'A'::"char")
| v | NULL | NULL
-- Domains.
CREATE DOMAIN email AS varchar(80) DEFAULT 'a@b' CHECK (value ~ '^.+@.+$' AND length(value) > 2);
= CREATE DOMAIN
CREATE DOMAIN grade AS numeric DEFAULT -1 CHECK (value BETWEEN -1 AND 5);
= CREATE DOMAIN
CREATE DOMAIN code AS text CHECK (value IN ('a', 'b'));
= CREATE DOMAIN
CREATE DOMAIN small AS positive CHECK (value < 10);
= CREATE DOMAIN
SELECT typname, typdefault, pg_get_constraintdef(c.oid), pg_get_constraintdef(c.oid, true) FROM pg_constraint c JOIN pg_type y ON y.oid = contypid WHERE connamespace = 'public'::regnamespace ORDER BY 1;
: typname name | typdefault text | pg_get_constraintdef text | pg_get_constraintdef text
| code | NULL | CHECK ((VALUE = ANY (ARRAY['a'::text, 'b'::text]))) | CHECK (VALUE = ANY (ARRAY['a'::text, 'b'::text]))
| email | 'a@b'::character varying | CHECK ((((VALUE)::text ~ '^.+@.+$'::text) AND (length((VALUE)::text) > 2))) | CHECK (VALUE::text ~ '^.+@.+$'::text AND length(VALUE::text) > 2)
| grade | '-1'::integer | CHECK (((VALUE >= ('-1'::integer)::numeric) AND (VALUE <= (5)::numeric))) | CHECK (VALUE >= '-1'::integer::numeric AND VALUE <= 5::numeric)
| positive | NULL | CHECK ((VALUE > 0)) | CHECK (VALUE > 0)
| small | NULL | CHECK (((VALUE)::integer < 10)) | CHECK (VALUE::integer < 10)
-- Policies.
CREATE TABLE members (id int, login varchar(20));
= CREATE TABLE
CREATE POLICY p1 ON t USING (true);
= CREATE POLICY
CREATE POLICY p2 ON t USING (v = current_user) WITH CHECK (t.id > 0 AND w = session_user);
= CREATE POLICY
CREATE POLICY p3 ON t USING (u = current_setting('app.tenant')::uuid OR id = nullif(current_setting('app.id', true), '')::int);
= CREATE POLICY
CREATE POLICY p4 ON t USING (id IN (SELECT id FROM members WHERE login = current_user));
= CREATE POLICY
CREATE POLICY p5 ON t USING (EXISTS (SELECT 1 FROM members m JOIN t ON t.id = m.id WHERE m.login = v) AND f);
= CREATE POLICY
CREATE POLICY p6 ON t USING (pg_has_role(current_user, 'pg_monitor', 'member') AND at < now() AND (SELECT max(login) FROM members) = v);
= CREATE POLICY
SELECT policyname, qual, with_check FROM pg_policies ORDER BY 1;
: policyname name | qual text | with_check text
| p1 | true | NULL
| p2 | ((v)::text = CURRENT_USER) | ((id > 0) AND (w = SESSION_USER))
| p3 | ((u = (current_setting('app.tenant'::text))::uuid) OR (id = (NULLIF(current_setting('app.id'::text, true), ''::text))::integer)) | NULL
| p4 | "(id IN ( SELECT members.id\n   FROM members\n  WHERE ((members.login)::text = CURRENT_USER)))" | NULL
| p5 | "((EXISTS ( SELECT 1\n   FROM (members m\n     JOIN t t_1 ON ((t_1.id = m.id)))\n  WHERE ((m.login)::text = (t_1.v)::text))) AND f)" | NULL
| p6 | "(pg_has_role(CURRENT_USER, 'pg_monitor'::name, 'member'::text) AND (at < now()) AND (( SELECT max((members.login)::text) AS max\n   FROM members) = (v)::text))" | NULL
SELECT polname, pg_get_expr(polqual, polrelid), pg_get_expr(polqual, polrelid, true) FROM pg_policy ORDER BY 1;
: polname name | pg_get_expr text | pg_get_expr text
| p1 | true | true
| p2 | ((v)::text = CURRENT_USER) | v::text = CURRENT_USER
| p3 | ((u = (current_setting('app.tenant'::text))::uuid) OR (id = (NULLIF(current_setting('app.id'::text, true), ''::text))::integer)) | u = current_setting('app.tenant'::text)::uuid OR id = NULLIF(current_setting('app.id'::text, true), ''::text)::integer
| p4 | "(id IN ( SELECT members.id\n   FROM members\n  WHERE ((members.login)::text = CURRENT_USER)))" | "(id IN ( SELECT members.id\n   FROM members\n  WHERE members.login::text = CURRENT_USER))"
| p5 | "((EXISTS ( SELECT 1\n   FROM (members m\n     JOIN t t_1 ON ((t_1.id = m.id)))\n  WHERE ((m.login)::text = (t_1.v)::text))) AND f)" | "(EXISTS ( SELECT 1\n   FROM members m\n     JOIN t t_1 ON t_1.id = m.id\n  WHERE m.login::text = t_1.v::text)) AND f"
| p6 | "(pg_has_role(CURRENT_USER, 'pg_monitor'::name, 'member'::text) AND (at < now()) AND (( SELECT max((members.login)::text) AS max\n   FROM members) = (v)::text))" | "pg_has_role(CURRENT_USER, 'pg_monitor'::name, 'member'::text) AND at < now() AND (( SELECT max(members.login::text) AS max\n   FROM members)) = v::text"
-- Triggers.
CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
= CREATE FUNCTION
CREATE TRIGGER g1 BEFORE UPDATE ON members FOR EACH ROW WHEN (OLD.* IS DISTINCT FROM NEW.*) EXECUTE FUNCTION pass();
= CREATE TRIGGER
CREATE TRIGGER g2 BEFORE UPDATE ON members FOR EACH ROW WHEN (OLD.login IS DISTINCT FROM NEW.login AND NEW.login IN ('a', 'b')) EXECUTE FUNCTION pass();
= CREATE TRIGGER
CREATE TRIGGER g3 AFTER INSERT ON t FOR EACH ROW WHEN (NEW.f) EXECUTE FUNCTION pass();
= CREATE TRIGGER
CREATE TRIGGER g4 AFTER UPDATE ON members FOR EACH ROW WHEN (OLD <> NEW OR pg_trigger_depth() = 0) EXECUTE FUNCTION pass();
= CREATE TRIGGER
SELECT pg_get_triggerdef(oid), pg_get_triggerdef(oid, true) FROM pg_trigger WHERE NOT tgisinternal ORDER BY tgname;
: pg_get_triggerdef text | pg_get_triggerdef text
| CREATE TRIGGER g1 BEFORE UPDATE ON public.members FOR EACH ROW WHEN ((old.* IS DISTINCT FROM new.*)) EXECUTE FUNCTION pass() | CREATE TRIGGER g1 BEFORE UPDATE ON members FOR EACH ROW WHEN (old.* IS DISTINCT FROM new.*) EXECUTE FUNCTION pass()
| CREATE TRIGGER g2 BEFORE UPDATE ON public.members FOR EACH ROW WHEN ((((old.login)::text IS DISTINCT FROM (new.login)::text) AND ((new.login)::text = ANY ((ARRAY['a'::character varying, 'b'::character varying])::text[])))) EXECUTE FUNCTION pass() | CREATE TRIGGER g2 BEFORE UPDATE ON members FOR EACH ROW WHEN (old.login::text IS DISTINCT FROM new.login::text AND (new.login::text = ANY (ARRAY['a'::character varying, 'b'::character varying]::text[]))) EXECUTE FUNCTION pass()
| CREATE TRIGGER g3 AFTER INSERT ON public.t FOR EACH ROW WHEN (new.f) EXECUTE FUNCTION pass() | CREATE TRIGGER g3 AFTER INSERT ON t FOR EACH ROW WHEN (new.f) EXECUTE FUNCTION pass()
| CREATE TRIGGER g4 AFTER UPDATE ON public.members FOR EACH ROW WHEN (((old.* <> new.*) OR (pg_trigger_depth() = 0))) EXECUTE FUNCTION pass() | CREATE TRIGGER g4 AFTER UPDATE ON members FOR EACH ROW WHEN (old.* <> new.* OR pg_trigger_depth() = 0) EXECUTE FUNCTION pass()
SELECT action_condition FROM information_schema.triggers ORDER BY trigger_name;
: action_condition character varying
| (old.* IS DISTINCT FROM new.*)
| (((old.login)::text IS DISTINCT FROM (new.login)::text) AND ((new.login)::text = ANY ((ARRAY['a'::character varying, 'b'::character varying])::text[])))
| new.f
| ((old.* <> new.*) OR (pg_trigger_depth() = 0))
-- Partitions, exclusion constraints and statistics.
CREATE TABLE events (at timestamp, kind varchar(9), n bigint, CHECK (kind IN ('a', 'b'))) PARTITION BY RANGE (lower(kind), (n + 1), (at::date));
= CREATE TABLE
CREATE TABLE first_events PARTITION OF events FOR VALUES FROM ('a', -1, '2020-1-1') TO ('b', 5, MAXVALUE);
= CREATE TABLE
SELECT pg_get_partkeydef('events'::regclass), pg_get_expr(relpartbound, oid), pg_get_constraintdef((SELECT c.oid FROM pg_constraint c WHERE conrelid = 'first_events'::regclass)) FROM pg_class WHERE relname = 'first_events';
: pg_get_partkeydef text | pg_get_expr text | pg_get_constraintdef text
| RANGE (lower((kind)::text), ((n + 1)), ((at)::date)) | FOR VALUES FROM ('a', '-1', '2020-01-01') TO ('b', '5', MAXVALUE) | CHECK (((kind)::text = ANY ((ARRAY['a'::character varying, 'b'::character varying])::text[])))
CREATE TABLE stays (a date, b date, kind varchar(9), CONSTRAINT apart EXCLUDE USING gist (daterange(a, b, '[]') WITH &&) WHERE (kind <> 'void'));
= CREATE TABLE
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conname = 'apart';
: pg_get_constraintdef text | pg_get_constraintdef text
| EXCLUDE USING gist (daterange(a, b, '[]'::text) WITH &&) WHERE (((kind)::text <> 'void'::text)) | EXCLUDE USING gist (daterange(a, b, '[]'::text) WITH &&) WHERE (kind::text <> 'void'::text)
CREATE STATISTICS kinds ON lower(kind), (b - a + 1) FROM stays;
= CREATE STATISTICS
SELECT pg_get_statisticsobjdef(oid) FROM pg_statistic_ext;
: pg_get_statisticsobjdef text
| CREATE STATISTICS public.kinds ON lower(kind::text), (b - a + 1) FROM stays
