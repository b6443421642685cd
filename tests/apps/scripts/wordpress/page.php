<?php
// Renders the page with a query string, and prints its posts. With --timed it also prints each query's seconds.
define('WP_USE_THEMES', true);
define('SAVEQUERIES', true);
parse_str($argv[1], $_GET);
require __DIR__ . '/config.php';
remove_action('template_redirect', 'redirect_canonical');
ob_start();
wp();
require ABSPATH . WPINC . '/template-loader.php';
preg_match_all('/<article id="post-(\d+)"/', ob_get_clean(), $shown);
$result = ['found' => $wp_query->found_posts, 'posts' => $shown[1]];
if (in_array('--timed', $argv)) {
    $result['queries'] = array_map(fn($query) => array_slice($query, 0, 2), $wpdb->queries);
}
echo json_encode($result), "\n";
