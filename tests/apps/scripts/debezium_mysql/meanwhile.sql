INSERT INTO notes VALUES (6, 'sixth'), (7, 'seventh');
DELETE FROM notes WHERE item = 7;
INSERT INTO steps VALUES ('meanwhile');
