<?php
// What wp-config.php has in a real site. Update checks, pings and mail are off.
define('ABSPATH', getenv('APP_HOME') . '/usr/share/wordpress/');
define('DB_HOST', getenv('MYSQL_HOST') . ':' . getenv('MYSQL_TCP_PORT'));
define('DB_NAME', getenv('MYSQL_DATABASE'));
define('DB_USER', getenv('MYSQL_USER'));
define('DB_PASSWORD', getenv('MYSQL_PWD'));
define('DB_CHARSET', 'utf8mb4');
define('WP_HOME', 'http://blog.invalid');
define('WP_SITEURL', WP_HOME);
define('WP_DEFAULT_THEME', 'twentytwentyone');
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);
define('AUTOMATIC_UPDATER_DISABLED', true);
$table_prefix = 'wp_';
$_SERVER += ['HTTP_HOST' => 'blog.invalid', 'SERVER_NAME' => 'blog.invalid', 'REQUEST_METHOD' => 'GET', 'REQUEST_URI' => '/'];

require ABSPATH . 'wp-includes/plugin.php';
add_filter('pre_http_request', fn() => new WP_Error('blocked', 'HTTP is blocked'));
add_filter('pre_wp_mail', fn() => true);
// WordPress goes on after a failed query. Its installer expects some, because it looks for tables that do not exist yet.
add_action('shutdown', function () {
    foreach ($GLOBALS['EZSQL_ERROR'] ?? [] as $error) {
        if (!defined('WP_INSTALLING') || !str_contains($error['error_str'], "doesn't exist")) {
            fwrite(STDERR, "{$error['error_str']}: {$error['query']}\n");
            exit(1);
        }
    }
});
require ABSPATH . 'wp-settings.php';
