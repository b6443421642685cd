CREATE TABLE teams (id int PRIMARY KEY, name text);
= CREATE TABLE
CREATE VIEW by_key AS SELECT id, name FROM teams GROUP BY id;
= CREATE VIEW
CREATE VIEW above AS SELECT name FROM by_key;
= CREATE VIEW
CREATE VIEW by_both AS SELECT id, name FROM teams GROUP BY id, name;
= CREATE VIEW
ALTER TABLE teams DROP CONSTRAINT teams_pkey;
! 2BP01
TABLE above;
: name text
ALTER TABLE teams DROP CONSTRAINT teams_pkey CASCADE;
= ALTER TABLE
SELECT viewname FROM pg_views WHERE schemaname = 'public';
: viewname name
| by_both

CREATE TABLE prices (amount numeric PRIMARY KEY, label text);
= CREATE TABLE
CREATE VIEW labels AS SELECT label FROM prices GROUP BY amount;
= CREATE VIEW
ALTER TABLE prices DROP CONSTRAINT prices_pkey;
! 2BP01
