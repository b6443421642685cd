SELECT '\132'::"char" AS a, '\200'::"char"::text AS b, '\000'::"char" AS c, '\13'::"char" AS d, 'ü'::"char"::int AS e, 114::"char" AS f;
: a "char" | b text | c "char" | d "char" | e integer | f "char"
| Z | \200 | "" | \ | -61 | r
SELECT 200::"char";
! 22003
SELECT x'1f'::int, x''::text AS empty;
: int4 integer | empty text
| 31 | ""
SELECT timestamptz '2021-03-04 05:06 h3';
! 22007
SELECT timestamptz '2021-03-04 05:06 x3';
: timestamptz timestamp with time zone
| 2021-03-04 08:06:00+00
SELECT interval 'P1.5e2D'::text AS a, interval 'PT2000000000.123456789H'::text AS b;
: a text | b text
| 150 days | 2000000000:07:24.44418
SELECT interval 'P2e15D';
! 22015
SELECT date_bin('150000000 days', timestamp '2021-03-04', timestamp '2021-01-01');
! 22008
-- The squares have more digits than a numeric holds, and decide the rounding.
SELECT trim_scale(var_samp(x) * 1e1000) FROM (VALUES (0), (3e-500 - 1e-16000)) v (x);
: trim_scale numeric
| 4
