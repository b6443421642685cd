SELECT 1_000, 0x1F, 0XfF, 0o17, 0b101, 0x_1_0, 1_0.0_1, .5_0, 1_0e1_0, 0x7FFFFFFF, 0x80000000, -0x80000000, -0x8000000000000000, 0x1_0000_0000_0000_0000_0000_0000_0000_0000, 0x1e+1;
: ?column? integer | ?column? integer | ?column? integer | ?column? integer | ?column? integer | ?column? integer | ?column? numeric | ?column? numeric | ?column? numeric | ?column? integer | ?column? bigint | ?column? integer | ?column? bigint | ?column? numeric | ?column? integer
| 1000 | 31 | 255 | 15 | 5 | 16 | 10.01 | 0.50 | 100000000000 | 2147483647 | 2147483648 | -2147483648 | -9223372036854775808 | 340282366920938463463374607431768211456 | 31
SELECT 1__0;
! 42601
SELECT 1_;
! 42601
SELECT 1_.0;
! 42601
SELECT 1._0;
! 42601
SELECT 0x;
! 42601
SELECT 0x1g;
! 42601
SELECT 0b12;
! 42601
SELECT 0o8;
! 42601
SELECT n FROM generate_series(1, 1_0) n ORDER BY 0x1 LIMIT 0b10 OFFSET 0o1;
: n integer
| 2
| 3
SELECT 'abc'::varchar(0x2);
: varchar character varying
| ab
SELECT v, pg_input_is_valid(v, 'int2') AS small, CASE WHEN pg_input_is_valid(v, 'int8') THEN v::int8 END AS big, CASE WHEN pg_input_is_valid(v, 'numeric') THEN v::numeric END AS exact, pg_input_is_valid(v, 'oid') AND v ~ '_' AS oid FROM unnest(ARRAY['1_000', ' -0x1F ', '+0O17', '0b_1', '_1', '1_', '1__0', '0x', '0x_', '0x1_', '0x8000', '-0x8000', '0x8000000000000000', '-0x8000000000000000', '1_0.0_1', '1_.0', '1._0', '1e1_0', '1e_1', '0x1.0', '0_1', '0x-1', '- 0x1', '1_0 0']) v;
: v text | small boolean | big bigint | exact numeric | oid boolean
| 1_000 | t | 1000 | 1000 | f
| " -0x1F " | t | -31 | -31 | f
| +0O17 | t | 15 | 15 | f
| 0b_1 | t | 1 | 1 | f
| _1 | f | NULL | NULL | f
| 1_ | f | NULL | NULL | f
| 1__0 | f | NULL | NULL | f
| 0x | f | NULL | NULL | f
| 0x_ | f | NULL | NULL | f
| 0x1_ | f | NULL | NULL | f
| 0x8000 | f | 32768 | 32768 | f
| -0x8000 | t | -32768 | -32768 | f
| 0x8000000000000000 | f | NULL | 9223372036854775808 | f
| -0x8000000000000000 | f | -9223372036854775808 | -9223372036854775808 | f
| 1_0.0_1 | f | NULL | 10.01 | f
| 1_.0 | f | NULL | NULL | f
| 1._0 | f | NULL | NULL | f
| 1e1_0 | f | NULL | 10000000000 | f
| 1e_1 | f | NULL | NULL | f
| 0x1.0 | f | NULL | NULL | f
| 0_1 | t | 1 | 1 | f
| 0x-1 | f | NULL | NULL | f
| - 0x1 | f | NULL | NULL | f
| 1_0 0 | f | NULL | NULL | f
SELECT '0x8000'::int2;
! 22003
SELECT '0xg'::int;
! 22P02
SELECT '1_0'::float8;
! 22P02
SELECT '1_0'::jsonb;
! 22P02
CREATE TABLE numbers (n int DEFAULT 0x10 CHECK (n < 1_000), t text);
= CREATE TABLE
INSERT INTO numbers VALUES (DEFAULT, '1_0'), ('0b11', '0x10');
= INSERT 0 2
SELECT n, t::int FROM numbers WHERE t::int > 0o7 AND t::numeric < 1_00 ORDER BY n;
: n integer | t integer
| 3 | 16
| 16 | 10
@ ["1_000", "0x10"]
SELECT $1::int + $2::numeric;
: ?column? numeric
| 1016
CREATE SEQUENCE counter START 1_000 INCREMENT 0x10;
= CREATE SEQUENCE
SELECT nextval('counter'), nextval('counter');
: nextval bigint | nextval bigint
| 1000 | 1016
CREATE FUNCTION total() RETURNS int LANGUAGE plpgsql AS $$ DECLARE n int := 0x10; BEGIN FOR i IN 1_0..1_2 LOOP n := n + i; END LOOP; RETURN n + 0b1; END $$;
= CREATE FUNCTION
SELECT total();
: total integer
| 50
-- A subquery in FROM needs no alias.
SELECT * FROM (SELECT 1 AS a), (VALUES (2)), LATERAL (SELECT a + 2 AS c) JOIN (SELECT 3 AS c) USING (c);
: a integer | column1 integer | c integer
| 1 | 2 | 3
SELECT unnamed_subquery.a FROM (SELECT 1 AS a);
! 42P01
SELECT 0x1f;
: ?column? integer
| 31
SELECT 0b1010101010101010101010101010101010101010101010101010101010101010101010, 0x0000000000000000000000000000000000000000000000000000000000000000000000ff;
: ?column? numeric | ?column? integer
| 787061080478274202282 | 255
