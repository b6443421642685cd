-- Declarations, assignments, records and arrays.
CREATE TABLE books (id int PRIMARY KEY, title varchar(8), price numeric(5,2), tags text[]);
= CREATE TABLE
INSERT INTO books VALUES (1, 'Emma', 9.5, '{old}'), (2, 'Dune', 12, NULL);
= INSERT 0 2
CREATE TYPE size AS (width int, height int);
= CREATE TYPE
CREATE TYPE mood AS ENUM ('sad', 'glad');
= CREATE TYPE
CREATE DOMAIN stock AS int CHECK (VALUE >= 0);
= CREATE DOMAIN
CREATE FUNCTION declared(int, factor int) RETURNS text LANGUAGE plpgsql AS $$
<<top>>
DECLARE
  first ALIAS FOR $1;
  total CONSTANT int NOT NULL := first * factor;
  price books.price%TYPE DEFAULT 1.005;
  same price%TYPE = '2.499';
  book books%ROWTYPE;
  "Odd Name" mood := 'glad';
  named regclass := 'books';
BEGIN
  DECLARE
    total int := total + 1; -- This reads the outer one.
    factor text := 'inner';
  BEGIN
    RETURN concat_ws(' ', total, top.total, factor, declared.factor, price, same, book IS NULL, "Odd Name", named);
  END;
