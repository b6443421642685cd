-- Only InnoDB has foreign keys. Other engines keep their indexes.
CREATE TABLE p (id int PRIMARY KEY) ENGINE = MyISAM;
= 0
CREATE TABLE c (p int, CONSTRAINT to_p FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE) ENGINE = MyISAM;
= 0
INSERT INTO p VALUES (1);
= 1
INSERT INTO c VALUES (1), (2);
= 2
REPLACE INTO p VALUES (1);
= 2
SELECT * FROM c ORDER BY p;
: p integer
| 1
| 2
CREATE TABLE m (p int, FOREIGN KEY (p) REFERENCES nowhere (id)) ENGINE = MEMORY;
= 0
INSERT INTO m VALUES (1);
= 1
CREATE TABLE l LIKE c;
= 0
ALTER TABLE l ADD FOREIGN KEY (p) REFERENCES p (id);
= 0
INSERT INTO l VALUES (7);
= 1
SET default_storage_engine = MyISAM;
= 0
CREATE TABLE d (p int, FOREIGN KEY (p) REFERENCES p (id));
= 0
INSERT INTO d VALUES (7);
= 1
CREATE TABLE ip (id int PRIMARY KEY) ENGINE = InnoDB;
= 0
CREATE TABLE ic (p int, FOREIGN KEY (p) REFERENCES ip (id)) ENGINE = InnoDB;
= 0
INSERT INTO ic VALUES (7);
! 1452
ALTER TABLE ic ENGINE = MyISAM;
! 3776
SELECT table_name t, index_name i FROM information_schema.statistics WHERE table_schema = 'cases' AND column_name = 'p' ORDER BY 1;
: t text | i text
| c | to_p
| d | p
| ic | p
| l | p
| m | p
SELECT table_name t FROM information_schema.referential_constraints WHERE constraint_schema = 'cases';
: t text
| ic
DROP TABLE p;
= 0
DELETE FROM d;
= 1
ALTER TABLE d ENGINE = InnoDB, ADD FOREIGN KEY (p) REFERENCES ip (id);
= 0
INSERT INTO d VALUES (7);
! 1452
