exec java liquibase.integration.commandline.LiquibaseCommandLine "$@" --url="$JDBC_URL" --username="$PGUSER" --password="$PGPASSWORD"
