CREATE TYPE status AS ENUM ('open', 'paid');
CREATE TYPE address AS (street varchar(80), zip int);
CREATE DOMAIN email AS varchar(200) CHECK (VALUE LIKE '%@%');
CREATE SEQUENCE tickets START 100 INCREMENT 5;
CREATE TABLE customers (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  name varchar(80) NOT NULL,
  email email UNIQUE,
  home address,
  tags text[] DEFAULT '{}',
  created timestamptz(3) NOT NULL DEFAULT now()
);
CREATE INDEX customers_by_name ON customers (lower(name));
COMMENT ON TABLE customers IS 'Those who buy';
COMMENT ON COLUMN customers.name IS 'As on the invoice';
CREATE TABLE orders (
  id serial PRIMARY KEY,
  customer bigint NOT NULL REFERENCES customers ON DELETE CASCADE,
  status status NOT NULL DEFAULT 'open',
  net numeric(10, 2) CHECK (net >= 0),
  gross numeric GENERATED ALWAYS AS (net * 1.2) STORED,
  details jsonb
);
CREATE INDEX orders_by_customer ON orders (customer, id DESC) WHERE status = 'open';
CREATE TABLE events (at date, id uuid, PRIMARY KEY (at, id)) PARTITION BY RANGE (at);
CREATE TABLE events_2024 PARTITION OF events FOR VALUES FROM ('2024-01-01') TO ('2025-01-01');
CREATE VIEW open_orders AS SELECT o.id, c.name FROM orders o JOIN customers c ON c.id = o.customer WHERE o.status = 'open';
CREATE MATERIALIZED VIEW totals AS SELECT customer, sum(net) AS net FROM orders GROUP BY customer;
CREATE FUNCTION tax(net numeric, rate numeric DEFAULT 0.2) RETURNS numeric LANGUAGE sql AS 'SELECT net * rate';
CREATE FUNCTION tax(net int) RETURNS int LANGUAGE sql AS 'SELECT net / 5';
CREATE FUNCTION orders_of(who bigint) RETURNS TABLE (id int, net numeric) LANGUAGE sql AS 'SELECT id, net FROM orders WHERE customer = who';
CREATE FUNCTION newest() RETURNS SETOF orders LANGUAGE sql AS 'SELECT * FROM orders ORDER BY id DESC LIMIT 1';
CREATE PROCEDURE pay(which int, INOUT paid int) LANGUAGE plpgsql AS 'BEGIN paid := which; END';
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER touched BEFORE UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION touch();
