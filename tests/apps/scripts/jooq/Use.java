import org.jooq.codegen.GenerationTool;
import org.jooq.meta.jaxb.*;

class Use {
    public static void main(String[] arguments) throws Exception {
        GenerationTool.generate(new Configuration()
            .withOnError(OnError.FAIL)
            .withJdbc(new Jdbc().withUrl(System.getenv("JDBC_URL")).withUser(System.getenv("PGUSER")).withPassword(System.getenv("PGPASSWORD")))
            .withGenerator(new Generator()
                .withDatabase(new Database().withInputSchema("public"))
                .withTarget(new Target().withPackageName("shop").withDirectory("generated"))));
    }
}
