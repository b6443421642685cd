import jakarta.persistence.*;
import java.math.BigDecimal;
import java.time.Instant;
import java.util.*;
import org.hibernate.SessionFactory;
import org.hibernate.cfg.Configuration;

public class Use {
    public static void main(String[] arguments) {
        try (SessionFactory factory = start("update")) {
            factory.inTransaction(session -> {
                Author author = new Author();
                author.name = "Ann";
                session.persist(author);
                for (int number = 1; number <= 3; number++) {
                    Book book = new Book();
                    book.title = "Volume " + number;
                    book.price = BigDecimal.valueOf(number * 10);
                    book.printed = Instant.ofEpochSecond(number * 86400);
                    book.ratings = new int[] {number, 5};
                    book.tags.add("tag " + number % 2);
                    book.author = author;
                    session.persist(book);
                }
            });
        }
        // The second start finds the tables, and reads their keys and indexes from the catalog.
        try (SessionFactory factory = start("update")) {
            factory.inTransaction(session -> {
                Book book = session.find(Book.class, 1L, LockModeType.PESSIMISTIC_WRITE);
                book.format = Format.CLOTH;
                session.createMutationQuery("update Book set price = price + 1 where author.name = 'Ann' and id > 1").executeUpdate();
            });
        }
        try (SessionFactory factory = start("validate")) {
            factory.inTransaction(session -> {
                for (String query : List.of(
                    "select b.title, b.price, b.format, b.version, b.printed from Book b order by b.id limit 2 offset 0",
                    "select t, count(*), sum(b.price) from Book b join b.tags t group by t order by t",
                    "select a.name, size(a.books) from Author a where a.name ilike 'a%'",
                    "select title, rank() over (order by price desc) from Book where array_contains(ratings, 5) order by 2"
                )) {
                    session.createSelectionQuery(query, Object[].class).list().forEach(row -> System.out.println(Arrays.toString(row)));
                }
            });
        }
    }

    static SessionFactory start(String action) {
        return new Configuration()
            .addAnnotatedClasses(Author.class, Book.class)
            .setProperty("jakarta.persistence.jdbc.url", System.getenv("JDBC_URL"))
            .setProperty("jakarta.persistence.jdbc.user", System.getenv("PGUSER"))
            .setProperty("jakarta.persistence.jdbc.password", System.getenv("PGPASSWORD"))
            .setProperty("hibernate.hbm2ddl.auto", action)
            .setProperty("hibernate.hbm2ddl.halt_on_error", "true")
            .setProperty("hibernate.show_sql", "true")
            .buildSessionFactory();
    }

    enum Format { PAPER, CLOTH }

    @Entity(name = "Author")
    public static class Author {
        @Id @GeneratedValue UUID id;
        @Column(nullable = false, unique = true, length = 80) String name;
        @OneToMany(mappedBy = "author") List<Book> books;
    }

    @Entity(name = "Book")
    @Table(indexes = @Index(name = "book_by_title", columnList = "title, price desc"))
    public static class Book {
        @Id @GeneratedValue Long id;
        @Version int version;
        String title;
        @Column(precision = 8, scale = 2) BigDecimal price;
        Instant printed;
        int[] ratings;
        @Enumerated(EnumType.STRING) Format format = Format.PAPER;
        @ElementCollection Set<String> tags = new HashSet<>();
        @ManyToOne(optional = false) Author author;
    }
}
