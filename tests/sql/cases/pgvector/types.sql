SELECT '[1]'::vector;
! 42704

CREATE EXTENSION vector;
= CREATE EXTENSION

SELECT ' [ 1.5 , -0, +3e2, .25 ] '::vector;
: vector vector
| [1.5,-0,300,0.25]

SELECT '[0.1,123456e-3,1e-46]'::vector;
: vector vector
| [0.1,123.456,0]

SELECT '[1000000,1e-5,1.5e15]'::vector;
: vector vector
| [1e+06,1e-05,1.5e+15]

SELECT '[]'::vector;
! 22000

SELECT '[1,]'::vector;
! 22P02

SELECT '[1 2]'::vector;
! 22P02

SELECT '1,2'::vector;
! 22P02

SELECT '[1,2]x'::vector;
! 22P02

SELECT '[nan]'::vector;
! 22000

SELECT '[-inf]'::vector;
! 22000

SELECT '[4e38]'::vector;
! 22003

SELECT '[65519]'::vector;
: vector vector
| [65519]

SELECT '[1,2]'::vector(3);
! 22000

SELECT '[1]'::vector(0);
! 22023

SELECT '[1]'::vector(16001);
! 22023

SELECT '[1]'::vector(1,2);
! 22023

SELECT '{"[1,2]","[3,4]"}'::vector(2)[];
: vector vector[]
| {"[1,2]","[3,4]"}

SELECT array_fill(1, ARRAY[16001])::vector;
! 54000

SELECT a <-> b, a <#> b, a <=> b, a <+> b, inner_product(a, b), l2_distance(a, b), cosine_distance(a, b), l1_distance(a, b) FROM (VALUES ('[1,2,3]'::vector, '[4,-6,8]'::vector), ('[0,0]', '[1,1]'), ('[1]', NULL)) v(a, b);
: ?column? double precision | ?column? double precision | ?column? double precision | ?column? double precision | inner_product double precision | l2_distance double precision | cosine_distance double precision | l1_distance double precision
| 9.899494936611665 | -16 | 0.602966666411628 | 16 | 16 | 9.899494936611665 | 0.602966666411628 | 16
| 1.4142135623730951 | -0 | NaN | 2 | 0 | 1.4142135623730951 | NaN | 2
| NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL

SELECT array_agg(n % 7)::vector <-> array_agg(n % 5)::vector AS l2, array_agg(n % 7)::vector <=> array_agg(n % 5)::vector AS cosine FROM generate_series(1, 100) n;
: l2 double precision | cosine double precision
| 26.814175355583846 | 0.33790989686818085

SELECT '[1,2]'::vector <-> '[1]';
! 22000

SELECT 1 - ('[1,0]'::vector<=>'[0,1]'), '[1,0]'::vector <=> '[0,1]' < 2, 3 > '[1,0]'::vector <+> '[0,1]', '[1]'::vector + '[2]' <-> '[0]';
: ?column? double precision | ?column? boolean | ?column? boolean | ?column? double precision
| 0 | t | t | 3

SELECT a + b, a - b, a * b, a || b, a < b, a = b FROM (VALUES ('[1,2]'::vector, '[3,-4]'::vector)) v(a, b);
: ?column? vector | ?column? vector | ?column? vector | ?column? vector | ?column? boolean | ?column? boolean
| [4,-2] | [-2,6] | [3,-8] | [1,2,3,-4] | t | f

SELECT '[60000]'::vector + '[60000]';
: ?column? vector
| [120000]

SELECT '[1e-7]'::vector * '[1e-7]';
: ?column? vector
| [1e-14]

SELECT v FROM unnest('{"[1,2]","[1]","[-1,5]","[0.5]","[-2]"}'::vector[]) v ORDER BY v;
: v vector
| [-2]
| [-1,5]
| [0.5]
| [1]
| [1,2]

SELECT vector_dims(v), l2_normalize(v), binary_quantize(v), subvector(v, 2, 5), subvector(v, -1, 3), v::real[], v::sparsevec, to_json(v) FROM (VALUES ('[3,0,-4]'::vector), ('[0,0]')) t(v);
: vector_dims integer | l2_normalize vector | binary_quantize bit | subvector vector | subvector vector | v real[] | v sparsevec | to_json json
| 3 | [0.6,0,-0.8] | 100 | [0,-4] | [3] | {3,0,-4} | {1:3,3:-4}/3 | "\"[3,0,-4]\""
| 2 | [0,0] | 00 | [0] | [0] | {0,0} | {}/2 | "\"[0,0]\""

SELECT subvector('[1,2]'::vector, 3, 1);
! 22000

SELECT avg(v), sum(v), count(DISTINCT v) FROM (VALUES ('[0,2]'::vector), ('[-0,2]'), ('[3,5]'), (NULL)) t(v);
: avg vector | sum vector | count bigint
| [1,3] | [3,9] | 2

