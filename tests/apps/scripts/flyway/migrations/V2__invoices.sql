ALTER TABLE orders ADD invoice bigint DEFAULT nextval('invoice_numbers');
CREATE INDEX ON orders (customer) WHERE status = 'open';
