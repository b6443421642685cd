INSERT INTO notes SELECT n, 'note ' || n FROM generate_series(1, 50) n;
DELETE FROM notes WHERE item = 7;
INSERT INTO steps VALUES ('meanwhile');
