CREATE TYPE status AS ENUM ('open', 'paid');
CREATE SEQUENCE invoice_numbers START 1000;
CREATE TABLE customers (id serial PRIMARY KEY, name text NOT NULL);
CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, customer int REFERENCES customers, status status);
INSERT INTO customers (name) VALUES ('Ada');
INSERT INTO orders (customer, status) VALUES (1, 'open');
