create type order_status as enum ('pending', 'paid', 'shipped', 'delivered', 'cancelled', 'refunded');
create type job_state as enum ('available', 'scheduled', 'running', 'completed', 'failed');
create table customers (
    id bigint primary key, public_id uuid not null, email varchar(254) not null, phone text, first_name text not null,
    last_name text not null, country varchar(2) not null, is_active boolean not null, is_staff boolean not null,
    referrer_id bigint, created_at timestamptz not null, last_login_at timestamptz, deleted_at timestamptz);
create table addresses (
    id bigint primary key, customer_id bigint not null, city text not null, postal_code text not null,
    is_default boolean not null);
create table categories (id integer primary key, parent_id integer, slug text not null, path text not null);
create table products (
    id integer primary key, category_id integer not null, sku varchar(32) not null, name text not null, brand text,
    price numeric(10, 2) not null, is_published boolean not null, created_at timestamptz not null,
    description text not null);
create table tags (id integer primary key, name text not null);
create table product_tags (product_id integer, tag_id integer, primary key (product_id, tag_id));
create table stock (
    warehouse_id integer, product_id integer, quantity integer not null, reserved integer not null,
    primary key (warehouse_id, product_id));
create table orders (
    id bigint primary key, public_id uuid not null, customer_id bigint not null, address_id bigint,
    status order_status not null, total numeric(12, 2) not null, coupon text, is_gift boolean not null,
    created_at timestamptz not null, shipped_at timestamptz, updated_at timestamptz not null,
    lock_version integer not null);
create table order_items (
    id bigint primary key, order_id bigint not null, line integer not null, product_id integer not null,
    quantity integer not null, unit_price numeric(10, 2) not null);
create table payments (
    id uuid primary key, order_id bigint not null, provider text not null, reference text not null,
    amount numeric(12, 2) not null, state text not null, created_at timestamptz not null);
create table reviews (
    id bigint primary key, product_id integer not null, customer_id bigint not null, rating smallint not null,
    is_approved boolean not null, body text, created_at timestamptz not null);
create table events (
    id bigint primary key, subject_type text not null, subject_id bigint not null, action text not null,
    actor_id bigint, created_at timestamptz not null);
create table sessions (key varchar(40) primary key, customer_id bigint, data text not null, expires_at timestamptz not null);
create table jobs (
    id bigint primary key, queue text not null, kind text not null, state job_state not null, priority integer not null,
    attempts integer not null, run_at timestamptz not null, locked_at timestamptz, locked_by text,
    finished_at timestamptz, unique_key text, args jsonb not null);