SELECT avg(v) FROM (VALUES ('[1]'::vector), ('[1,2]')) t(v);
! 22000

SELECT ARRAY[1, 2]::vector, ARRAY[1.5]::vector, ARRAY[2.5::float8]::vector, '{2:1}/3'::sparsevec::vector;
: array vector | array vector | array vector | vector vector
| [1,2] | [1.5] | [2.5] | [0,1,0]

SELECT ARRAY[1, NULL]::vector;
! 22004

SELECT ARRAY[[1]]::vector;
! 22000

SELECT ' [ 1.5 , -0, +3e2, .25 ] '::halfvec;
: halfvec halfvec
| [1.5,-0,300,0.25]

SELECT '[0.1,123456e-3,1e-46]'::halfvec;
: halfvec halfvec
| [0.099975586,123.4375,0]

SELECT '[1000000,1e-5,1.5e15]'::halfvec;
! 22003

SELECT '[]'::halfvec;
! 22000

SELECT '[1,]'::halfvec;
! 22P02

SELECT '[1 2]'::halfvec;
! 22P02

SELECT '1,2'::halfvec;
! 22P02

SELECT '[1,2]x'::halfvec;
! 22P02

SELECT '[nan]'::halfvec;
! 22000

SELECT '[-inf]'::halfvec;
! 22000

SELECT '[4e38]'::halfvec;
! 22003

SELECT '[65519]'::halfvec;
: halfvec halfvec
| [65504]

SELECT '[1,2]'::halfvec(3);
! 22000

SELECT '[1]'::halfvec(0);
! 22023

SELECT '[1]'::halfvec(16001);
! 22023

SELECT '[1]'::halfvec(1,2);
! 22023

SELECT '{"[1,2]","[3,4]"}'::halfvec(2)[];
: halfvec halfvec[]
| {"[1,2]","[3,4]"}

SELECT array_fill(1, ARRAY[16001])::halfvec;
! 54000

SELECT a <-> b, a <#> b, a <=> b, a <+> b, inner_product(a, b), l2_distance(a, b), cosine_distance(a, b), l1_distance(a, b) FROM (VALUES ('[1,2,3]'::halfvec, '[4,-6,8]'::halfvec), ('[0,0]', '[1,1]'), ('[1]', NULL)) v(a, b);
: ?column? double precision | ?column? double precision | ?column? double precision | ?column? double precision | inner_product double precision | l2_distance double precision | cosine_distance double precision | l1_distance double precision
| 9.899494936611665 | -16 | 0.602966666411628 | 16 | 16 | 9.899494936611665 | 0.602966666411628 | 16
| 1.4142135623730951 | -0 | NaN | 2 | 0 | 1.4142135623730951 | NaN | 2
| NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL

SELECT array_agg(n % 7)::halfvec <-> array_agg(n % 5)::halfvec AS l2, array_agg(n % 7)::halfvec <=> array_agg(n % 5)::halfvec AS cosine FROM generate_series(1, 100) n;
: l2 double precision | cosine double precision
| 26.814175355583846 | 0.33790989686818085

SELECT '[1,2]'::halfvec <-> '[1]';
! 22000

SELECT 1 - ('[1,0]'::halfvec<=>'[0,1]'), '[1,0]'::halfvec <=> '[0,1]' < 2, 3 > '[1,0]'::halfvec <+> '[0,1]', '[1]'::halfvec + '[2]' <-> '[0]';
: ?column? double precision | ?column? boolean | ?column? boolean | ?column? double precision
| 0 | t | t | 3

SELECT a + b, a - b, a * b, a || b, a < b, a = b FROM (VALUES ('[1,2]'::halfvec, '[3,-4]'::halfvec)) v(a, b);
: ?column? halfvec | ?column? halfvec | ?column? halfvec | ?column? halfvec | ?column? boolean | ?column? boolean
| [4,-2] | [-2,6] | [3,-8] | [1,2,3,-4] | t | f

SELECT '[60000]'::halfvec + '[60000]';
! 22003

SELECT '[1e-7]'::halfvec * '[1e-7]';
! 22003

SELECT v FROM unnest('{"[1,2]","[1]","[-1,5]","[0.5]","[-2]"}'::halfvec[]) v ORDER BY v;
: v halfvec
| [-2]
| [-1,5]
| [0.5]
| [1]
| [1,2]

SELECT vector_dims(v), l2_normalize(v), binary_quantize(v), subvector(v, 2, 5), subvector(v, -1, 3), v::real[], v::sparsevec, to_json(v) FROM (VALUES ('[3,0,-4]'::halfvec), ('[0,0]')) t(v);
: vector_dims integer | l2_normalize halfvec | binary_quantize bit | subvector halfvec | subvector halfvec | v real[] | v sparsevec | to_json json
| 3 | [0.60009766,0,-0.7998047] | 100 | [0,-4] | [3] | {3,0,-4} | {1:3,3:-4}/3 | "\"[3,0,-4]\""
| 2 | [0,0] | 00 | [0] | [0] | {0,0} | {}/2 | "\"[0,0]\""

