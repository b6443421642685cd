-- Triggers that write other rows, catch errors, or meet unusual tables.
CREATE TABLE log (n serial PRIMARY KEY, line text);
= CREATE TABLE
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO log (line) VALUES (concat_ws(' ', TG_NAME, TG_WHEN, TG_OP, TG_LEVEL, TG_TABLE_NAME, OLD::text, NEW::text)); IF
  TG_OP = 'DELETE' THEN RETURN OLD; END IF; RETURN NEW; END $$;
= CREATE FUNCTION
CREATE FUNCTION seen() RETURNS SETOF log LANGUAGE sql AS 'DELETE FROM log RETURNING *';
= CREATE FUNCTION
CREATE TABLE team (id numeric PRIMARY KEY, size int DEFAULT 0);
= CREATE TABLE
CREATE TABLE member (name text, team numeric DEFAULT 0 REFERENCES team ON DELETE SET DEFAULT ON UPDATE CASCADE, tags jsonb, edits int DEFAULT 0);
= CREATE TABLE
CREATE FUNCTION resize() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE team SET size = (SELECT count(*) FROM member WHERE member.team = team.id) WHERE id IN (OLD.team, NEW.team); RETURN NULL; END $$;
= CREATE FUNCTION
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN BEGIN INSERT INTO team VALUES (0); EXCEPTION WHEN unique_violation THEN NEW.edits := OLD.edits + 1; END; RETURN NEW; END $$;
= CREATE FUNCTION
CREATE TRIGGER resize AFTER INSERT OR UPDATE OR DELETE ON member FOR EACH ROW EXECUTE FUNCTION resize();
= CREATE TRIGGER
CREATE TRIGGER touch BEFORE UPDATE ON member FOR EACH ROW EXECUTE FUNCTION touch();
= CREATE TRIGGER
INSERT INTO team VALUES (0), (1), (2), (3);
= INSERT 0 4
INSERT INTO member SELECT repeat('n', i * 3000), i % 3 + 1, jsonb_build_array(i) FROM generate_series(1, 7) i;
= INSERT 0 7
UPDATE team SET id = id + 10 WHERE id > 1;
= UPDATE 2
DELETE FROM team WHERE id IN (1, 12);
= DELETE 2
SELECT * FROM team;
: id numeric | size integer
| 13 | 2
| 0 | 5
BEGIN;
= BEGIN
UPDATE member SET tags = tags || '0';
= UPDATE 7
UPDATE member SET tags = tags || '1' FROM team WHERE size > 0;
= UPDATE 7
MERGE INTO member USING team ON id = member.team WHEN MATCHED AND id = 0 THEN UPDATE SET name = name || 'x';
= MERGE 5
COMMIT;
= COMMIT
SELECT length(name), team, tags, edits FROM member;
: length integer | team numeric | tags jsonb | edits integer
| 6000 | 13 | [2, 0, 1] | 3
| 15000 | 13 | [5, 0, 1] | 3
| 9001 | 0 | [3, 0, 1] | 4
| 18001 | 0 | [6, 0, 1] | 4
| 3001 | 0 | [1, 0, 1] | 5
| 12001 | 0 | [4, 0, 1] | 5
| 21001 | 0 | [7, 0, 1] | 5

-- A BEFORE trigger creates the parent, chooses the key, or keeps a child from its cascade.
CREATE TABLE item (id int PRIMARY KEY, team numeric REFERENCES team ON DELETE CASCADE);
= CREATE TABLE
CREATE FUNCTION adopt() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO team VALUES (NEW.team) ON CONFLICT DO NOTHING; NEW.id := (SELECT coalesce(max(id), 0) + 1 FROM item); RETURN NEW; END $$;
= CREATE FUNCTION
CREATE TRIGGER adopt BEFORE INSERT OR UPDATE ON item FOR EACH ROW EXECUTE FUNCTION adopt();
= CREATE TRIGGER
INSERT INTO item (team) VALUES (20), (20), (21) RETURNING *;
: id integer | team numeric
| 1 | 20
| 2 | 20
| 3 | 21
= INSERT 0 3
UPDATE item SET team = 22 WHERE team = 20 RETURNING *;
: id integer | team numeric
| 4 | 22
| 5 | 22
= UPDATE 2
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE item SET team = 0 WHERE id = OLD.id; RETURN NULL; END $$;
= CREATE FUNCTION
CREATE TRIGGER keep BEFORE DELETE ON item FOR EACH ROW EXECUTE FUNCTION keep();
= CREATE TRIGGER
DELETE FROM team WHERE id = 22;
= DELETE 1
SELECT * FROM item;
: id integer | team numeric
| 3 | 21
| 6 | 0
| 7 | 0

-- A table, a function and a trigger that are not yet committed.
BEGIN;
= BEGIN
CREATE TEMP TABLE scratch (a int, gone int, b text) ON COMMIT DELETE ROWS;
= CREATE TABLE
CREATE FUNCTION upper_b() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.b := upper(NEW.b); RETURN NEW; END $$;
= CREATE FUNCTION
CREATE TRIGGER up BEFORE INSERT ON scratch FOR EACH ROW EXECUTE FUNCTION upper_b();
= CREATE TRIGGER
INSERT INTO scratch (b) VALUES ('x') RETURNING *;
: a integer | gone integer | b text
| NULL | NULL | X
= INSERT 0 1
ALTER TABLE scratch DROP gone, ADD c int DEFAULT 3;
= ALTER TABLE
CREATE CONSTRAINT TRIGGER late AFTER INSERT ON scratch INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
= CREATE TRIGGER
SAVEPOINT a;
= SAVEPOINT
CREATE OR REPLACE FUNCTION upper_b() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;
= CREATE FUNCTION
INSERT INTO scratch (b) VALUES ('x') RETURNING *;
: a integer | b text | c integer
= INSERT 0 0
ROLLBACK TO a;
= ROLLBACK
INSERT INTO scratch (b) VALUES ('x') RETURNING *;
: a integer | b text | c integer
| NULL | X | 3
= INSERT 0 1
COMMIT;
= COMMIT
INSERT INTO scratch (b) VALUES ('y');
= INSERT 0 1
DO $$ BEGIN INSERT INTO scratch (b) VALUES ('lost'); RAISE 'no'; EXCEPTION WHEN OTHERS THEN INSERT INTO scratch (b) VALUES ('z'); END $$;
= DO
SELECT line FROM seen() ORDER BY n;
: line text
| late AFTER INSERT ROW scratch (,X,3)
| late AFTER INSERT ROW scratch (,Y,3)
| late AFTER INSERT ROW scratch (,Z,3)
DROP FUNCTION upper_b;
! 2BP01

-- A stable function does not see the earlier rows of its statement.
CREATE FUNCTION has_room() RETURNS trigger STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN CASE WHEN (SELECT count(*) FROM seats) < 2 THEN NEW END; END $$;
= CREATE FUNCTION
CREATE TABLE seats (n int);
= CREATE TABLE
CREATE TRIGGER few BEFORE INSERT ON seats FOR EACH ROW EXECUTE FUNCTION has_room();
= CREATE TRIGGER
INSERT INTO seats VALUES (1), (2), (3);
= INSERT 0 3
