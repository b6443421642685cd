-- RAISE, handlers and diagnostics.
CREATE TABLE seats (id int PRIMARY KEY, guest text NOT NULL);
= CREATE TABLE
CREATE FUNCTION fault_of(command text, OUT code text, OUT message text, OUT detail text, OUT names text)
LANGUAGE plpgsql AS $$
DECLARE relation text; rule text; field text;
BEGIN
  EXECUTE command;
EXCEPTION WHEN OTHERS THEN
  GET STACKED DIAGNOSTICS code = RETURNED_SQLSTATE, detail = PG_EXCEPTION_DETAIL, relation = TABLE_NAME,
    rule = CONSTRAINT_NAME, field = COLUMN_NAME;
  message := SQLERRM;
  names := concat_ws('/', relation, rule, field);
END $$;
= CREATE FUNCTION
SELECT * FROM fault_of($q$INSERT INTO seats VALUES (1, 'a'), (1, 'b')$q$);
: code text | message text | detail text | names text
| 23505 | duplicate key value violates unique constraint "seats_pkey" | Key (id)=(1) already exists. | seats/seats_pkey/
SELECT * FROM fault_of('INSERT INTO seats VALUES (1, NULL)');
: code text | message text | detail text | names text
| 23502 | null value in column "guest" of relation "seats" violates not-null constraint | Failing row contains (1, null). | seats//guest
SELECT * FROM fault_of($q$DO $b$ BEGIN RAISE '% is 100%% %', ARRAY[true], NULL USING DETAIL = 'more', TABLE = 't'; END $b$ $q$);
: code text | message text | detail text | names text
| P0001 | {t} is 100% <NULL> | more | t//
SELECT * FROM fault_of($q$DO $b$ BEGIN RAISE division_by_zero; END $b$ $q$);
: code text | message text | detail text | names text
| 22012 | division_by_zero | "" | //
SELECT * FROM fault_of($q$DO $b$ BEGIN RAISE SQLSTATE 'AB123'; END $b$ $q$);
: code text | message text | detail text | names text
| AB123 | AB123 | "" | //
SELECT * FROM fault_of($q$DO $b$ BEGIN RAISE USING ERRCODE = 'check_violation', MESSAGE = 1 + 1; END $b$ $q$);
: code text | message text | detail text | names text
| 23514 | 2 | "" | //
SELECT * FROM fault_of($q$DO $b$ BEGIN RAISE 'a' USING MESSAGE = 'b'; END $b$ $q$);
: code text | message text | detail text | names text
| 42601 | RAISE option already specified: MESSAGE | "" | //
SELECT * FROM fault_of($q$DO $b$ BEGIN RAISE; END $b$ $q$);
: code text | message text | detail text | names text
| 0Z002 | RAISE without parameters cannot be used outside an exception handler | "" | //
SELECT * FROM fault_of($q$DO $b$ BEGIN ASSERT 1 = 2, 'OTHERS does not catch it'; END $b$ $q$);
! P0004
SET plpgsql.check_asserts = off;
= SET
DO $$ BEGIN ASSERT false; END $$;
= DO

-- A handler undoes rows, tables and settings, but keeps variables.
CREATE FUNCTION undone() RETURNS text LANGUAGE plpgsql AS $$
DECLARE progress text := 'start';
BEGIN
  INSERT INTO seats VALUES (1, 'kept');
  SET app.stage = 'before';
  BEGIN
    BEGIN
      INSERT INTO seats VALUES (2, 'lost');
      CREATE TABLE lost (id int);
      SET app.stage = 'within';
      progress := 'late';
      INSERT INTO seats VALUES (1, 'again');
    EXCEPTION
      WHEN division_by_zero OR SQLSTATE '22003' THEN RETURN 'wrong handler';
      WHEN integrity_constraint_violation THEN
        INSERT INTO seats VALUES (3, 'lost too');
        RAISE;
    END;
  EXCEPTION WHEN unique_violation THEN
    RETURN concat_ws(' ', progress, SQLSTATE, current_setting('app.stage'), to_regclass('lost'));
  END;
END $$;
= CREATE FUNCTION
SELECT undone();
: undone text
| late 23505 before
SELECT *, current_setting('app.stage') FROM seats;
: id integer | guest text | current_setting text
| 1 | kept | before
DO $$ DECLARE n int := 1 / 0; BEGIN EXCEPTION WHEN OTHERS THEN END $$;
! 22012
DO $$ BEGIN CREATE TYPE colour AS ENUM ('red'); EXCEPTION WHEN duplicate_object THEN null; END $$;
= DO
DO $$ BEGIN CREATE TYPE colour AS ENUM ('blue'); EXCEPTION WHEN duplicate_object THEN null; END $$;
= DO
SELECT enum_range(NULL::colour)::text;
: enum_range text
| {red}

INSERT INTO seats VALUES (2, 'second');
= INSERT 0 1
DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM seats; END $$;
! P0003
DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM seats WHERE false; END $$;
! P0002
DO $$ DECLARE n int; BEGIN UPDATE seats SET guest = 'x' RETURNING id INTO n; END $$;
! P0003
DO $$ DECLARE n int; BEGIN n := id FROM seats; END $$;
! 21000
DO $$ DECLARE n int; BEGIN DELETE FROM seats INTO n; END $$;
! 42601
DO $$ BEGIN SELECT 1; END $$;
! 42601
DO $$ BEGIN EXECUTE NULL; END $$;
! 22004
DO $$ BEGIN SAVEPOINT a; END $$;
! 0A000
DO LANGUAGE nothing $$ $$;
! 42704

CREATE FUNCTION inner_place(fails boolean) RETURNS text LANGUAGE plpgsql AS $$
DECLARE place text;
BEGIN
  IF fails THEN
    RAISE 'stop';
  END IF;
  GET DIAGNOSTICS place = PG_CONTEXT;
  RETURN place;
END $$;
= CREATE FUNCTION
CREATE FUNCTION outer_place(fails boolean) RETURNS text LANGUAGE plpgsql AS $$
DECLARE place text;
BEGIN
  PERFORM inner_place(fails);
  RETURN inner_place(fails);
EXCEPTION WHEN raise_exception THEN
  GET STACKED DIAGNOSTICS place = PG_EXCEPTION_CONTEXT;
  RETURN place;
END $$;
= CREATE FUNCTION
SELECT outer_place(false), outer_place(true);
: outer_place text | outer_place text
| "PL/pgSQL function inner_place(boolean) line 7 at GET DIAGNOSTICS\nPL/pgSQL function outer_place(boolean) line 5 at RETURN" | "PL/pgSQL function inner_place(boolean) line 5 at RAISE\nSQL statement \"SELECT inner_place(fails)\"\nPL/pgSQL function outer_place(boolean) line 4 at PERFORM"

SET plpgsql.extra_errors = 'all';
= SET
DO $$ DECLARE n int; BEGIN SELECT id INTO n FROM seats; END $$;
! P0003
DO $$ DECLARE n int; BEGIN SELECT 1, 2 INTO n; END $$;
! 42804
CREATE FUNCTION hiding(n int) RETURNS void LANGUAGE plpgsql AS $$ DECLARE n int; BEGIN END $$;
! 42712
