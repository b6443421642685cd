-- MERGE through a view with CHECK OPTION, where triggers change the rows.

CREATE TABLE t (id int PRIMARY KEY, v int);
= CREATE TABLE
INSERT INTO t VALUES (1, 1);
= INSERT 0 1
CREATE FUNCTION bump() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.v := NEW.v + 10; RETURN NEW; END';
= CREATE FUNCTION
CREATE TRIGGER bump BEFORE INSERT OR UPDATE ON t FOR EACH ROW EXECUTE FUNCTION bump();
= CREATE TRIGGER
CREATE VIEW small AS SELECT * FROM t WHERE v < 20 WITH CHECK OPTION;
= CREATE VIEW
MERGE INTO small USING (VALUES (1, 5), (2, 6)) s (id, v) ON small.id = s.id
  WHEN MATCHED THEN UPDATE SET v = s.v WHEN NOT MATCHED THEN INSERT VALUES (s.id, s.v) RETURNING small.*;
: id integer | v integer
| 1 | 15
| 2 | 16
= MERGE 2
MERGE INTO small USING (VALUES (1)) s (id) ON small.id = s.id WHEN MATCHED THEN UPDATE SET v = 15;
! 44000
MERGE INTO small USING (VALUES (3)) s (id) ON small.id = s.id WHEN NOT MATCHED THEN INSERT VALUES (s.id, 15);
! 44000

-- The view below it has INSTEAD OF triggers.
CREATE VIEW front AS SELECT id, v FROM t WHERE v > 0;
= CREATE VIEW
CREATE FUNCTION write() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO t VALUES (NEW.id, NEW.v) ON CONFLICT (id) DO UPDATE SET v = NEW.v;
  RETURN NEW;
END $$;
= CREATE FUNCTION
CREATE TRIGGER write INSTEAD OF INSERT OR UPDATE ON front FOR EACH ROW EXECUTE FUNCTION write();
= CREATE TRIGGER
CREATE VIEW even AS SELECT * FROM front WHERE v % 2 = 0 WITH CASCADED CHECK OPTION;
= CREATE VIEW
MERGE INTO even USING (VALUES (2, 8), (3, -2)) s (id, v) ON even.id = s.id
  WHEN MATCHED THEN UPDATE SET v = s.v WHEN NOT MATCHED THEN INSERT VALUES (s.id, s.v) RETURNING even.*;
: id integer | v integer
| 2 | 8
| 3 | -2
= MERGE 2
MERGE INTO even USING (VALUES (2)) s (id) ON even.id = s.id WHEN MATCHED THEN UPDATE SET v = 1;
! 44000
MERGE INTO even USING (VALUES (4)) s (id) ON even.id = s.id WHEN NOT MATCHED THEN INSERT VALUES (s.id, 1);
! 44000
SELECT * FROM t ORDER BY id;
: id integer | v integer
| 1 | 15
| 2 | 18
| 3 | 8

-- The view with the option has them itself.
CREATE TRIGGER write INSTEAD OF INSERT OR UPDATE ON small FOR EACH ROW EXECUTE FUNCTION write();
= CREATE TRIGGER
MERGE INTO small USING (VALUES (1, 50), (5, 60)) s (id, v) ON small.id = s.id
  WHEN MATCHED THEN UPDATE SET v = s.v WHEN NOT MATCHED THEN INSERT VALUES (s.id, s.v);
= MERGE 2
SELECT * FROM t ORDER BY id;
: id integer | v integer
| 1 | 60
| 2 | 18
| 3 | 8
| 5 | 70
