<?php
require __DIR__ . '/config.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';

function show($value) { echo json_encode($value), "\n"; }

$author = wp_insert_user(['user_login' => 'ann', 'user_pass' => 'secret', 'user_email' => 'ann@blog.invalid', 'role' => 'editor']);
$news = wp_create_category('News');
foreach (range(1, 24) as $day) {
    $post = wp_insert_post([
        'post_title' => "Day $day", 'post_content' => $day % 3 ? "It's tea 🍵" : 'At the café', 'post_status' => 'publish',
        'post_date' => sprintf('2020-03-%02d 10:00:00', $day), 'post_author' => $author, 'post_category' => [$news],
        'tags_input' => ['tag' . $day % 4], 'meta_input' => ['price' => $day * 1.5],
    ]);
    wp_insert_comment(['comment_post_ID' => $post, 'comment_content' => "Nice $day", 'comment_approved' => $day % 2]);
}
show(get_post(wp_insert_post(['post_title' => 'A draft']))->post_date_gmt);
wp_update_post(['ID' => $post, 'post_content' => 'Edited']);
show(count(wp_get_post_revisions($post)));
wp_trash_post($post - 1);
wp_delete_post($post - 2, true);

foreach ([
    ['tag' => 'tag1', 'cat' => $news],
    ['tag__not_in' => [get_term_by('slug', 'TAG2', 'post_tag')->term_id], 'author_name' => 'ANN', 'paged' => 2],
    ['meta_query' => [['key' => 'price', 'value' => [6, 20], 'compare' => 'BETWEEN', 'type' => 'DECIMAL(6,2)']]],
    ['meta_key' => 'price', 'orderby' => 'meta_value_num', 'order' => 'ASC'],
    ['meta_key' => 'price', 'meta_value' => '^1.$', 'meta_compare' => 'REGEXP'],
    ['date_query' => [['year' => 2020, 'dayofweek' => 2, 'column' => 'post_date_gmt']], 'post_status' => 'any'],
    ['post__in' => [9, 5, 7], 'orderby' => 'post__in'],
    ['s' => 'day -tea'],
] as $arguments) {
    $query = new WP_Query($arguments + ['posts_per_page' => 4]);
    show([$query->found_posts, wp_list_pluck($query->posts, 'post_title')]);
}
show([wp_count_posts(), wp_count_comments(), count_users(), wp_list_pluck(get_tags(), 'count', 'name')]);
show((new WP_User_Query(['search' => '*An*', 'number' => 1]))->get_total());
show(array_slice(explode("\n", wp_get_archives(['type' => 'weekly', 'echo' => false, 'show_post_count' => true])), 1));
set_transient('stale', 1, -10);
delete_expired_transients(true);
show($wpdb->get_var("SELECT COUNT(*) FROM $wpdb->options WHERE option_name LIKE '%stale'"));
// An upgrade compares each table with its definition.
show(dbDelta(wp_get_db_schema()));
