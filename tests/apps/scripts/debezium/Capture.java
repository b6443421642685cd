import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.debezium.engine.ChangeEvent;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.io.File;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;

/** Prints the events of a connector. The arguments are its properties, and the client that runs the SQL scripts. */
public class Capture {
    static final ObjectMapper JSON = new ObjectMapper();
    static final BlockingQueue<String> EVENTS = new LinkedBlockingQueue<>();

    public static void main(String[] arguments) throws Exception {
        String text = Files.readString(Path.of(arguments[0]));
        Properties properties = new Properties();
        properties.load(new StringReader(Pattern.compile("\\$(\\w+)").matcher(text).replaceAll(name -> System.getenv(name.group(1)))));
        List<String> client = Arrays.asList(arguments).subList(1, arguments.length);
        try (var engine = start(properties)) {
            printUntil("snapshot");
            run(client, "changes.sql");
            printUntil("changes");
        }
        run(client, "meanwhile.sql");
        try (var engine = start(properties)) {
            printUntil("meanwhile");
        }
        System.exit(0);
    }

    static DebeziumEngine<ChangeEvent<String, String>> start(Properties properties) {
        var engine = DebeziumEngine.create(Json.class)
                .using(properties)
                .notifying((events, committer) -> {
                    for (var event : events) {
                        committer.markProcessed(event);
                    }
                    committer.markBatchFinished();
                    events.stream().filter(event -> event.value() != null).forEach(event -> EVENTS.add(event.value()));
                })
                .using((succeeded, message, error) -> {
                    if (!succeeded) {
                        System.err.println(message);
                        System.exit(1);
                    }
                })
                .build();
        new Thread(engine).start();
        return engine;
    }

    static void run(List<String> client, String script) throws Exception {
        var process = new ProcessBuilder(client).redirectInput(new File(script));
        process.redirectOutput(ProcessBuilder.Redirect.DISCARD).redirectError(ProcessBuilder.Redirect.INHERIT);
        if (process.start().waitFor() != 0) {
            System.exit(1);
        }
    }

    /** Each phase ends with a row of the table "steps". */
    static void printUntil(String step) throws Exception {
        while (true) {
            String text = EVENTS.poll(3, TimeUnit.MINUTES);
            if (text == null) {
                System.err.println("no event of step " + step);
                System.exit(1);
            }
            JsonNode event = JSON.readTree(text).path("payload");
            String table = event.path("source").path("table").asText();
            System.out.println(String.join(" ", event.path("op").asText(), table, event.path("before").toString(),
                    event.path("after").toString(), event.path("message").toString()));
            if (table.equals("steps") && event.path("after").path("name").asText().equals(step)) {
                return;
            }
        }
    }
}
