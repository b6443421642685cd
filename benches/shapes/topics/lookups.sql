-- Rows of one table by a key, a range or several of them.

-- name: by_id
select * from orders where orders.id = $order limit 21;

-- name: by_id_prepared
-- with: [$order, 1]
select orders.* from orders where orders.id = $1 limit $2;

-- name: by_id_with_offset
-- with: [$customer, 1, 0]
select id, email from public.customers where (public.customers.id = $1 and 1 = 1) limit $2 offset $3;

-- name: by_uuid
select * from orders where public_id = '$order_uuid'::uuid;

-- name: by_uuid_key_prepared
-- with: ["$payment_uuid"]
select * from payments p1_0 where p1_0.id = $1;

-- name: by_email_first
select * from customers where email = '$email' order by id asc limit 1;

-- name: by_varchar_cast
-- with: ["$email"]
select id from customers where email = $1::varchar;

-- name: by_column_cast_to_text
select id from customers where email::text = '$email'::text;

-- name: by_composite_unique
select * from payments where provider = 'card' and reference = '$reference';

-- name: session_unexpired
select * from sessions where expires_at > '2024-02-01T00:00:00+00:00'::timestamptz and key = '$session' limit 21;

-- name: not_deleted_by_email
select * from customers where deleted_at is null and email = '$email' limit 1;

-- name: bigint_for_integer_key
-- with: [$product]
select name from products where id = $1::bigint;

-- name: constant_on_the_left
select id from orders where $customer = customer_id and '2024-03-01' < created_at;

-- name: computed_constant
select id from orders where created_at between timestamptz '2024-06-01' - interval '2 hours' and date '2024-06-01';

-- name: relative_to_now
select count(*) from orders where created_at > now() - interval '1 day';

-- name: or_two_ids
select * from orders where id = 5 or id = 9;

-- name: or_ids_prepared
-- with: [5, $item, 77]
select * from order_items where id = $1 or id = $2 or id = $3;

-- name: or_email_phone
select id from customers where email = '$email' or phone = '$phone';

-- name: or_email_phone_prepared
-- with: ["$email", "$phone"]
select id from customers where (email = $1 or phone = $2) and deleted_at is null order by id limit 1;

-- name: or_three_indexes
select id from orders where id = 7 or public_id = '$order_uuid' or customer_id = $customer;

-- name: or_two_ranges
select id from order_items where id between 100 and 120 or id between $item and $item + 20;

-- name: or_both_ends
select id from orders where created_at < '2024-01-01 02:00' or created_at > '2024-12-30 22:00';

-- name: or_of_ands
select id from events
where (subject_type = 'Order' and subject_id = 900) or (subject_type = 'Customer' and subject_id = $customer);

-- name: or_of_100_pairs
select id from order_items where $or_lines_100;

-- name: or_under_common_prefix
select id from orders where customer_id = 1 and (created_at < '2024-01-02' or created_at >= '2024-12-30');

-- name: or_list_and_range
select id from orders where id in (3, 4, 5) or total > 2995;

-- name: or_with_null
select id from customers where last_login_at < '2024-01-10' or last_login_at is null;

-- name: or_with_partial_index
select id from orders where coupon = 'SAVE250' or customer_id = $customer;

-- name: or_with_false
select id from orders where customer_id = $customer or 1 = 0;

-- name: optional_filter
-- with: [$customer]
select id from orders where ($1::bigint is null or customer_id = $1);

-- name: in_20
select * from products where id in ($products_20);

-- name: in_1000
select id, total from orders where id in ($orders_1000);

-- name: in_10000
select count(*), sum(total) from orders where id in ($orders_10000);

-- name: in_prepared
-- with: [3, $order, 99, 1000, 12]
select * from order_items where order_id in ($1, $2, $3, $4, $5);

-- name: in_texts
select id from customers where email in ($emails_100);

-- name: in_uuids
select id from orders where public_id in ($order_uuids_100);

-- name: in_with_null
select id from orders where customer_id in ($customer, null);

-- name: in_on_two_columns
select * from stock where warehouse_id in (1, 3) and product_id in ($products_20);

-- name: in_then_range
select id from orders where customer_id in (1, 2, 3) and created_at >= '2024-12-29';

-- name: in_enums
select id from orders where status in ('pending', 'refunded') and created_at >= '2024-12-30';