END top $$;
= CREATE FUNCTION
SELECT declared(6, 7);
: declared text
| 43 42 inner 7 1.01 2.50 t glad books
SELECT declared(NULL, 7);
! 22004
CREATE FUNCTION converted(given text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE n stock; small smallint; flag boolean; short varchar(3);
BEGIN
  n := given; small := n * 10; flag := 1; short := n;
  RETURN concat_ws(' ', n, pg_typeof(n), small, flag, short);
END $$;
= CREATE FUNCTION
SELECT converted('12');
: converted text
| 12 stock 120 t 12
SELECT converted('-1');
! 23514
SELECT converted('x');
! 22P02
SELECT converted('4000');
! 22003
SELECT converted('1000');
! 22001
CREATE FUNCTION arithmetic(a int, b int) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  IF b <> 0 AND a / b > 100 THEN RETURN a * b; END IF;
  RETURN a % b + (a & b) - a / b;
END $$;
= CREATE FUNCTION
SELECT arithmetic(-7, 2), arithmetic(1000, 2), arithmetic(NULL, 2);
: arithmetic bigint | arithmetic bigint | arithmetic bigint
| 2 | 2000 | NULL
SELECT arithmetic(1, 0);
! 22012
SELECT arithmetic(2000000000, 2);
! 22003
SELECT arithmetic(-2147483648, -1);
! 22003

-- A record takes the fields of whatever is assigned to it.
CREATE FUNCTION first_field(query text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE r record;
BEGIN
  IF query IS NOT NULL THEN EXECUTE query INTO r; END IF;
  RETURN r.a || ' of ' || row_to_json(r);
END $$;
= CREATE FUNCTION
SELECT first_field('SELECT 1 AS a'), first_field('SELECT 2 AS b, 3 AS a'), first_field('SELECT 1 AS a WHERE false');
: first_field text | first_field text | first_field text
| 1 of {"a":1} | 3 of {"b":2,"a":3} | NULL
SELECT first_field('SELECT 1 AS b');
! 42703
SELECT first_field(NULL);
! 55000
CREATE FUNCTION copied(source int) RETURNS books LANGUAGE plpgsql AS $$
DECLARE book books; r record;
BEGIN
  SELECT * INTO book FROM books WHERE id = source;
  book.id := book.id + 10;
  book.tags[2] := 'copy';
  INSERT INTO books VALUES (book.*);
  r := book;
  r.id := 20;
  r.price := r.price / 3;
  INSERT INTO books SELECT r.*;
  SELECT 30, 'Other' INTO r.id, r.title;
  INSERT INTO books SELECT (r).*;
  RETURN r;
END $$;
= CREATE FUNCTION
SELECT * FROM copied(1);
: id integer | title character varying | price numeric | tags text[]
| 30 | Other | 3.17 | {old,copy}
TABLE books;
: id integer | title character varying | price numeric | tags text[]
| 1 | Emma | 9.50 | {old}
| 2 | Dune | 12.00 | NULL
| 11 | Emma | 9.50 | {old,copy}
| 20 | Emma | 3.17 | {old,copy}
| 30 | Other | 3.17 | {old,copy}
CREATE FUNCTION parts() RETURNS text LANGUAGE plpgsql AS $$
DECLARE a int[]; kept int[]; grid int[] := '{{1,2},{3,4}}'; sizes size[]; s size; doc jsonb := '{}'; r record;
BEGIN
  FOR i IN 1..3 LOOP a[i] := i * i; END LOOP;
  kept := a;
  a[1] := '7'; a := a || 5; a := array_append(a, NULL); a[8] := 2.6; a[0] := 0;
  grid[2][1] := 9;
  kept[2:3] := ARRAY[0, 0];
  s.height := 2;
  sizes[1] := s; sizes[1].width := 5; sizes[2] := ROW(3, 4);
  doc['k'] := '[1]';
  r := ROW(1, 'x'::text);
  RETURN concat_ws(' ', a, kept, grid, s, sizes, doc, r.f2, ROW(s.*, 1), s.* IS DISTINCT FROM s.*);
END $$;
= CREATE FUNCTION
SELECT parts();
: parts text
| [0:8]={0,7,4,9,5,NULL,NULL,NULL,3} {1,0,0} {{1,2},{9,4}} (,2) {"(5,2)","(3,4)"} {"k": [1]} x (,2,1) f
CREATE FUNCTION doubled(x anyelement) RETURNS anyelement LANGUAGE plpgsql AS $$
DECLARE result ALIAS FOR $0; copy x%TYPE := x;
BEGIN result := x + copy; RETURN result; END $$;
= CREATE FUNCTION
SELECT doubled(2), doubled(1.5), doubled(interval '1 hour');
: doubled integer | doubled numeric | doubled interval
| 4 | 3.0 | 02:00:00
CREATE FUNCTION area(size) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN $1.width * $1.height; END $$;
= CREATE FUNCTION
SELECT area((2, 3));
: area integer
| 6

-- A name that fits a variable and a column.
CREATE FUNCTION ambiguous(id int) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN RETURN (SELECT count(*) FROM books WHERE id = 1); END $$;
= CREATE FUNCTION
SELECT ambiguous(1);
! 42702
CREATE FUNCTION by_variable(id int) RETURNS bigint LANGUAGE plpgsql AS $$
#variable_conflict use_variable
BEGIN RETURN count(*) FROM books WHERE id = 1; END $$;
= CREATE FUNCTION
CREATE FUNCTION by_column(id int) RETURNS bigint LANGUAGE plpgsql AS $$
#variable_conflict use_column
BEGIN RETURN count(*) FROM books WHERE id = 1; END $$;
= CREATE FUNCTION
CREATE FUNCTION qualified(id int, b int) RETURNS text LANGUAGE plpgsql AS $$
BEGIN RETURN (SELECT b.title FROM books b WHERE b.id = qualified.id); END $$;
= CREATE FUNCTION
SELECT by_variable(1), by_column(1), qualified(2, 0);
: by_variable bigint | by_column bigint | qualified text
| 5 | 1 | Dune

-- CREATE finds these mistakes.
CREATE FUNCTION bad() RETURNS int LANGUAGE plpgsql AS $$ BEGIN x := 1; END $$;
! 42601
CREATE FUNCTION bad() RETURNS int LANGUAGE plpgsql AS $$ DECLARE x nothing; BEGIN END $$;
! 42704
CREATE FUNCTION bad() RETURNS int LANGUAGE plpgsql AS $$ DECLARE x nothing%ROWTYPE; BEGIN END $$;
! 42P01
CREATE FUNCTION bad() RETURNS int LANGUAGE plpgsql AS $$ DECLARE x int; x int; BEGIN END $$;
! 42601
CREATE FUNCTION bad() RETURNS int LANGUAGE plpgsql AS $$ DECLARE x CONSTANT int := 1; BEGIN x := 2; END $$;
! 22005
CREATE FUNCTION bad() RETURNS int LANGUAGE plpgsql AS $$ DECLARE x int NOT NULL; BEGIN END $$;
! 22004
CREATE FUNCTION bad() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN 1 +; END $$;
! 42601
CREATE FUNCTION bad() RETURNS int LANGUAGE plpgsql AS $$ BEGIN IF true THEN RETURN 1; END; END $$;
! 42601
CREATE FUNCTION bad() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN NEXT 1; END $$;
! 42804
CREATE FUNCTION bad() RETURNS void LANGUAGE plpgsql AS $$ BEGIN RETURN 1; END $$;
! 42804
CREATE FUNCTION bad() RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXIT; END $$;
! 42601
CREATE FUNCTION bad() RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE 'a % b'; END $$;
! 42601
CREATE FUNCTION bad() RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXCEPTION WHEN no_such_thing THEN END $$;
! 42704
SET check_function_bodies = off;
= SET
CREATE FUNCTION bad() RETURNS int LANGUAGE plpgsql AS $$ nonsense $$;
= CREATE FUNCTION
SELECT bad();
! 42601
