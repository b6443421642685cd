import java.io.ByteArrayInputStream;
import java.io.StringReader;
import java.nio.file.*;
import java.sql.*;
import java.util.*;

class Use {
    public static void main(String[] arguments) throws Exception {
        for (String option : List.of("rewriteBatchedStatements", "useCursorFetch")) {
            Properties options = new Properties();
            options.put("user", System.getenv("MYSQL_USER"));
            options.put("password", System.getenv("MYSQL_PWD"));
            options.put("allowLoadLocalInfile", "true");
            options.put(option, "true");
            // The second round takes the driver's other path wherever it has two.
            options.put("useCompression", String.valueOf(option.equals("useCursorFetch")));
            options.put("useInformationSchema", options.get("useCompression"));
            try (Connection connection = DriverManager.getConnection(System.getenv("JDBC_URL"), options)) {
                write(connection);
                read(connection);
                describe(connection);
                call(connection);
                connection.createStatement().execute("drop table part, item");
            }
        }
    }

    static void write(Connection connection) throws Exception {
        Statement statement = connection.createStatement();
        statement.execute("create table item (id int auto_increment primary key, name varchar(20) not null unique,"
            + " sold bool, flag bit, price decimal(8,2), at datetime(3), size enum('s','xl'), note text, image longblob)");
        statement.execute("create table part (item int, n bigint unsigned, foreign key (item) references item (id))");
        PreparedStatement insert = connection.prepareStatement(
            "insert into item (name, sold, flag, price, at) values (?, ?, 1, ?, ?)", Statement.RETURN_GENERATED_KEYS);
        for (int n = 0; n < 3; n++) {
            insert.setString(1, "é" + n);
            insert.setBoolean(2, n == 1);
            insert.setBigDecimal(3, java.math.BigDecimal.valueOf(n * 125, 2));
            insert.setTimestamp(4, Timestamp.valueOf("2024-02-29 12:00:00.5"));
            insert.addBatch();
        }
        System.out.println(Arrays.toString(insert.executeBatch()));
        show(insert.getGeneratedKeys());
        PreparedStatement update = connection.prepareStatement("update item set image = ?, note = ? where id = 1");
        update.setBytes(1, new byte[9_000_000]);
        update.setString(2, "short");
        System.out.println(update.executeUpdate());
        update.setBinaryStream(1, new ByteArrayInputStream(new byte[300_000]));
        update.setCharacterStream(2, new StringReader("é".repeat(20_000)));
        update.executeUpdate();
        show(statement.executeQuery("select md5(image), md5(note) from item where id = 1"));
        Files.writeString(Path.of("parts"), "1\t18446744073709551615\n".repeat(2500));
        System.out.println(statement.executeUpdate("load data local infile 'parts' into table part"));
        ResultSet rows = connection.createStatement(ResultSet.TYPE_SCROLL_INSENSITIVE, ResultSet.CONCUR_UPDATABLE)
            .executeQuery("select id, name from item order by id");
        rows.absolute(2);
        rows.updateString("name", "changed");
        rows.updateRow();
        rows.last();
        rows.deleteRow();
        rows.moveToInsertRow();
        rows.updateString("name", "added");
        rows.insertRow();
    }

    static void read(Connection connection) throws SQLException {
        PreparedStatement parts = connection.prepareStatement("select n from part where item = ?");
        parts.setFetchSize(100);
        for (int item : new int[] {1, 2}) {
            parts.setInt(1, item);
            int count = 0;
            for (ResultSet rows = parts.executeQuery(); rows.next(); count++) {
                if (count == 150) {
                    show(connection.createStatement().executeQuery("select * from item where id > 1 order by id"));
                }
            }
            System.out.println(count);
        }
        parts.setInt(1, 1);
        parts.setMaxRows(2);
        show(parts.executeQuery());
    }

    static void describe(Connection connection) throws SQLException {
        ResultSetMetaData result = connection.prepareStatement("select * from item i, part").getMetaData();
        for (int n = 1; n <= result.getColumnCount(); n++) {
            System.out.println(List.of(result.getTableName(n), result.getColumnName(n), result.getColumnTypeName(n),
                result.getPrecision(n), result.isNullable(n), result.isAutoIncrement(n), result.getColumnClassName(n)));
        }
        DatabaseMetaData catalog = connection.getMetaData();
        String database = connection.getCatalog();
        show(catalog.getTables(database, null, "%", null));
        show(catalog.getColumns(database, null, "item", "%"));
        show(catalog.getPrimaryKeys(database, null, "item"));
        show(catalog.getImportedKeys(database, null, "part"));
        for (ResultSet keys = catalog.getIndexInfo(database, null, "item", false, true); keys.next(); ) {
            System.out.println(keys.getString("INDEX_NAME") + " " + keys.getString("COLUMN_NAME"));
        }
    }

    static void call(Connection connection) throws SQLException {
        connection.createStatement().execute(
            "create procedure twice(in a int, out b int) begin select name from item where id = a; set b = 2 * a; end");
        CallableStatement call = connection.prepareCall("{call twice(?, ?)}");
        call.setInt(1, 2);
        call.registerOutParameter(2, Types.INTEGER);
        show(call.executeQuery());
        System.out.println(call.getInt(2));
        connection.createStatement().execute("drop procedure twice");
    }

    static void show(ResultSet rows) throws SQLException {
        while (rows.next()) {
            List<Object> values = new ArrayList<>();
            for (int n = 1; n <= rows.getMetaData().getColumnCount(); n++) {
                values.add(rows.getObject(n));
            }
            System.out.println(values);
        }
    }
}
