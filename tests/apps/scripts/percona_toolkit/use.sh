PATH="$APP_HOME/usr/bin:$PATH"
server="h=$MYSQL_HOST,P=$MYSQL_TCP_PORT,u=$MYSQL_USER,p=$MYSQL_PWD,A=utf8mb4"
login=(--host "$MYSQL_HOST" --port "$MYSQL_TCP_PORT" --user "$MYSQL_USER" --password "$MYSQL_PWD")

mysql -e "CREATE DATABASE archive; CREATE TABLE archive.visit LIKE visit; CREATE TABLE archive.line LIKE line"
archive() { pt-archiver --no-version-check --no-check-charset --limit 100 --commit-each "$@"; }
archive --source "$server,D=app,t=visit" --dest D=archive --where "at < '2024-01-10'" --file visits
archive --source "$server,D=app,t=visit,L=1" --dest D=archive --where "at < '2024-01-20'" --bulk-insert --bulk-delete
archive --source "$server,D=app,t=line" --dest D=archive --where "purchase < 200" --no-delete --for-update
md5sum visits
mysql -e "SELECT count(*), max(at) FROM archive.visit; SELECT count(*), min(at) FROM visit"

# It exits with 2 if the tables differ.
sync() { pt-table-sync --no-version-check --no-check-slave "$@" "$server,D=app,t=line" D=archive | cat -v | sed 's| /\*percona.*||'; }
mysql -e "UPDATE archive.line SET weight = 0 WHERE purchase = 7; INSERT INTO archive.line VALUES (1, 1, 'stray', 0, NULL)"
mysql -e "INSERT INTO archive.line SELECT * FROM line WHERE purchase BETWEEN 200 AND 2998"
sync --print || test $? = 2
sync --execute --algorithms Nibble --lock 1 || test $? = 2
sync --print

pt-duplicate-key-checker --no-version-check "${login[@]}" --databases app | grep -v 'Size Duplicate'

mysql -e "CREATE ROLE reader; GRANT SELECT ON app.* TO reader;
  CREATE USER clerk@'10.%' IDENTIFIED BY 'a password' WITH MAX_USER_CONNECTIONS 5;
  GRANT reader TO clerk@'10.%'; GRANT INSERT, UPDATE ON app.purchase TO clerk@'10.%'; GRANT EXECUTE ON PROCEDURE app.forget TO clerk@'10.%'"
pt-show-grants "${login[@]}" --no-header --only clerk | sed "s/ AS .* REQUIRE NONE/ REQUIRE NONE/"

pt-find --no-version-check "${login[@]}" app --engine InnoDB --column-type decimal --printf '%D.%N\n'
pt-find --no-version-check "${login[@]}" app --rows +500 --printf '%N\n'

mysql -e "SELECT count(*) FROM audit WHERE sleep(60) = 0" 2> killed &
until [[ $(mysql -e "SHOW PROCESSLIST") = *'sleep(60)'* ]]; do sleep 0.1; done
pt-kill --no-version-check "${login[@]}" --match-info 'sleep\(60' --kill-query --print --run-time 3 --interval 1 | grep -o 'SELECT.*' | uniq
wait
cut -d' ' -f2 killed

pt-variable-advisor --no-version-check "$server" >&2
