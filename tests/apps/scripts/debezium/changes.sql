INSERT INTO items (name, weight, mood) VALUES ('ink', 12345678901234567890.5, 'glad'), ('päper', NULL, NULL);
UPDATE items SET price = price * 2, tags = tags || '{d}' WHERE id = 1;
UPDATE notes SET body = 'second';
DELETE FROM items WHERE id = 3;
SELECT pg_logical_emit_message(true, 'outbox', 'sent');
ALTER TABLE items ADD COLUMN color text DEFAULT 'red';
INSERT INTO items (name) VALUES ('clip');
TRUNCATE notes;
INSERT INTO steps VALUES ('changes');
