-- Inserts, updates, deletes and row locks.

-- name: insert_child
-- with: [-1, $order, 99, $product]
insert into order_items values ($1, $2, $3, $4, 1, 9.99) returning id;

-- name: insert_100
insert into events values $new_events_100;

-- name: insert_1000
insert into events values $new_events_1000 returning id;

-- name: insert_from_unnest
-- with: ["{$products_100}"]
insert into stock select 9, id, 0, 0 from unnest($1::int[]) id on conflict do nothing;

-- name: insert_from_lookup
insert into order_items select -id, 5, line + 100, product_id, quantity, unit_price from order_items
where order_id = $order;

-- name: insert_if_absent
insert into product_tags select $product, 299
where not exists (select 1 from product_tags where product_id = $product and tag_id = 299);

-- name: upsert
-- with: [2, $product, 5]
insert into stock values ($1, $2, $3, 0) on conflict (warehouse_id, product_id)
do update set quantity = stock.quantity + excluded.quantity returning quantity;

-- name: upsert_100
insert into stock select distinct w, p, 1, 0 from (values $stock_keys_100) v (w, p)
on conflict (warehouse_id, product_id) do update set quantity = excluded.quantity;

-- name: update_with_version
-- with: [$order, 0]
update orders set status = 'refunded', updated_at = now(), lock_version = lock_version + 1
where id = $1 and lock_version = $2;

-- name: update_by_uuid
update customers set last_login_at = now() where public_id = '$customer_uuid' returning id;

-- name: update_by_lower_email
update customers set is_active = false where lower(email) = '$lower_email';

-- name: update_or
update orders set is_gift = true where id = 5 or public_id = '$order_uuid';

-- name: update_pairs
update stock set reserved = reserved + 1 where (warehouse_id, product_id) in ($stock_keys_20);

-- name: update_by_case
update products set price = (case when id = 3 then 1.5 when id = $product then 2.5 else null end)::numeric(10, 2)
where id in (3, $product);

-- name: update_from_values
update order_items i set quantity = 2 from (values $lines_100) v (order_id, line)
where i.order_id = v.order_id and i.line = v.line;

-- name: update_from_join
update orders o set coupon = 'SORRY' from customers c where c.id = o.customer_id and c.email = '$email';

-- name: update_in_join
update order_items set quantity = quantity + 1 where id in (
    select i.id from order_items i join orders o on o.id = i.order_id where o.customer_id = $customer);

-- name: update_from_children
update orders o set total = (select sum(quantity * unit_price) from order_items where order_id = o.id)
where customer_id = $customer;

-- name: update_null_batch
update customers set last_login_at = created_at
where id in (select id from customers where last_login_at is null order by id limit 100);

-- name: update_range
update orders set lock_version = 1 where created_at >= '2024-04-01' and created_at < '2024-04-02';

-- name: update_prefix
update products set is_published = false where sku like 'sku-00004%';

-- name: update_unique_column
update customers set email = 'new@example.com' where id = 1;

-- name: update_nothing
update orders set coupon = null where coupon = 'EXPIRED';

-- name: delete_by_key
-- with: ["$session"]
delete from sessions where key = $1;

-- name: delete_expired
delete from sessions where expires_at < '2024-01-05';

-- name: delete_pairs
delete from order_items where (order_id, line) in ($lines_100);

-- name: delete_or
delete from events where actor_id = $customer or (subject_type = 'Customer' and subject_id = $customer);

-- name: delete_using
delete from order_items i using orders o where o.id = i.order_id and o.public_id = '$order_uuid';

-- name: delete_orphans
delete from orders o where created_at >= '2024-12-30 12:00' and not exists (select 1 from payments where order_id = o.id);

-- name: delete_cascade_small
delete from orders where id = $order;

-- name: delete_cascade_1000
delete from customers where id = 30;

-- name: delete_sets_null
delete from addresses where id = 100;

-- name: delete_children_first
delete from order_items where order_id in ($orders_20);
delete from payments where order_id in ($orders_20);
delete from orders where id in ($orders_20);

-- name: delete_cascade_committed
-- setup: insert into customers values (-1, md5('x')::uuid, 'x', null, 'X', 'X', 'US', true, false, null, now(), null, null)
-- setup: insert into orders select -id, md5(id::text)::uuid, -1, null, status, total, null, false, created_at, null, updated_at, 0 from orders where id <= 200
-- setup: insert into order_items select -id, -order_id, line, product_id, quantity, unit_price from order_items where order_id between 1 and 200
-- undo: delete from customers where id = -1
delete from customers where id = -1;

-- name: update_committed
-- undo: update orders set lock_version = 0 where customer_id = 30
update orders set lock_version = 7 where customer_id = 30;

-- name: insert_committed
-- undo: delete from events where id >= 10000000
insert into events values $new_events_100;

-- name: lock_row
-- with: [$order]
select * from orders where id = $1 limit 1 for update;

-- name: lock_pairs
select quantity from stock where (warehouse_id, product_id) in ($stock_keys_20) order by warehouse_id, product_id
for update;

-- name: lock_latest
select id from orders where customer_id = 1 order by created_at desc limit 1 for update;

-- name: lock_with_parent
select o.id from orders o join customers c on c.id = o.customer_id where o.public_id = '$order_uuid' for share;

-- name: checkout
select quantity from stock where warehouse_id = 1 and product_id = $product for update;
insert into orders values (-1, md5('o')::uuid, $customer, $customer, 'pending', 5, null, false, now(), null, now(), 0);
insert into order_items values (-1, -1, 1, $product, 1, 5);
update stock set reserved = reserved + 1 where warehouse_id = 1 and product_id = $product;
select * from order_totals where order_id = -1;
