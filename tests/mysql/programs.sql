CREATE TABLE visit (id int, day date, note varbinary(20), PRIMARY KEY (id, day))
  PARTITION BY RANGE COLUMNS (day) (PARTITION p0 VALUES LESS THAN ('2020-01-01'), PARTITION rest VALUES LESS THAN (MAXVALUE));
CREATE SQL SECURITY INVOKER VIEW early AS SELECT id, day, note FROM visit WHERE id < 9 WITH CHECK OPTION;
CREATE TRIGGER a BEFORE INSERT ON visit FOR EACH ROW SET NEW.note = concat(NEW.note, 'é');
CREATE TRIGGER b BEFORE INSERT ON visit FOR EACH ROW PRECEDES a SET NEW.note = folder(NEW.note);

DELIMITER //
CREATE PROCEDURE arrive(n int, OUT total decimal(4, 1)) COMMENT 'It''s new' BEGIN
  DECLARE CONTINUE HANDLER FOR 1369 SELECT 'too late' AS verdict;
  INSERT INTO early VALUES (n, '2019-01-01', 'x');
  SELECT count(*) INTO total FROM visit PARTITION (p0);
END //
DELIMITER ;

SET sql_mode = 'PIPES_AS_CONCAT,NO_BACKSLASH_ESCAPES';
CREATE FUNCTION folder(name text) RETURNS varchar(20) DETERMINISTIC RETURN 'c:\n' || name;
SET sql_mode = DEFAULT;
CREATE VIEW folders AS SELECT folder(note) AS path FROM visit;
CALL arrive(1, @total);
