CREATE TABLE samples (id int PRIMARY KEY, i int, n numeric, f float8, t text, b bool, d interval);
= CREATE TABLE
INSERT INTO samples VALUES (1, 1, 1.5, 0.5, 'b', true, '1 day'), (2, 2, 2.25, 2, 'a', false, '1 mon'), (3, 7, -1, 8, 'B', true, '1 hour'), (4, NULL, NULL, NULL, NULL, NULL, NULL);
= INSERT 0 4

SELECT count(*), count(i), sum(i::int2), sum(i), sum(i::int8), sum(n), sum(f::float4), sum(f), sum(d) FROM samples;
: count bigint | count bigint | sum bigint | sum bigint | sum numeric | sum numeric | sum real | sum double precision | sum interval
| 4 | 3 | 10 | 10 | 10 | 2.75 | 10.5 | 10.5 | 1 mon 1 day 01:00:00
SELECT avg(i), avg(i::int8), avg(n), avg(f::float4), avg(f), avg(d) FROM samples;
: avg numeric | avg numeric | avg numeric | avg double precision | avg double precision | avg interval
| 3.3333333333333333 | 3.3333333333333333 | 0.91666666666666666667 | 3.5 | 3.5 | 10 days 08:20:00
SELECT min(i), max(n), min(t), max(t::varchar), min(d), max(ARRAY[i]), max(date '2024-01-01' + i) FROM samples;
: min integer | max numeric | min text | max text | min interval | max integer[] | max date
| 1 | 2.25 | B | b | 01:00:00 | {NULL} | 2024-01-08
SELECT bool_and(b), bool_or(b), every(b), bit_and(i), bit_or(i), bit_xor(i) FROM samples;
: bool_and boolean | bool_or boolean | every boolean | bit_and integer | bit_or integer | bit_xor integer
| f | t | f | 0 | 7 | 4
SELECT count(*), sum(i), avg(n), avg(f), min(t), bool_and(b), string_agg(t, ','), array_agg(i), json_agg(i), jsonb_object_agg(t, i), var_pop(i), corr(i, f), regr_count(i, f) FROM samples WHERE id > 9;
: count bigint | sum bigint | avg numeric | avg double precision | min text | bool_and boolean | string_agg text | array_agg integer[] | json_agg json | jsonb_object_agg jsonb | var_pop numeric | corr double precision | regr_count bigint
| 0 | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | 0
SELECT sum(9223372036854775807), sum(2147483647), avg(9223372036854775807) FROM samples;
: sum numeric | sum bigint | avg numeric
| 36893488147419103228 | 8589934588 | 9223372036854775807
SELECT sum(1e308::float8) FROM samples;
! 22003
SELECT sum(t) FROM samples;
! 42883
SELECT max(b) FROM samples;
! 42883
SELECT sum('1') FROM samples;
! 42725
SELECT sum(x), avg(x), max(x), var_pop(x), var_pop(x::float8) FROM (VALUES (1.0), ('infinity')) v (x);
: sum numeric | avg numeric | max numeric | var_pop numeric | var_pop double precision
| Infinity | Infinity | Infinity | NaN | NaN

SELECT string_agg(t, ', ' ORDER BY id), string_agg(t, NULL ORDER BY id), string_agg(t::bytea, '\x00' ORDER BY id), array_agg(i ORDER BY id), array_agg(ARRAY[id, i] ORDER BY id) FROM samples;
: string_agg text | string_agg text | string_agg bytea | array_agg integer[] | array_agg integer[]
| b, a, B | baB | \x6200610042 | {1,2,7,NULL} | {{1,1},{2,2},{3,7},{4,NULL}}
SELECT array_agg(a) FROM (VALUES (ARRAY[1]), (ARRAY[1, 2])) v (a);
! 2202E
SELECT array_agg(NULL::int[]);
! 22004
SELECT json_agg(t ORDER BY id), jsonb_agg(n ORDER BY id), json_agg(ROW(id) ORDER BY id), json_object_agg(id, t ORDER BY id), jsonb_object_agg(id % 2, i ORDER BY id) FROM samples;
: json_agg json | jsonb_agg jsonb | json_agg json | json_object_agg json | jsonb_object_agg jsonb
| ["b", "a", "B", null] | [1.5, 2.25, -1, null] | "[{\"f1\":1}, \n {\"f1\":2}, \n {\"f1\":3}, \n {\"f1\":4}]" | { "1" : "b", "2" : "a", "3" : "B", "4" : null } | {"0": null, "1": 7}
SELECT jsonb_object_agg(t, id) FROM samples;
! 22023

