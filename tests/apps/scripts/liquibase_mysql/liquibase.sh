exec java liquibase.integration.commandline.LiquibaseCommandLine "$@" --url="$JDBC_URL" --username="$MYSQL_USER" --password="$MYSQL_PWD"
