-- Conditions, loops, results and cursors.
CREATE TABLE steps (id int PRIMARY KEY, name text);
= CREATE TABLE
INSERT INTO steps VALUES (1, 'one'), (2, 'two'), (3, 'three');
= INSERT 0 3
CREATE FUNCTION graded(n int) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
  IF n < 0 THEN RETURN 'negative'; ELSIF n IS NULL THEN RETURN 'unknown'; ELSE NULL; END IF;
  CASE n % 10 WHEN 1, 2 THEN RETURN 'low'; WHEN 3 THEN
    CASE WHEN n > 10 THEN RETURN 'teen'; ELSE END CASE;
  END CASE;
END $$;
= CREATE FUNCTION
SELECT graded(-1), graded(NULL), graded(2), graded(13);
: graded text | graded text | graded text | graded text
| negative | unknown | low | teen
SELECT graded(4);
! 20000
SELECT graded(3);
! 2F005
CREATE FUNCTION loops() RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE n int := 0; r record; label text; part int[];
BEGIN
  <<rows>> FOR i IN REVERSE 9..1 BY 3 LOOP
    FOR j IN 1..i LOOP
      CONTINUE rows WHEN j = 2;
      EXIT rows WHEN i = 3;
      RETURN NEXT i || '/' || j;
    END LOOP;
  END LOOP rows;
  FOR i IN 2147483646..2147483647 LOOP RETURN NEXT i; END LOOP;
  FOR i IN 1..0 LOOP END LOOP;
  RETURN NEXT found;
  WHILE n < 2 LOOP n := n + 1; END LOOP;
  LOOP n := n * 2; EXIT WHEN n > 9; END LOOP;
  <<skipped>> BEGIN EXIT skipped; n := 0; END;
  RETURN NEXT n;
  FOR r IN SELECT * FROM steps ORDER BY id LOOP
    INSERT INTO steps VALUES (r.id + 100, 'new');
  END LOOP;
  RETURN NEXT r::text;
  FOR n, label IN EXECUTE 'DELETE FROM steps WHERE id > $1 RETURNING 0, name' USING 100 LOOP RETURN NEXT label; END LOOP;
  FOREACH n IN ARRAY ARRAY[[1, 2], [3, NULL]] LOOP RETURN NEXT n; END LOOP;
  FOREACH part SLICE 1 IN ARRAY ARRAY[[1, 2], [3, 4]] LOOP RETURN NEXT part; END LOOP;
  FOREACH n, label IN ARRAY ARRAY[(7, 'seven')::steps] LOOP RETURN NEXT label || n; END LOOP;
  RETURN QUERY SELECT name FROM steps WHERE id < 3 ORDER BY id;
  GET DIAGNOSTICS n = ROW_COUNT;
  RETURN QUERY EXECUTE format('SELECT %L || $1', 'rows: ') USING n;
  RETURN;
  RETURN NEXT 'never';
END $$;
= CREATE FUNCTION
SELECT array_agg(line) FROM loops() line;
: array_agg text[]
| {9/1,6/1,2147483646,2147483647,false,16,"(3,three)",new,new,new,1,2,3,NULL,"{1,2}","{3,4}",seven7,one,two,"rows: 2"}
DO $$ BEGIN FOR i IN 1..NULL LOOP END LOOP; END $$;
! 22004
DO $$ BEGIN FOR i IN 1..2 BY 0 LOOP END LOOP; END $$;
! 22023
DO $$ DECLARE n int; BEGIN FOREACH n IN ARRAY NULL::int[] LOOP END LOOP; END $$;
! 22004
CREATE FUNCTION squares(up_to int) RETURNS TABLE (n int, square bigint) LANGUAGE plpgsql AS $$
BEGIN FOR i IN 1..up_to LOOP n := i; square := i * i; RETURN NEXT; END LOOP; END $$;
= CREATE FUNCTION
SELECT id, s.* FROM steps, squares(id - 1) s;
: id integer | n integer | square bigint
| 2 | 1 | 1
| 3 | 1 | 1
| 3 | 2 | 4
SELECT count(*), sum(square) FROM squares(5000);
: count bigint | sum numeric
| 5000 | 41679167500
CREATE FUNCTION split(whole int, OUT tens int, INOUT rest int) LANGUAGE plpgsql AS $$
BEGIN tens := whole / 10; rest := rest + whole % 10; END $$;
= CREATE FUNCTION
SELECT split(42, 1), (split(57, 0)).tens;
: split record | tens integer
| (4,3) | 5
CREATE FUNCTION anything(query text) RETURNS SETOF record LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY EXECUTE query; END $$;
= CREATE FUNCTION
SELECT * FROM anything('TABLE steps') AS t (a int, b text);
: a integer | b text
| 1 | one
| 2 | two
| 3 | three
SELECT * FROM anything('TABLE steps') AS t (a int);
! 42804
SELECT * FROM anything('TABLE steps') AS t (a date, b text);
! 42804
CREATE FUNCTION factorial_of(n int) RETURNS numeric LANGUAGE plpgsql AS $$
BEGIN RETURN CASE WHEN n = 0 THEN 1 ELSE n * factorial_of(n - 1) END; END $$;
= CREATE FUNCTION
SELECT factorial_of(25);
: factorial_of numeric
| 15511210043330985984000000

