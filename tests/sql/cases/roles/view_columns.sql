-- Grants on columns in changes through views.
CREATE ROLE view_clerk;
= CREATE ROLE
CREATE TABLE staff (id int PRIMARY KEY, name text, pay int UNIQUE);
= CREATE TABLE
CREATE VIEW cards AS SELECT pay, name AS title, id, pay * 12 AS yearly FROM staff WHERE coalesce(pay, 0) < 100;
= CREATE VIEW
CREATE VIEW names WITH (security_invoker) AS SELECT name, id FROM staff;
= CREATE VIEW
CREATE VIEW rich WITH (security_invoker) AS SELECT name, id FROM staff WHERE pay > 5;
= CREATE VIEW
CREATE VIEW titles WITH (security_invoker) AS SELECT id, title FROM cards;
= CREATE VIEW
GRANT SELECT (id, title), INSERT (id, title), UPDATE (title), DELETE ON cards TO view_clerk;
= GRANT
GRANT ALL ON names, rich, titles TO view_clerk;
= GRANT
GRANT SELECT (id, name), UPDATE (name) ON staff TO view_clerk;
= GRANT
SET ROLE view_clerk;
= SET
INSERT INTO cards (id, title) VALUES (1, 'a') RETURNING id;
: id integer
| 1
= INSERT 0 1
INSERT INTO cards (id, pay) VALUES (2, 1);
! 42501
INSERT INTO cards (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET title = 'b';
= INSERT 0 1
INSERT INTO cards (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET title = cards.pay;
! 42501
INSERT INTO cards (id) VALUES (2) ON CONFLICT (pay) DO NOTHING;
! 42501
UPDATE cards SET title = title || 'c' WHERE id = 1 RETURNING title;
: title text
| bc
= UPDATE 1
UPDATE cards SET pay = 1;
! 42501
UPDATE cards SET title = yearly;
! 42501
UPDATE cards SET title = (SELECT pay);
! 42501
UPDATE cards SET title = 'd' WHERE pay > 0;
! 42501
UPDATE cards SET title = 'd' RETURNING *;
! 42501
UPDATE cards SET title = 'd' RETURNING cards::text;
! 42501
UPDATE cards SET title = 'd' RETURNING (SELECT yearly);
! 42501
UPDATE names SET name = 'e' WHERE id = 1;
= UPDATE 1
UPDATE names SET id = 2;
! 42501
UPDATE rich SET name = 'f' WHERE id = 1;
! 42501
UPDATE titles SET title = 'g' WHERE id = 1;
= UPDATE 1
UPDATE titles SET id = 2;
! 42501
DELETE FROM names;
! 42501
DELETE FROM cards WHERE yearly > 0;
! 42501
DELETE FROM cards WHERE id = 1;
= DELETE 1
-- Only the owner of a type can give it a cast.
CREATE CAST (text AS uuid) WITH INOUT AS IMPLICIT;
! 42501
RESET ROLE;
= RESET
DROP TABLE staff CASCADE;
= DROP TABLE
DROP ROLE view_clerk;
= DROP ROLE
