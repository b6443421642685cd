-- An unquoted body follows the renames of what it names.
CREATE SCHEMA shop;
= CREATE SCHEMA
CREATE TYPE shop.size AS ENUM ('s', 'm');
= CREATE TYPE
CREATE TABLE shop.items (id int);
= CREATE TABLE
CREATE VIEW shop.ids AS SELECT id FROM shop.items;
= CREATE VIEW
CREATE FUNCTION cycle_items(size shop.size DEFAULT 's'::shop.size) RETURNS text BEGIN ATOMIC DELETE FROM shop.items WHERE items.id > 0; INSERT INTO shop.items (id) VALUES (1); INSERT INTO shop.items SELECT 2; UPDATE shop.items SET id = items.id + 1; UPDATE shop.items i SET id = i.id * 2; SELECT concat(sum(items.id), max(ids.id), size, '{m}'::shop.size[]) FROM shop.items JOIN shop.ids USING (id); END;
= CREATE FUNCTION
SELECT cycle_items();
: cycle_items text
| 106s{m}
ALTER TABLE shop.items RENAME TO goods;
= ALTER TABLE
CREATE TABLE shop.items (other text);
= CREATE TABLE
ALTER VIEW shop.ids RENAME TO numbers;
= ALTER VIEW
ALTER TYPE shop.size RENAME TO fit;
= ALTER TYPE
SELECT cycle_items();
: cycle_items text
| 106s{m}
ALTER SCHEMA shop RENAME TO store;
= ALTER SCHEMA
SELECT cycle_items();
: cycle_items text
| 106s{m}
ALTER TABLE store.goods SET SCHEMA public;
= ALTER TABLE
ALTER TABLE goods RENAME TO "Wares";
= ALTER TABLE
SELECT cycle_items();
: cycle_items text
| 106s{m}
DROP TABLE "Wares" CASCADE;
= DROP TABLE
SELECT cycle_items();
! 42883
