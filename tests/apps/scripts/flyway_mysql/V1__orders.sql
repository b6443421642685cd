CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, item varchar(20), state enum('open', 'sent') DEFAULT 'open');
CREATE VIEW open_orders AS SELECT id, item FROM orders WHERE state = 'open';
CREATE TRIGGER tidy BEFORE INSERT ON orders FOR EACH ROW SET NEW.item = lower(NEW.item);

DELIMITER //
CREATE PROCEDURE place(what varchar(20)) BEGIN
  INSERT INTO orders (item) VALUES (what);
  SELECT last_insert_id();
END //
DELIMITER ;

CALL place('Tea');