SELECT subvector('[1,2]'::halfvec, 3, 1);
! 22000

SELECT avg(v), sum(v), count(DISTINCT v) FROM (VALUES ('[0,2]'::halfvec), ('[-0,2]'), ('[3,5]'), (NULL)) t(v);
: avg halfvec | sum halfvec | count bigint
| [1,3] | [3,9] | 2

SELECT avg(v) FROM (VALUES ('[1]'::halfvec), ('[1,2]')) t(v);
! 22000

SELECT ARRAY[1, 2]::halfvec, ARRAY[1.5]::halfvec, ARRAY[2.5::float8]::halfvec, '{2:1}/3'::sparsevec::halfvec;
: array halfvec | array halfvec | array halfvec | halfvec halfvec
| [1,2] | [1.5] | [2.5] | [0,1,0]

SELECT ARRAY[1, NULL]::halfvec;
! 22004

SELECT ARRAY[[1]]::halfvec;
! 22000

SELECT '{3:2, 1:1.5,2:0}/5'::sparsevec;
: sparsevec sparsevec
| {1:1.5,3:2}/5

SELECT '{}/1'::sparsevec;
: sparsevec sparsevec
| {}/1

SELECT '{1:1,1:2}/2'::sparsevec;
! 22000

SELECT '{0:1}/2'::sparsevec;
! 22000

SELECT '{3:1}/2'::sparsevec;
! 22000

SELECT '{1:1}'::sparsevec;
! 22P02

SELECT '{}/0'::sparsevec;
! 22000

SELECT '{}/1000000001'::sparsevec;
! 54000

SELECT '{1:nan}/1'::sparsevec;
! 22000

SELECT a <-> b, a <#> b, a <=> b, a <+> b, l2_norm(a), l2_normalize(a), a < b FROM (VALUES ('{1:3,4:4}/5'::sparsevec, '{2:1,4:-2}/5'::sparsevec)) v(a, b);
: ?column? double precision | ?column? double precision | ?column? double precision | ?column? double precision | l2_norm double precision | l2_normalize sparsevec | ?column? boolean
| 6.782329983125268 | 8 | 1.7155417527999326 | 10 | 5 | {1:0.6,4:0.8}/5 | f

SELECT v FROM unnest(ARRAY['{1:1}/3', '{2:1}/3', '{2:-1}/3', '{}/1', '{}/3', '{1:-1}/2']::sparsevec[]) v ORDER BY v;
: v sparsevec
| {1:-1}/2
| {}/1
| {2:-1}/3
| {}/3
| {2:1}/3
| {1:1}/3

SELECT '{}/2'::sparsevec <-> '{}/3';
! 22000

SELECT vector_norm('[3,4]'), l2_norm('[3,4]'::halfvec), '[1,2]'::vector <-> '[1,3]'::halfvec;
: vector_norm double precision | l2_norm double precision | ?column? double precision
| 5 | 5 | 1

SELECT B'1011' <~> B'0010', B'1011' <%> B'0010', jaccard_distance('00', '00'), hamming_distance('101010101', '010101010');
: ?column? double precision | ?column? double precision | jaccard_distance double precision | hamming_distance double precision
| 2 | 0.6666666666666667 | 1 | 9

SELECT B'1' <~> B'10';
! 22000

SELECT typname, typlen, typcategory, typstorage, typnamespace::regnamespace FROM pg_type WHERE typname IN ('vector', 'halfvec', 'sparsevec') ORDER BY 1;
: typname name | typlen smallint | typcategory "char" | typstorage "char" | typnamespace regnamespace
| halfvec | -1 | U | e | public
| sparsevec | -1 | U | e | public
| vector | -1 | U | e | public

SELECT to_regtype('halfvec'), 'public.sparsevec'::regtype, pg_typeof('[1]'::public.halfvec(1));
: to_regtype regtype | regtype regtype | pg_typeof regtype
| halfvec | sparsevec | halfvec

CREATE FUNCTION half(v halfvec) RETURNS sparsevec LANGUAGE plpgsql AS $$ DECLARE s sparsevec := v; BEGIN RETURN s; END $$;
= CREATE FUNCTION

SELECT half('[1,0]');
: half sparsevec
| {1:1}/2

CREATE VIEW halves AS SELECT '[1,2]'::halfvec(2) AS h;
= CREATE VIEW

SELECT * FROM halves;
: h halfvec
| [1,2]

DROP EXTENSION vector;
! 2BP01

DROP EXTENSION vector CASCADE;
= DROP EXTENSION

SELECT '[1]'::halfvec;
! 42704
