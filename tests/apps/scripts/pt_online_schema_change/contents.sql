SELECT count(*), sum(crc32(concat_ws('|', id, email, name, tier, settings, joined))) FROM customer;
SELECT count(*), sum(crc32(concat_ws('|', id, customer, day, net, gross, note))) FROM purchase;
SELECT count(*), sum(crc32(concat_ws('|', purchase, position, product, weight, hex(serial)))) FROM line;
SELECT count(*), sum(crc32(concat_ws('|', id, at, page))) FROM visit;
SELECT count(*), sum(total) FROM spending;
SHOW FULL TABLES;
SELECT trigger_name, event_object_table FROM information_schema.triggers WHERE trigger_schema = database() ORDER BY 1;
SELECT routine_name FROM information_schema.routines WHERE routine_schema = database() ORDER BY 1;
SELECT constraint_name, table_name, referenced_table_name FROM information_schema.referential_constraints
WHERE constraint_schema = database() ORDER BY 1;
