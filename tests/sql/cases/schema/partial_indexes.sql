CREATE TABLE accounts (id int PRIMARY KEY, email text, active boolean NOT NULL DEFAULT true, rank int);
= CREATE TABLE
INSERT INTO accounts VALUES (1, 'a', true, 3), (2, 'a', false, NULL), (3, 'b', false, 1), (4, 'b', false, NULL);
= INSERT 0 4
CREATE UNIQUE INDEX ON accounts (email) WHERE NOT active;
! 23505
CREATE UNIQUE INDEX one_active ON accounts (email) WHERE active;
= CREATE INDEX
INSERT INTO accounts VALUES (5, 'a');
! 23505
INSERT INTO accounts VALUES (5, 'a', false);
= INSERT 0 1
UPDATE accounts SET active = true WHERE id = 2;
! 23505
UPDATE accounts SET active = true WHERE id = 3;
= UPDATE 1
SELECT id FROM accounts WHERE email = 'a' AND active;
: id integer
| 1
SELECT id FROM accounts WHERE email = 'a' ORDER BY id;
: id integer
| 1
| 2
| 5
SELECT id FROM accounts WHERE email = 'b' AND NOT active;
: id integer
| 4
UPDATE accounts SET active = false WHERE id = 1;
= UPDATE 1
SELECT id FROM accounts WHERE email = 'a' AND active;
: id integer
INSERT INTO accounts VALUES (6, 'a');
= INSERT 0 1
INSERT INTO accounts VALUES (7, 'a') ON CONFLICT DO NOTHING;
= INSERT 0 0
INSERT INTO accounts VALUES (7, 'a') ON CONFLICT (email) DO NOTHING;
! 42P10
INSERT INTO accounts VALUES (7, 'a') ON CONFLICT (email) WHERE active DO UPDATE SET rank = 2 RETURNING id;
: id integer
| 6
= INSERT 0 1
INSERT INTO accounts VALUES (7, 'a', false) ON CONFLICT (email) WHERE active DO UPDATE SET rank = 9 RETURNING id;
: id integer
| 7
= INSERT 0 1
CREATE TABLE refers (email text REFERENCES accounts (email));
! 42830
DELETE FROM accounts WHERE id = 6;
= DELETE 1
INSERT INTO accounts VALUES (8, 'a', true, 2);
= INSERT 0 1

-- A condition that is null leaves the row out.
CREATE INDEX ranked ON accounts (id) WHERE rank > 1;
= CREATE INDEX
UPDATE accounts SET rank = 5 WHERE id = 2;
= UPDATE 1
SELECT id FROM accounts WHERE id > 0 AND rank > 1 ORDER BY id;
: id integer
| 1
| 2
| 8
CREATE INDEX ON accounts (id) WHERE rank;
! 42804
CREATE INDEX ON accounts (id) WHERE random() > 0.5;
! 42P17
CREATE INDEX ON accounts (id) WHERE rank IN (SELECT 1);
! 0A000

-- An index gives its order with nulls at either end.
CREATE INDEX by_rank ON accounts (rank NULLS FIRST);
= CREATE INDEX
SELECT rank FROM accounts ORDER BY rank LIMIT 6;
: rank integer
| 1
| 2
| 3
| 5
| NULL
| NULL
SELECT rank FROM accounts ORDER BY rank NULLS FIRST LIMIT 4;
: rank integer
| NULL
| NULL
| NULL
| 1
SELECT rank FROM accounts ORDER BY rank DESC LIMIT 4;
: rank integer
| NULL
| NULL
| NULL
| 5
SELECT rank FROM accounts ORDER BY rank DESC NULLS LAST LIMIT 6;
: rank integer
| 5
| 3
| 2
| 1
| NULL
| NULL

-- Dropping a column drops the indexes whose conditions use it.
ALTER TABLE accounts DROP active;
= ALTER TABLE
INSERT INTO accounts VALUES (9, 'a');
= INSERT 0 1
DROP INDEX one_active;
! 42704
