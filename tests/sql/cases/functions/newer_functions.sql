-- UUIDs
SELECT uuid_extract_version(uuidv4()), uuid_extract_version(uuidv7()), uuid_extract_version(gen_random_uuid()), uuid_extract_version('11111111-1111-1111-1111-111111111111'), uuid_extract_version('11111111-1111-5111-8111-111111111111');
: uuid_extract_version smallint | uuid_extract_version smallint | uuid_extract_version smallint | uuid_extract_version smallint | uuid_extract_version smallint
| 4 | 7 | 4 | NULL | 5
SELECT uuid_extract_timestamp('C232AB00-9414-11EC-B3C8-9F6BDECED846'), uuid_extract_timestamp('017F22E2-79B0-7CC3-98C4-DC0C0C07398F'), uuid_extract_timestamp(uuidv4()), uuid_extract_timestamp('017F22E2-79B0-7CC3-18C4-DC0C0C07398F'), uuid_extract_timestamp('00000009-0000-1000-8000-000000000000');
: uuid_extract_timestamp timestamp with time zone | uuid_extract_timestamp timestamp with time zone | uuid_extract_timestamp timestamp with time zone | uuid_extract_timestamp timestamp with time zone | uuid_extract_timestamp timestamp with time zone
| 2022-02-22 19:22:22+00 | 2022-02-22 19:22:22+00 | NULL | NULL | 1582-10-15 00:00:00+00
SELECT uuid_extract_timestamp(uuidv7()) BETWEEN now() - interval '1 s' AND now() + interval '1 hour', uuid_extract_timestamp(uuidv7(shift => '-2 days')) BETWEEN now() - interval '49 hours' AND now() - interval '47 hours';
: ?column? boolean | ?column? boolean
| t | t
SELECT bool_and(id > previous) FROM (SELECT id, lag(id) OVER (ORDER BY n) AS previous FROM (SELECT n, uuidv7() AS id FROM generate_series(1, 2000) n));
: bool_and boolean
| t
SELECT uuidv7('-100 years');
! 22008
SELECT uuidv7('10000 years');
! 22008
CREATE TABLE events (id uuid PRIMARY KEY DEFAULT uuidv7(), at timestamptz GENERATED ALWAYS AS (uuid_extract_timestamp(id)) STORED, g int, b bytea, t text);
= CREATE TABLE
INSERT INTO events (g, b, t) VALUES (1, '\x02', NULL), (1, '\x0100', 'a'), (2, NULL, NULL), (3, '', 'b');
= INSERT 0 4
SELECT count(DISTINCT id), count(at) FROM events;
: count bigint | count bigint
| 4 | 4
-- Aggregates
SELECT g, any_value(t), any_value(ARRAY[g]), any_value(g ORDER BY b) FILTER (WHERE t IS NOT NULL), min(b), max(b), min(ROW(t, g)), max(ROW(g, t)) FROM events GROUP BY g ORDER BY g;
: g integer | any_value text | any_value integer[] | any_value integer | min bytea | max bytea | min record | max record
| 1 | a | {1} | 1 | \x0100 | \x02 | (a,1) | (1,)
| 2 | NULL | {2} | NULL | NULL | NULL | (,2) | (2,)
| 3 | b | {3} | 3 | \x | \x | (b,3) | (3,b)
SELECT any_value(g ORDER BY g DESC), any_value(DISTINCT t), min(b), max(b) FROM events;
: any_value integer | any_value text | min bytea | max bytea
| 3 | a | \x | \x02
SELECT n, any_value(nullif(n, 2)) OVER (ORDER BY n ROWS 1 PRECEDING) FROM generate_series(1, 4) n ORDER BY n;
: n integer | any_value integer
| 1 | 1
| 2 | 1
| 3 | 3
| 4 | 3
SELECT any_value('a');
! 42804
CREATE TYPE pair AS (a int, b text);
= CREATE TYPE
SELECT min(p), max(p), count(*) FROM (VALUES (ROW(1, 'b')::pair), (ROW(1, 'a')::pair)) t (p);
: min record | max record | count bigint
| (1,a) | (1,b) | 2
-- Input
CREATE DOMAIN positive AS int NOT NULL CHECK (VALUE > 0);
= CREATE DOMAIN
CREATE TYPE mood AS ENUM ('sad');
= CREATE TYPE
SELECT v, t, pg_input_is_valid(v, t), (pg_input_error_info(v, t)).sql_error_code FROM (VALUES ('1', 'int'), ('x', 'int'), ('99999', 'int2'), ('abc', 'varchar(2)'), ('ab ', 'char(2)'), ('123.4', 'numeric(3,1)'), ('2020-02-30', 'date'), ('{1,x}', 'int[]'), ('{abc}', 'varchar(2)[]'), ('{', 'jsonb'), ('$ +', 'jsonpath'), ('sad', 'mood'), ('x', 'mood'), ('x', 'positive'), ('(1,a)', 'pair'), ('(a,a)', 'pair'), ('events', 'regclass'), ('nothing', 'regclass'), ('nothing', 'regtype'), ('10', 'bit(3)'), ('[2,1]', 'int4range'), ('(,,,,)', 'events'), ('1', 'interval day'), (NULL, 'int'), ('1', NULL)) c (v, t);
: v text | t text | pg_input_is_valid boolean | sql_error_code text
| 1 | int | t | NULL
| x | int | f | 22P02
| 99999 | int2 | f | 22003
| abc | varchar(2) | f | 22001
| "ab " | char(2) | t | NULL
| 123.4 | numeric(3,1) | f | 22003
| 2020-02-30 | date | f | 22008
| {1,x} | int[] | f | 22P02
| {abc} | varchar(2)[] | f | 22001
| { | jsonb | f | 22P02
| $ + | jsonpath | f | 42601
| sad | mood | t | NULL
| x | mood | f | 22P02
| x | positive | f | 22P02
| (1,a) | pair | t | NULL
| (a,a) | pair | f | 22P02
| events | regclass | t | NULL
| nothing | regclass | f | 42P01
| nothing | regtype | f | 42704
| 10 | bit(3) | f | 22026
| [2,1] | int4range | f | 22000
| (,,,,) | events | t | NULL
| 1 | interval day | t | NULL
| NULL | int | NULL | NULL
| 1 | NULL | NULL | NULL
SELECT v, pg_input_is_valid(v, 'positive'), pg_input_is_valid('{' || v || ',NULL}', 'positive[]'), pg_input_is_valid(v, 'mood'), pg_input_is_valid(v, 'varchar(2)'), pg_input_is_valid(v, 'date'), pg_input_is_valid(v, 'jsonb') FROM unnest(ARRAY['1', '0', 'sad', '2020-01-02', NULL]) v;
: v text | pg_input_is_valid boolean | pg_input_is_valid boolean | pg_input_is_valid boolean | pg_input_is_valid boolean | pg_input_is_valid boolean | pg_input_is_valid boolean
| 1 | t | f | f | t | f | t
| 0 | f | f | f | t | f | t
| sad | f | f | t | f | f | f
| 2020-01-02 | f | f | f | f | t | f
| NULL | NULL | NULL | NULL | NULL | NULL | NULL
SELECT * FROM pg_input_error_info('42000000000', 'integer');
: message text | detail text | hint text | sql_error_code text
| value "42000000000" is out of range for type integer | NULL | NULL | 22003
SELECT * FROM pg_input_error_info('1234.567', 'numeric(7,4)');
: message text | detail text | hint text | sql_error_code text
| numeric field overflow | A field with precision 7, scale 4 must round to an absolute value less than 10^3. | NULL | 22003
SELECT * FROM pg_input_error_info(value => '1', type_name => 'int');
: message text | detail text | hint text | sql_error_code text
| NULL | NULL | NULL | NULL
SELECT pg_input_error_info('x', 'bool');
: pg_input_error_info record
| ("invalid input syntax for type boolean: ""x""",,,22P02)
SELECT pg_input_is_valid('1', 'nothing');
! 42704
SELECT pg_input_is_valid('1', 'int(');
! 42601
CREATE TABLE texts (t text CHECK (pg_input_is_valid(t, 'numeric(3,1)')));
= CREATE TABLE
INSERT INTO texts VALUES ('1.5');
= INSERT 0 1
INSERT INTO texts VALUES ('100');
! 23514
CREATE DOMAIN small AS positive;
= CREATE DOMAIN
SELECT pg_basetype('small'), pg_basetype('int'), pg_basetype('positive[]'), pg_basetype(1), pg_basetype('events');
: pg_basetype regtype | pg_basetype regtype | pg_basetype regtype | pg_basetype regtype | pg_basetype regtype
| integer | integer | positive[] | NULL | events
SELECT to_regtypemod('varchar(5)'), to_regtypemod('int'), to_regtypemod('numeric(3,1)[]'), to_regtypemod('nothing'), to_regtypemod('timestamp(2)'), to_regtypemod('bit'), to_regtypemod('events');
: to_regtypemod integer | to_regtypemod integer | to_regtypemod integer | to_regtypemod integer | to_regtypemod integer | to_regtypemod integer | to_regtypemod integer
| 9 | -1 | 196613 | NULL | 2 | 1 | -1
SELECT jsonb_populate_record_valid(NULL::pair, '{"a":1}'), jsonb_populate_record_valid(NULL::pair, '{"a":"x"}'), jsonb_populate_record_valid(NULL::pair, NULL);
: jsonb_populate_record_valid boolean | jsonb_populate_record_valid boolean | jsonb_populate_record_valid boolean
| t | f | NULL
SELECT jsonb_populate_record_valid(NULL::pair, '[]');
: jsonb_populate_record_valid boolean
| f
-- Arrays
SELECT array_sort(ARRAY[3, NULL, 1]), array_sort(ARRAY[3, NULL, 1], true), array_sort(ARRAY[3, NULL, 1], true, false), array_sort(ARRAY[3, NULL, 1], false, true), array_sort('[2:4]={b,B,a}'::text[]), array_sort('{{2,1},{1,NULL},{1,3}}'::int[], descending => true), array_sort('{}'::int[]), array_sort(ARRAY[1.0, 1.00, 0.5]);
: array_sort integer[] | array_sort integer[] | array_sort integer[] | array_sort integer[] | array_sort text[] | array_sort integer[] | array_sort integer[] | array_sort numeric[]
| {1,3,NULL} | {NULL,3,1} | {3,1,NULL} | {NULL,1,3} | [2:4]={B,a,b} | {{2,1},{1,NULL},{1,3}} | {} | {0.5,1.0,1.00}
SELECT array_sort(ARRAY['b', 'B', 'a', NULL] COLLATE "en-x-icu"), array_sort(ARRAY[['b', 'B'], ['B', 'a'], ['a', 'a']] COLLATE "en-x-icu", true);
: array_sort text[] | array_sort text[]
| {a,b,B,NULL} | {{B,a},{b,B},{a,a}}
SELECT array_sort(ARRAY['1'::json, '2']);
! 0A000
SELECT array_reverse('[2:4]={1,NULL,3}'::int[]), array_reverse('{{1,2},{3,4}}'::int[]), array_reverse('{}'::int[]);
: array_reverse integer[] | array_reverse integer[] | array_reverse integer[]
| [2:4]={3,NULL,1} | {{3,4},{1,2}} | {}
SELECT array_sample('{1,2}'::int[], 3);
! 22023
SELECT array_sample('{1,2}'::int[], 0), array_sample('{}'::int[], 0), array_shuffle('{}'::int[]), array_sort(array_shuffle('[3:6]={1,2,3,4}'::int[])), array_dims(array_sample('[3:5][2:3]={{1,2},{3,4},{5,6}}'::int[], 2));
: array_sample integer[] | array_sample integer[] | array_shuffle integer[] | array_sort integer[] | array_dims text
| {} | {} | {} | [3:6]={1,2,3,4} | [1:2][2:3]
-- Random values, which a seed makes repeatable
SELECT setseed(0.5) IS NULL;
: ?column? boolean
| f
SELECT random(1, 6), random(-5000000000, 5000000000), random(min => 7, max => 7), random(-9223372036854775808, 9223372036854775807), random(0, 1) FROM generate_series(1, 3);
: random integer | random bigint | random integer | random bigint | random integer
| 2 | -2190010439 | 7 | 2723082800507368018 | 1
| 2 | -2316527495 | 7 | 267897317804600502 | 1
| 4 | 2813612133 | 7 | 712042813978545959 | 1
SELECT random(0, 1.00), random(-1e20, 1e20), random(0.123456789012345678901234567890, 5), random(1.5, 1.50), random(0, 9999.0), random(0.0001, 0.0003) FROM generate_series(1, 3);
: random numeric | random numeric | random numeric | random numeric | random numeric | random numeric
| 0.56 | 63264115534795610743 | 3.369469214072873072887694014604 | 1.50 | 7722.6 | 0.0001
| 0.78 | 62713483002482881746 | 1.100956906945584241627666448319 | 1.50 | 2064.0 | 0.0001
| 0.43 | 22359839384919183795 | 3.795774317914348742737040537748 | 1.50 | 7697.2 | 0.0001
SELECT round(random_normal()::numeric, 10), round(random_normal(10, 0.5)::numeric, 10), random_normal(stddev => 0);
: round numeric | round numeric | random_normal double precision
| 1.6229045646 | 9.8603987955 | 0
SELECT random(2, 1);
! 22023
SELECT random(0, 'NaN'::numeric);
! 22023
SELECT random('-inf'::numeric, 0);
! 22023
-- Time
SET timezone = 'America/New_York';
= SET
SELECT date_add('2021-10-31 00:00+02', '1 day', 'Europe/Warsaw'), date_add('2021-11-07 00:00', '1 day'), date_subtract('2021-11-01 00:00+01', '1 day', 'Europe/Warsaw'), date_subtract('2021-11-08 00:00', '1 day');
: date_add timestamp with time zone | date_add timestamp with time zone | date_subtract timestamp with time zone | date_subtract timestamp with time zone
| 2021-10-31 19:00:00-04 | 2021-11-08 00:00:00-05 | 2021-10-30 18:00:00-04 | 2021-11-07 00:00:00-04
SELECT date_add(now(), '1 day', 'Nowhere');
! 22023
SELECT generate_series('2021-10-30 00:00+02'::timestamptz, '2021-11-01 00:00+01', '1 day', 'Europe/Warsaw');
: generate_series timestamp with time zone
| 2021-10-29 18:00:00-04
| 2021-10-30 18:00:00-04
| 2021-10-31 19:00:00-04
SELECT timestamptz '2020-01-01 12:00+00' AT LOCAL, timestamp '2020-01-01 12:00' AT LOCAL, timezone(timestamp '2020-01-01 12:00'), timestamp '2020-01-01 12:00' AT LOCAL AT TIME ZONE 'UTC' + '1 hour', pg_typeof(timetz '12:00+00' AT LOCAL), date '2020-01-01' AT LOCAL;
: timezone timestamp without time zone | timezone timestamp with time zone | timezone timestamp with time zone | ?column? timestamp without time zone | pg_typeof regtype | timezone timestamp without time zone
| 2020-01-01 07:00:00 | 2020-01-01 12:00:00-05 | 2020-01-01 12:00:00-05 | 2020-01-01 18:00:00 | time with time zone | 2020-01-01 00:00:00
RESET timezone;
= RESET
SELECT extract(week FROM interval '20 days'), extract(week FROM interval '-13 days'), date_part('week', interval '1 year 7 days');
: extract numeric | extract numeric | date_part double precision
| 2 | -1 | 1
SELECT '+infinity'::timestamp, '+infinity'::date, '+Infinity'::timestamptz;
: timestamp timestamp without time zone | date date | timestamptz timestamp with time zone
| infinity | infinity | infinity
SELECT to_timestamp('2020-01-02 03:04 EST', 'YYYY-MM-DD HH24:MI TZ'), to_timestamp('2020-01-02 03:04 -05:30', 'YYYY-MM-DD HH24:MI OF'), to_timestamp('2020-01-02 03:04 +02', 'YYYY-MM-DD HH24:MI tz'), to_timestamp('2020-07-02 03:04 MSK24', 'YYYY-MM-DD HH24:MI TZSS'), to_timestamp('2020-01-02T03:04Z', 'YYYY-MM-DD"T"HH24:MITZ');
: to_timestamp timestamp with time zone | to_timestamp timestamp with time zone | to_timestamp timestamp with time zone | to_timestamp timestamp with time zone | to_timestamp timestamp with time zone
| 2020-01-02 08:04:00+00 | 2020-01-02 08:34:00+00 | 2020-01-02 01:04:00+00 | 2020-07-02 00:04:24+00 | 2020-01-02 03:04:00+00
SELECT to_timestamp('2020-01-02 03:04 JUNK', 'YYYY-MM-DD HH24:MI TZ');
! 22007
-- Numbers and bytes
SELECT to_bin(10), to_bin(-1), to_bin(-1::int8), to_oct(64), to_oct(-1), to_oct(-1::int8);
: to_bin text | to_bin text | to_bin text | to_oct text | to_oct text | to_oct text
| 1010 | 11111111111111111111111111111111 | 1111111111111111111111111111111111111111111111111111111111111111 | 100 | 37777777777 | 1777777777777777777777
SELECT x, round(erf(x)::numeric, 13), round(erfc(x)::numeric, 13) FROM unnest('{0,0.5,-1,30,inf,-inf,nan}'::float8[]) x;
: x double precision | round numeric | round numeric
| 0 | 0.0000000000000 | 1.0000000000000
| 0.5 | 0.5204998778130 | 0.4795001221870
| -1 | -0.8427007929497 | 1.8427007929497
| 30 | 1.0000000000000 | 0.0000000000000
| Infinity | 1.0000000000000 | 0.0000000000000
| -Infinity | -1.0000000000000 | 2.0000000000000
| NaN | NaN | NaN
SELECT x, round(gamma(x)::numeric, 12), round(lgamma(x)::numeric, 12) FROM unnest('{1,0.5,5,-1.5,inf,nan}'::float8[]) x;
: x double precision | round numeric | round numeric
| 1 | 1.000000000000 | 0.000000000000
| 0.5 | 1.772453850906 | 0.572364942925
| 5 | 24.000000000000 | 3.178053830348
| -1.5 | 2.363271801207 | 0.860047015376
| Infinity | Infinity | Infinity
| NaN | NaN | NaN
SELECT gamma(0);
! 22003
SELECT gamma(-1);
! 22003
SELECT gamma(200);
! 22003
SELECT gamma(-200.5);
! 22003
SELECT gamma('-inf');
! 22003
SELECT lgamma(0);
! 22003
SELECT lgamma('-inf');
: lgamma double precision
| Infinity
SELECT crc32(''), crc32('The quick brown fox'), crc32c(''), crc32c('The quick brown fox'), reverse('\x0102ff'::bytea), reverse('ab');
: crc32 bigint | crc32 bigint | crc32c bigint | crc32c bigint | reverse bytea | reverse text
| 0 | 3074782430 | 0 | 1400790260 | \xff0201 | ba
SELECT 258::int2::bytea, (-2)::bytea, 1::int8::bytea, '\x'::bytea::int, '\xff'::bytea::int2, '\xffff'::bytea::int2, '\xffffffff'::bytea::int8, '\x8000000000000000'::bytea::int8, int4('\x01'::bytea);
: bytea bytea | bytea bytea | bytea bytea | int4 integer | int2 smallint | int2 smallint | int8 bigint | int8 bigint | int4 integer
| \x0102 | \xfffffffe | \x0000000000000001 | 0 | 255 | -1 | 4294967295 | -9223372036854775808 | 1
SELECT '\x010203'::bytea::int2;
! 22003
SELECT pg_size_bytes('5 B');
: pg_size_bytes bigint
| 5
-- Text and JSON
SELECT casefold('AbÄß'::text COLLATE "C"), casefold('AbÄßΣςẞİıſǅﬁᏸᎠꭰᾼ' COLLATE "und-x-icu"), casefold('Iİ' COLLATE "tr-x-icu");
: casefold text | casefold text | casefold text
| abÄß | abässσσssi̇ısǆfiᏰᎠᎠαι | ıi
SELECT unicode_assigned('aä€😀'), unicode_assigned(U&'\0378'), unicode_assigned(U&'\E000'), unicode_assigned(U&'\FFFF'), unicode_assigned(''), unicode_version();
: unicode_assigned boolean | unicode_assigned boolean | unicode_assigned boolean | unicode_assigned boolean | unicode_assigned boolean | unicode_version text
| t | f | t | f | t | 16.0
SELECT json_strip_nulls('[1,null,{"a":null,"b":[null]}]', true), jsonb_strip_nulls('[null,{"a":null}]', strip_in_arrays => true), jsonb_strip_nulls('[null]', false), json_strip_nulls('null', true);
: json_strip_nulls json | jsonb_strip_nulls jsonb | jsonb_strip_nulls jsonb | json_strip_nulls json
| [1,{"b":[]}] | [{}] | [null] | null
SELECT 'null'::jsonb::int, 'null'::jsonb::bool, 'null'::jsonb::numeric, 'null'::jsonb::float8;
: int4 integer | bool boolean | numeric numeric | float8 double precision
| NULL | NULL | NULL | NULL
SELECT regexp_replace(string => 'aXa', pattern => 'a', replacement => 'b', flags => 'g'), regexp_like(string => 'a', pattern => 'A', flags => 'i'), regexp_count(string => 'aa', pattern => 'a', start => 2), regexp_substr('abab', 'a.', start => 1, "N" => 2), regexp_replace('aaa', 'a', 'b', start => 2);
: regexp_replace text | regexp_like boolean | regexp_count integer | regexp_substr text | regexp_replace text
| bXb | t | 1 | ab | aba
SELECT pg_input_is_valid('{"(,,,,)"}', 'events[]'), pg_input_is_valid('(1)', 'events');
: pg_input_is_valid boolean | pg_input_is_valid boolean
| t | f