CREATE FUNCTION moves() RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE
  between_ids CURSOR (low int, high int) FOR SELECT name FROM steps WHERE id BETWEEN low AND high ORDER BY id;
  locked CURSOR FOR SELECT * FROM steps FOR UPDATE;
  free refcursor; step steps; label text;
BEGIN
  OPEN between_ids (high := 2, low := 2);
  FETCH between_ids INTO label; RETURN NEXT label || found;
  FETCH NEXT FROM between_ids INTO label; RETURN NEXT concat(label, found);
  CLOSE between_ids;
  FOR r IN between_ids (1, 2) LOOP RETURN NEXT r.name; END LOOP;
  OPEN free SCROLL FOR EXECUTE 'SELECT * FROM steps WHERE id > $1 ORDER BY id' USING 0;
  FETCH LAST FROM free INTO step; RETURN NEXT step::text;
  MOVE BACKWARD 1 + 1 IN free;
  FETCH RELATIVE 1 FROM free INTO step; RETURN NEXT step::text;
  FOR r IN locked LOOP UPDATE steps SET name = upper(r.name) WHERE CURRENT OF locked; END LOOP;
END $$;
= CREATE FUNCTION
SELECT array_agg(line) FROM moves() line;
: array_agg text[]
| {twotrue,f,one,two,"(3,three)","(2,two)"}
CREATE FUNCTION opened(c refcursor) RETURNS refcursor LANGUAGE plpgsql AS $$
BEGIN OPEN c FOR SELECT name FROM steps ORDER BY id; RETURN c; END $$;
= CREATE FUNCTION
CREATE FUNCTION next_of(c refcursor, OUT label text) LANGUAGE plpgsql AS $$ BEGIN FETCH c INTO label; END $$;
= CREATE FUNCTION
BEGIN;
= BEGIN
SELECT opened('mine');
: opened refcursor
| mine
DELETE FROM steps WHERE id = 2;
= DELETE 1
SELECT next_of('mine'), next_of(opened(NULL));
: next_of text | next_of text
| ONE | ONE
FETCH ALL FROM mine;
: name text
| TWO
| THREE
= FETCH 2
DECLARE declared CURSOR FOR SELECT 'from outside';
= DECLARE CURSOR
SELECT next_of('declared');
: next_of text
| from outside
SELECT opened('mine');
! 42P03
ROLLBACK;
= ROLLBACK
SELECT opened('mine');
: opened refcursor
| mine
SELECT next_of('mine');
! 34000
SELECT next_of(NULL);
! 22004
DO $$
DECLARE plain CURSOR FOR SELECT * FROM steps; numbers refcursor; n int;
BEGIN
  FOR r IN plain LOOP UPDATE steps SET name = r.name || '!' WHERE CURRENT OF plain; END LOOP;
  OPEN numbers FOR SELECT * FROM generate_series(1, 3);
  FETCH LAST FROM numbers INTO n;
  ASSERT n = 3;
END $$;
= DO
DO $$
DECLARE locked CURSOR FOR SELECT id FROM steps FOR UPDATE;
BEGIN FOR r IN locked LOOP UPDATE steps SET name = name || '?' WHERE id = r.id; COMMIT; END LOOP; END $$;
= DO
TABLE steps;
: id integer | name text
| 1 | ONE!?
| 2 | TWO!?
| 3 | THREE!?
CREATE FUNCTION grouped(width int) RETURNS SETOF steps LANGUAGE plpgsql AS $$
BEGIN RETURN NEXT NULL; RETURN QUERY SELECT id / width, min(name) FROM steps GROUP BY id / $1; END $$;
= CREATE FUNCTION
SELECT grouped(2)::text;
: grouped text
| (,)
| (0,ONE!?)
| (1,THREE!?)
