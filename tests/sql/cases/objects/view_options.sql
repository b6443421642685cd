CREATE TABLE cards (id int PRIMARY KEY, holder text DEFAULT 'table', pin int);
= CREATE TABLE
INSERT INTO cards VALUES (1, 'ann', 1111), (2, 'bob', 0), (3, 'ann', 3333);
= INSERT 0 3

-- The division would fail on the row that the view hides.
CREATE VIEW own_cards WITH (security_barrier) AS SELECT * FROM cards c WHERE (SELECT c.holder LIKE 'a%');
= CREATE VIEW
CREATE VIEW probe AS SELECT * FROM own_cards WHERE 1 / pin = 0;
= CREATE VIEW
SELECT id FROM own_cards WHERE 1 / pin = 0;
: id integer
| 1
| 3
SELECT id FROM probe FOR UPDATE;
: id integer
| 1
| 3
UPDATE own_cards SET pin = pin + 1 WHERE 1 / pin = 0 RETURNING *;
: id integer | holder text | pin integer
| 1 | ann | 1112
| 3 | ann | 3334
= UPDATE 2
DELETE FROM probe WHERE id > 1 RETURNING id;
: id integer
| 3
= DELETE 1
ALTER VIEW own_cards SET (check_option = local);
= ALTER VIEW
INSERT INTO own_cards VALUES (4, 'cy', 4);
! 44000
SELECT reloptions FROM pg_class WHERE relname = 'own_cards';
: reloptions text[]
| {security_barrier=true,check_option=local}
ALTER VIEW own_cards RESET (check_option, security_barrier);
= ALTER VIEW
INSERT INTO own_cards VALUES (4, 'cy', 4);
= INSERT 0 1
ALTER VIEW own_cards SET (security_barrier = maybe);
! 22023
ALTER VIEW own_cards SET (colour = red);
! 22023
ALTER VIEW cards SET (security_barrier);
! 42809

-- The default of the outermost view counts.
CREATE SEQUENCE card_numbers START 10;
= CREATE SEQUENCE
ALTER VIEW own_cards ALTER id SET DEFAULT nextval('card_numbers'), ALTER holder SET DEFAULT 'inner';
= ALTER VIEW
ALTER TABLE probe ALTER holder SET DEFAULT 'outer';
= ALTER TABLE
INSERT INTO probe (pin) VALUES (5) RETURNING *;
: id integer | holder text | pin integer
| 10 | outer | 5
= INSERT 0 1
INSERT INTO own_cards VALUES (DEFAULT, DEFAULT, 6), (20, DEFAULT, 7) RETURNING *;
: id integer | holder text | pin integer
| 11 | inner | 6
| 20 | inner | 7
= INSERT 0 2
ALTER VIEW own_cards ALTER holder DROP DEFAULT;
= ALTER VIEW
INSERT INTO own_cards (pin) VALUES (8) RETURNING *;
: id integer | holder text | pin integer
| 12 | table | 8
= INSERT 0 1
DROP SEQUENCE card_numbers;
! 2BP01
DROP SEQUENCE card_numbers CASCADE;
= DROP SEQUENCE
INSERT INTO own_cards (pin) VALUES (9);
! 23502

CREATE ROLE card_reader;
= CREATE ROLE
CREATE VIEW invoked WITH (security_invoker = on) AS SELECT id, holder FROM cards;
= CREATE VIEW
CREATE VIEW above AS TABLE invoked;
= CREATE VIEW
GRANT ALL ON invoked, above, own_cards TO card_reader;
= GRANT
SET ROLE card_reader;
= SET
SELECT id FROM own_cards;
: id integer
| 1
TABLE invoked;
! 42501
TABLE above;
! 42501
RESET ROLE;
= RESET
GRANT SELECT ON cards TO card_reader;
= GRANT
ALTER TABLE cards ENABLE ROW LEVEL SECURITY;
= ALTER TABLE
CREATE POLICY only_bob ON cards USING (holder = 'bob');
= CREATE POLICY
SET ROLE card_reader;
= SET
TABLE above;
: id integer | holder text
| 2 | bob
DELETE FROM invoked;
! 42501
RESET ROLE;
= RESET
REVOKE SELECT ON own_cards FROM card_reader;
= REVOKE
SET ROLE card_reader;
= SET
UPDATE own_cards SET pin = 1;
= UPDATE 1
UPDATE own_cards SET pin = 1 RETURNING (SELECT id);
! 42501
RESET ROLE;
= RESET
DROP TABLE cards CASCADE;
= DROP TABLE
DROP ROLE card_reader;
= DROP ROLE
