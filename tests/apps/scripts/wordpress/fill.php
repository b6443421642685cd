<?php
// Gives the benchmark its posts. Each has 400 words, a category, two tags and three custom fields, and every third a comment.
require __DIR__ . '/config.php';

function insert(string $table, array $rows) {
    global $wpdb;
    $values = array_map(fn($row) => "('" . implode("','", esc_sql(array_map('strval', $row))) . "')", $rows);
    $wpdb->query("INSERT INTO $table (" . implode(',', array_keys($rows[0])) . ') VALUES ' . implode(',', $values));
}

// Some words are far more frequent than others, as in a language.
function words(int $count): string {
    global $vocabulary;
    return ucfirst(implode(' ', array_map(fn() => $vocabulary[(int) (5000 ** (mt_rand() / mt_getrandmax())) - 1], range(1, $count))));
}

mt_srand(1);
$vocabulary = array_map(fn() => substr(str_shuffle('eeeeettttaaaoooiiinnnsshhrrddllcumwfgypbvk'), 0, mt_rand(2, 9)), range(1, 5000));
[$vocabulary[30], $vocabulary[300], $vocabulary[1000]] = ['it’s', 'café', 'garden'];
$categories = array_map(fn($n) => wp_insert_term("Category $n", 'category')['term_taxonomy_id'], range(1, 20));
$tags = array_map(fn($n) => wp_insert_term("Tag $n", 'post_tag')['term_taxonomy_id'], range(1, 100));
foreach (array_chunk(range(100, 99 + $argv[1]), 100) as $ids) {
    $posts = $terms = $fields = $comments = [];
    foreach ($ids as $id) {
        $date = gmdate('Y-m-d H:i:s', 1_400_000_000 + 20_000 * $id);
        $posts[] = [
            'ID' => $id, 'post_author' => 1, 'post_date' => $date, 'post_date_gmt' => $date, 'post_modified' => $date,
            'post_title' => words(6), 'post_name' => "post-$id", 'post_content' => '<p>' . words(400) . '.</p>',
        ];
        foreach ([$categories[$id % 20], $tags[$id % 49], $tags[49 + $id % 51]] as $term) {
            $terms[] = ['object_id' => $id, 'term_taxonomy_id' => $term];
        }
        foreach (['_edit_last', '_edit_lock', 'views'] as $key) {
            $fields[] = ['post_id' => $id, 'meta_key' => $key, 'meta_value' => mt_rand(1, 1000)];
        }
        if ($id % 3 == 0) {
            $comments[] = ['comment_post_ID' => $id, 'comment_date' => $date, 'comment_date_gmt' => $date, 'comment_content' => words(30)];
        }
    }
    array_map('insert', [$wpdb->posts, $wpdb->term_relationships, $wpdb->postmeta, $wpdb->comments], [$posts, $terms, $fields, $comments]);
}
wp_update_term_count_now($categories, 'category');
wp_update_term_count_now($tags, 'post_tag');
$wpdb->query('ANALYZE TABLE ' . implode(', ', $wpdb->tables()));
