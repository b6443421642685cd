-- Eager loading and filters across relations.

-- name: row_with_parents
select o.*, c.email, a.city from orders o inner join customers c on (o.customer_id = c.id)
left outer join addresses a on (o.address_id = a.id) where o.id = $order;

-- name: row_with_children
-- with: [$order]
select o1_0.id, i1_0.line, p1_0.name from orders o1_0 left join order_items i1_0 on o1_0.id = i1_0.order_id
left join products p1_0 on p1_0.id = i1_0.product_id where o1_0.id = $1;

-- name: children_by_parent_email
select i.* from order_items i join orders o on o.id = i.order_id join customers c on c.id = o.customer_id
where c.email = '$email';

-- name: children_by_lower_email
select o.id from orders o join customers c on c.id = o.customer_id where lower(c.email) = '$lower_email';

-- name: comma_join
select p.name from products p, order_items i, orders o
where p.id = i.product_id and i.order_id = o.id and o.public_id = '$order_uuid';

-- name: newest_with_parent
select o.id, c.email from orders o join customers c on c.id = o.customer_id order by o.created_at desc limit 25;

-- name: newest_with_optional_parent
select o.id, a.city from orders o left join addresses a on a.id = o.address_id order by o.id desc limit 25;

-- name: admin_list
select i.id, o.status, c.email, p.name from order_items i join orders o on o.id = i.order_id
join customers c on c.id = o.customer_id join products p on p.id = i.product_id order by i.id desc limit 100;

-- name: sorted_by_parent
select i.id from order_items i join orders o on o.id = i.order_id order by o.created_at desc, i.id limit 25;

-- name: newest_filtered_by_parent
select o.id from orders o join customers c on c.id = o.customer_id where c.country = 'DE'
order by o.created_at desc limit 20;

-- name: newest_of_rare_parent
select o.id from orders o join customers c on c.id = o.customer_id where c.phone = '$phone'
order by o.created_at desc limit 20;

-- name: unordered_limit
-- compare: count
select o.id, i.id from orders o join order_items i on i.order_id = o.id limit 10;

-- name: exists_through_join
select 1 as one from order_items i join orders o on o.id = i.order_id where o.status = 'delivered' limit 1;

-- name: has_bought
-- with: [$customer, 1]
select 1 as one from order_items i join orders o on o.id = i.order_id where o.customer_id = $1 and i.product_id = $2
limit 1;

-- name: limited_parents_then_children
select anon_1.id, i.line from (select * from orders order by created_at desc limit 10) as anon_1
left outer join order_items i on anon_1.id = i.order_id order by anon_1.created_at desc, i.line;

-- name: distinct_parent_ids
select distinct o.id, o.created_at from orders o left outer join order_items i on i.order_id = o.id
where i.quantity > 1 order by o.created_at desc limit 20;

-- name: page_with_child_counts
select c.id, c.email, count(o.id) from customers c left outer join orders o on c.id = o.customer_id
group by c.id order by c.id desc limit 25;

-- name: row_with_child_count
select p.id, p.name, count(r.id), round(avg(r.rating), 2) from products p left join reviews r on r.product_id = p.id
where p.sku = '$sku' group by p.id;

-- name: many_to_many_prefetch
select pt.product_id, t.* from tags t join product_tags pt on t.id = pt.tag_id where pt.product_id in ($products_100);

-- name: many_to_many_page
select p.id from products p join product_tags pt on pt.product_id = p.id join tags t on t.id = pt.tag_id
where t.name = 'tag-150' order by p.price, p.id limit 24;

-- name: two_tags
select p.id from products p join product_tags a on a.product_id = p.id join product_tags b on b.product_id = p.id
where a.tag_id = 1 and b.tag_id = 200;

-- name: nested_join
select p.id, t.name from products p
left outer join (product_tags pt inner join tags t on t.id = pt.tag_id) on p.id = pt.product_id where p.id = $product;

-- name: nested_join_large
select o.id, p.name from orders o
left outer join (order_items i join products p on p.id = i.product_id) on o.id = i.order_id
where o.customer_id = $customer;

-- name: left_join_made_inner
select o.id from orders o left join customers c on c.id = o.customer_id where c.public_id = '$customer_uuid';

-- name: right_join
select c.id, o.id from orders o right join customers c on c.id = o.customer_id where c.id = $customer;

-- name: unused_left_join
select count(*) from orders o left join addresses a on a.id = o.address_id where o.created_at >= '2024-12-01';

-- name: orphans_page
select o.id from orders o left join payments p on p.order_id = o.id where p.id is null order by o.id limit 20;

-- name: orphans_in_range
select o.id from orders o left join payments p on p.order_id = o.id
where p.id is null and o.created_at >= '2024-12-30';

-- name: self_join
select c.id, r.email from customers c join customers r on r.id = c.referrer_id where r.id = 10;

-- name: bought_together
select b.product_id, count(*) from order_items a join order_items b on b.order_id = a.order_id and b.id <> a.id
where a.product_id = $product group by 1 order by 2 desc, 1 limit 5;

-- name: polymorphic
select e.id, o.total from events e join orders o on o.id = e.subject_id and e.subject_type = 'Order'
where o.customer_id = 30;

-- name: or_in_condition
select c.id, r.id from customers c join customers r on r.id = c.referrer_id or r.referrer_id = c.id
where c.id = $customer;

-- name: or_across_tables
select o.id from orders o join customers c on c.id = o.customer_id
where (c.id = 30 and o.total > 1000) or (c.id = $customer and o.total > 10);

-- name: range_in_condition
select e.id from orders o join events e on e.created_at between o.created_at and o.created_at + interval '1 hour'
where o.id = $order;

-- name: on_expression
select c.id from (values ('$email'), ('BEN.1@example.com')) v (email) join customers c on lower(c.email) = lower(v.email);

-- name: with_values
select s.* from (values $stock_keys_100) v (w, p) join stock s on s.warehouse_id = v.w and s.product_id = v.p;

-- name: with_unnest
-- with: ["{$orders_100}"]
select o.id from unnest($1::bigint[]) with ordinality u (id, n) join orders o using (id) order by u.n;

-- name: day_by_category
select p.category_id, sum(i.quantity) from orders o join order_items i on i.order_id = o.id
join products p on p.id = i.product_id where o.created_at >= '2024-11-05' and o.created_at < '2024-11-06' group by 1;

-- name: count_over_join
select count(*) from orders o join customers c on c.id = o.customer_id where c.is_staff;

-- name: lateral_newest
select c.id, o.id from customers c left join lateral (
    select id from orders where customer_id = c.id order by created_at desc limit 3) o on true where c.id <= 20;

-- name: lateral_json
select o.id, items.data from orders o left join lateral (
    select coalesce(jsonb_agg(jsonb_build_object('line', line, 'quantity', quantity) order by line), '[]') as data
    from order_items i where i.order_id = o.id) items on true where o.customer_id = $customer;

-- name: category_tree
with recursive tree as (select id from categories where id = 20
    union all select c.id from categories c join tree on c.parent_id = tree.id)
select p.id from products p where p.category_id in (select id from tree) order by p.price, p.id limit 24;

-- name: referral_tree
with recursive tree as (select id, 0 as depth from customers where id = 40
    union all select c.id, depth + 1 from customers c join tree on c.referrer_id = tree.id where depth < 3)
select depth, count(*) from tree group by depth;
