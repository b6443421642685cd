# Writes from another session before the rows are copied, and again before the tables are swapped.
package pt_online_schema_change_plugin;

sub new { bless {}, shift }

sub write_rows {
    my ($n) = @_;
    system('mysql', '-e', "
        INSERT INTO line VALUES (3, 10 + $n, 'early', 1, NULL), (3000, 10 + $n, 'late', 2, NULL);
        UPDATE line SET weight = weight + 1 WHERE purchase IN (10, 2900);
        UPDATE line SET position = 7 WHERE purchase IN (20 + $n, 2800 + $n) AND position = 1;
        DELETE FROM line WHERE purchase IN (50 + $n, 2700 + $n)") == 0 or die 'a write failed';
}

sub before_copy_rows { write_rows(1) }

sub before_swap_tables { write_rows(2) }

1;
