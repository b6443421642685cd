import org.flywaydb.core.Flyway;

class Use {
    public static void main(String[] arguments) {
        Flyway flyway = Flyway.configure()
            .dataSource(System.getenv("JDBC_URL"), System.getenv("PGUSER"), System.getenv("PGPASSWORD"))
            .locations("filesystem:migrations")
            .cleanDisabled(false)
            .load();
        System.out.println(flyway.migrate().migrationsExecuted);
        if (arguments.length > 0) {
            return;
        }
        flyway.validate();
        flyway.repair();
        for (var migration : flyway.info().all()) {
            System.out.println(migration.getScript() + " " + migration.getState());
        }
        System.out.println(flyway.clean().schemasCleaned);
    }
}