SELECT var_pop(i), variance(i), stddev_pop(n), stddev(n), var_samp(f), stddev_pop(f) FROM samples;
: var_pop numeric | variance numeric | stddev_pop numeric | stddev numeric | var_samp double precision | stddev_pop double precision
| 6.8888888888888889 | 10.3333333333333333 | 1.3894443333777556 | 1.7017148213885114 | 15.75 | 3.24037034920393
SELECT var_pop(i), var_samp(i), stddev_pop(f), stddev_samp(f) FROM samples WHERE id = 1;
: var_pop numeric | var_samp numeric | stddev_pop double precision | stddev_samp double precision
| 0 | NULL | 0 | NULL
SELECT corr(i, f), covar_pop(i, f), covar_samp(i, f), regr_slope(i, f), regr_intercept(i, f), regr_r2(i, f), corr(1, f) FROM samples;
: corr double precision | covar_pop double precision | covar_samp double precision | regr_slope double precision | regr_intercept double precision | regr_r2 double precision | corr double precision
| 0.9994237971287662 | 8.5 | 12.75 | 0.8095238095238095 | 0.5 | 0.9988479262672812 | NULL
SELECT regr_count(i, f), regr_avgx(i, f), regr_avgy(i, f), regr_sxx(i, f), regr_syy(i, f), regr_sxy(i, f) FROM samples;
: regr_count bigint | regr_avgx double precision | regr_avgy double precision | regr_sxx double precision | regr_syy double precision | regr_sxy double precision
| 3 | 3.5 | 3.3333333333333335 | 31.5 | 20.666666666666664 | 25.5

SELECT percentile_cont(0.75) WITHIN GROUP (ORDER BY i), percentile_cont(0.25) WITHIN GROUP (ORDER BY d), percentile_cont(ARRAY[0, NULL, 1]) WITHIN GROUP (ORDER BY f DESC) FROM samples;
: percentile_cont double precision | percentile_cont interval | percentile_cont double precision[]
| 4.5 | 12:30:00 | {8,NULL,0.5}
SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY t), percentile_disc(ARRAY[0, 0.34]) WITHIN GROUP (ORDER BY n), mode() WITHIN GROUP (ORDER BY b), mode() WITHIN GROUP (ORDER BY i) FROM samples;
: percentile_disc text | percentile_disc numeric[] | mode boolean | mode integer
| a | {-1,1.5} | t | 1
SELECT percentile_cont(1.5) WITHIN GROUP (ORDER BY i) FROM samples;
! 22003

-- A window takes a result after each row.
SELECT id, sum(n) OVER w, avg(i) OVER w, string_agg(t, '') OVER w, jsonb_agg(i) OVER w FROM samples WINDOW w AS (ORDER BY id) ORDER BY id;
: id integer | sum numeric | avg numeric | string_agg text | jsonb_agg jsonb
| 1 | 1.5 | 1.00000000000000000000 | b | [1]
| 2 | 3.75 | 1.5000000000000000 | ba | [1, 2]
| 3 | 2.75 | 3.3333333333333333 | baB | [1, 2, 7]
| 4 | 2.75 | 3.3333333333333333 | baB | [1, 2, 7, null]

-- The rank that a further row would have.
SELECT rank(2) WITHIN GROUP (ORDER BY a), dense_rank(2, 'b') WITHIN GROUP (ORDER BY a, b DESC), percent_rank(1.5) WITHIN GROUP (ORDER BY a DESC),
  cume_dist(NULL) WITHIN GROUP (ORDER BY a NULLS FIRST), percent_rank(1) WITHIN GROUP (ORDER BY a) FILTER (WHERE false)
  FROM (VALUES (1, 'a'), (1, 'a'), (2, NULL), (2, 'b'), (NULL, 'c')) v (a, b);
: rank bigint | dense_rank bigint | percent_rank double precision | cume_dist double precision | percent_rank double precision
| 3 | 3 | 0.6 | 0.3333333333333333 | 0
SELECT rank(1, 2) WITHIN GROUP (ORDER BY a) FROM (VALUES (1)) v (a);
! 42883
