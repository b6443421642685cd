-- Sorted lists, pagination, and other statements that should stop early.

-- name: first
select * from order_items order by id asc limit 1;

-- name: last
-- with: [1]
select * from order_items order by id desc limit $1;

-- name: take
-- compare: count
select * from order_items limit 10;

-- name: newest
select * from orders order by created_at desc limit 25;

-- name: oldest_on_descending_index
select id from customers order by created_at limit 25;

-- name: newest_then_id
select * from orders order by created_at desc, id desc limit 25;

-- name: offset_1000
-- with: [25, 1000]
select * from orders order by created_at desc limit $1 offset $2;

-- name: offset_50000
select id from orders order by id limit 25 offset 50000;

-- name: fetch_first
-- with: [40, 20]
select o1_0.id, o1_0.total from orders o1_0 order by o1_0.created_at offset $1 rows fetch first $2 rows only;

-- name: of_busy_customer
select * from orders where customer_id = 1 order by created_at desc limit 10;

-- name: of_busy_customer_backwards
select * from orders where customer_id = 1 order by created_at limit 10;

-- name: of_customer_by_id
select * from orders where customer_id = $customer order by id desc limit 10;

-- name: of_busy_product_by_id
select * from order_items where product_id = 1 order by id desc limit 10;

-- name: of_rare_product_by_id
-- with: [$product]
select * from order_items where product_id = $1 order by id limit 10;

-- name: of_several_customers
select id from orders where customer_id in ($customers_20) order by created_at desc limit 20;

-- name: of_common_status
select id from orders where status = 'delivered' order by created_at desc limit 20;

-- name: of_rare_status_by_id
select id from orders where status = 'pending' order by id desc limit 20;

-- name: of_two_statuses
select id from orders where status in ('paid', 'delivered') order by created_at desc limit 20;

-- name: hour_by_id
select * from orders where created_at >= '2024-10-01 10:00' and created_at < '2024-10-01 11:00' order by id limit 20;

-- name: hour_by_id_prepared
-- with: ["2024-10-01 10:00", "2024-10-01 11:00", 20]
select * from events where created_at between $1 and $2 order by id limit $3;

-- name: year_by_id
select * from orders where created_at >= '2024-01-01' order by id limit 20;

-- name: day_by_total
select id from orders where created_at >= '2024-07-01' and created_at < '2024-07-02' order by total desc, id limit 10;

-- name: narrow_total_by_date
select id from orders where total between 2000 and 2001 order by created_at desc limit 10;

-- name: unindexed_filter_by_date
select id from orders where is_gift order by created_at desc limit 20;

-- name: batch_after_id
-- with: [$item, 1000]
select * from order_items where id > $1 order by id limit $2;

-- name: batch_with_filter
select id from customers where is_active and id > $customer order by id limit 1000;

-- name: keyset_row
select id from orders where (updated_at, id) > ('2024-08-01', $order) order by updated_at, id limit 50;

-- name: keyset_row_backwards
-- with: ["2024-08-01", $order]
select id from orders where (updated_at, id) < ($1, $2) order by updated_at desc, id desc limit 50;

-- name: keyset_spelled_out
select id from orders where updated_at > '2024-01-20' or (updated_at = '2024-01-20' and id > 5)
order by updated_at, id limit 50;

-- name: keyset_composite_key
select * from stock where (warehouse_id, product_id) > (3, $product) order by warehouse_id, product_id limit 100;

-- name: keyset_after_prefix
select id from events where subject_type = 'Order' and (subject_id, created_at) > (900, '2024-06-01')
order by subject_id, created_at limit 50;

-- name: cursor_by_subquery
select id from orders where created_at <= (select created_at from orders where id = $order)
order by created_at desc limit 20 offset 1;

-- name: uuid_keyset
select id from payments where id > '$payment_uuid' order by id limit 100;

-- name: partly_sorted
select id from orders order by customer_id, total, id limit 20;

-- name: partly_sorted_names
select id from customers order by last_name, first_name, id limit 50;

-- name: partly_sorted_mixed
select id from products order by price desc, name limit 24;

-- name: partly_sorted_by_key
select id from order_items order by order_id desc, unit_price, id limit 20;

-- name: mixed_directions
select id from orders order by customer_id desc, created_at asc limit 20;

-- name: by_enum
select id from orders order by status, created_at limit 20;

-- name: by_expression
select id from customers order by lower(email) limit 25;

-- name: nulls_last
select id from orders order by shipped_at nulls last, id limit 20;

-- name: not_null_descending
select id from customers where last_login_at is not null order by last_login_at desc, id limit 20;

-- name: null_group_by_id
select id from orders where shipped_at is null order by id limit 20;

-- name: partial_index_order
select id, name from products where is_published order by created_at desc limit 24;

-- name: category_by_price
select id from products where category_id = 1 and is_published order by price, id limit 24;

-- name: best_reviews
select id from reviews where product_id = 1 and is_approved order by rating desc, id limit 10;

-- name: constant_in_sort
select id from events where subject_type = 'Product' and subject_id = 1 order by subject_type, created_at desc limit 10;

-- name: autocomplete
select name from products where name like 'Steel%' order by name limit 10;

-- name: distinct_ordered_key
select distinct customer_id from orders order by customer_id desc limit 20;

-- name: distinct_limit
-- compare: count
select distinct order_id from order_items limit 20;

-- name: distinct_rows_by_key
select distinct id, status, total from orders order by id desc limit 20;

-- name: distinct_on_limit
select distinct on (order_id) order_id, product_id from order_items order by order_id, line limit 20;

-- name: group_ordered_key
select order_id, sum(quantity) from order_items group by order_id order by order_id limit 20;

-- name: group_ordered_key_backwards
select customer_id, count(*) from orders group by customer_id order by customer_id desc limit 20;

-- name: group_having_limit
select order_id from order_items group by order_id having count(*) > 5 order by order_id limit 10;

-- name: union_all_limit
-- compare: count
select id from orders union all select id from order_items limit 10;

-- name: union_all_merged
select id, created_at from orders union all select id, created_at from events order by created_at desc, id limit 20;

-- name: union_of_limits
(select id from orders order by created_at desc limit 5) union (select id from events order by id desc limit 5);

-- name: union_of_lookups
select id from customers where email = '$email' union select id from customers where phone = '$phone';

-- name: outer_limit
select * from (select id, total, created_at from orders where not is_gift) anon_1 order by created_at desc limit 10;

-- name: cte_limit
with recent as (select * from orders order by created_at desc) select id from recent limit 10;

-- name: row_number_limit
select id, row_number() over (order by id) from orders order by id limit 20;

-- name: page_with_total
select id, count(*) over () from orders where customer_id = 30 order by created_at desc limit 10;

-- name: any_row
select 1 as a from order_items limit 1;

-- name: exists_common
select exists (select 1 from order_items where product_id = 1);

-- name: exists_unindexed
select exists (select * from order_items where quantity > 4);

-- name: capped_count
select count(*) from (select 1 as one from orders where status = 'delivered' limit 1000) subquery_for_count;