-- name: any_array_prepared
-- with: ["{$orders_100}"]
select * from order_items where order_id = any($1);

-- name: any_array_literal
select id from customers where id = any(array[$customers_100]);

-- name: any_text_array
-- with: ["{$sku,sku-000001}"]
select id from products where sku = any($1::text[]);

-- name: pairs_2
select * from order_items where (order_id, line) in ((1, 2), (3, 4));

-- name: pairs_prepared
-- with: [1, 17, 1, $product, 2, 40]
select * from stock where (warehouse_id, product_id) in (($1, $2), ($3, $4), ($5, $6));

-- name: pairs_100
select * from stock where (warehouse_id, product_id) in ($stock_keys_100);

-- name: pairs_1000
select id from order_items where (order_id, line) in ($lines_1000);

-- name: pairs_10000
select count(*) from order_items where (order_id, line) in (values $lines_10000);

-- name: pairs_in_other_order
select id from order_items where (line, order_id) in ((2, 1), (1, $order));

-- name: pairs_on_prefix
select id from events where (subject_type, subject_id) in (('Order', 900), ('Product', $product));

-- name: row_equality
select * from order_items where (order_id, line) = ($order, 2);

-- name: lower_email
select id from customers where lower(email) = '$lower_email';

-- name: lower_both_sides
-- with: ["$email", 1]
select 1 as one from customers where lower(customers.email) = lower($1) limit $2;

-- name: lower_uniqueness_check
select 1 as one from customers where lower(email) = lower('$email') and id != $customer limit 1;

-- name: lower_in_list
select id from customers where lower(email) in ('$lower_email', 'ben.1@example.com');

-- name: lower_or_phone
select id from customers where lower(email) = '$lower_email' or phone = '$phone';

-- name: upper_with_cast
select id from products where upper(sku::text) = upper('$sku');

-- name: expression_second_column
select id from products where brand = 'Brand 1' and lower(name) = 'red lamp 64';

-- name: arithmetic_index
select warehouse_id, product_id from stock where quantity - reserved < -1;

-- name: is_null
select id from customers where last_login_at is null;

-- name: is_not_null
select id from customers where deleted_at is not null;

-- name: is_null_and_range
select id from orders where shipped_at is null and total > 2900;

-- name: is_null_on_prefix
select id from products where brand is null and lower(name) like 'red%';

-- name: like_prefix
select id from customers where email like 'Anna.16%';

-- name: like_prefix_prepared
-- with: ["+155500012%"]
select id from customers where phone like $1;

-- name: like_prefix_cast
select id from products where sku::text like 'sku-00005%';

-- name: like_concatenated
-- with: ["Anna.32"]
select id from customers where email like $1 || '%' escape '/';

-- name: like_on_expression
select id from customers where lower(email) like 'anna.48%' order by lower(email) limit 10;

-- name: like_second_column
select id from payments where provider = 'bank' and reference like 'ref-00001%';

-- name: like_without_wildcard
select id from customers where email like '$email';

-- name: like_two_prefixes
select id from products where name like 'Red lamp 12%' or name like 'Oak chair 7%';

-- name: contains_limit
select id from products where name ilike '%kettle%' order by id limit 20;

-- name: partial_by_boolean
select id from customers where is_staff order by last_name, id;

-- name: partial_by_equals_true
select id from customers where is_staff = true and last_name >= 'M';

-- name: partial_implied_by_equality
-- with: ["SAVE200"]
select id from orders where coupon = $1;

-- name: partial_by_parameter
-- with: ["failed", "2024-12-01"]
select id from payments where state = $1 and created_at >= $2;

-- name: partial_unique
select * from addresses where customer_id = 1 and is_default;

-- name: rare_enum
select id from orders where status = 'refunded';

-- name: skewed_pair_of_filters
select id from orders where status = 'delivered' and customer_id = $customer;

-- name: two_wide_filters
select id from orders where customer_id = 1 and total between 100 and 110;

-- name: numeric_range
select id from products where price between 499.5 and 505;

-- name: descending_range
select id from customers where created_at >= '2024-05-01' and created_at < '2024-05-01 06:00';

-- name: negated_range
select id from orders where not (created_at < '2024-12-30 20:00');

-- name: impossible
select * from order_items where order_id = null or false;
