import jakarta.persistence.*;
import java.math.BigDecimal;
import java.time.*;
import java.util.*;
import org.hibernate.SessionFactory;
import org.hibernate.cfg.Configuration;

public class Use {
    public enum Binding { PAPER, CLOTH }

    @Entity(name = "Author") @Table(name = "author")
    public static class Author {
        @Id @GeneratedValue(strategy = GenerationType.IDENTITY) Long id;
        @Column(nullable = false, unique = true, length = 40) String name;
        @OneToMany(mappedBy = "author", cascade = CascadeType.ALL) List<Book> books = new ArrayList<>();
    }

    @Entity(name = "Book") @Table(name = "book", indexes = @Index(columnList = "published"))
    public static class Book {
        @Id @GeneratedValue Long id;
        @Version int version;
        @ManyToOne(optional = false) Author author;
        String title;
        @Column(precision = 8, scale = 2) BigDecimal price;
        LocalDate published;
        Instant added = Instant.parse("2024-02-29T12:00:00.5Z");
        boolean inPrint = true;
        @Enumerated(EnumType.STRING) Binding binding = Binding.PAPER;
        @Lob @Column(length = 100_000) String summary = "é".repeat(1000);
        @ElementCollection @CollectionTable(name = "book_tag") Set<String> tags = new HashSet<>();
    }

    @Entity(name = "Review") @Table(name = "review")
    public static class Review {
        @Id @GeneratedValue UUID id;
        @ManyToOne Book book;
        @Column(check = @CheckConstraint(name = "some_stars", constraint = "stars between 1 and 5")) short stars;
    }

    static SessionFactory start(String action, Class<?>... entities) {
        return new Configuration().addAnnotatedClasses(entities)
            .setProperty("hibernate.connection.url", System.getenv("JDBC_URL"))
            .setProperty("hibernate.connection.username", System.getenv("MYSQL_USER"))
            .setProperty("hibernate.connection.password", System.getenv("MYSQL_PWD"))
            .setProperty("hibernate.hbm2ddl.auto", action)
            .setProperty("hibernate.hbm2ddl.halt_on_error", "true")
            .setProperty("hibernate.auto_quote_keyword", "true")
            .buildSessionFactory();
    }

    public static void main(String[] arguments) {
        if (arguments.length > 0) {
            start("update", Author.class, Book.class).close();
            return;
        }
        try (SessionFactory factory = start("update", Author.class, Book.class, Review.class)) {
            factory.inTransaction(Use::write);
        }
        try (SessionFactory factory = start("validate", Author.class, Book.class, Review.class)) {
            factory.inTransaction(Use::change);
            factory.inTransaction(Use::read);
        }
    }

    static void write(org.hibernate.Session session) {
        for (String name : List.of("Ann", "Zoë")) {
            Author author = new Author();
            author.name = name;
            for (int n = 1; n <= 3; n++) {
                Book book = new Book();
                book.author = author;
                book.title = name + "'s book " + n;
                book.price = BigDecimal.valueOf(n * 1025, 2);
                book.published = LocalDate.of(2020 + n, n, 1);
                book.tags.add("tag" + n % 2);
                author.books.add(book);
            }
            session.persist(author);
            Review review = new Review();
            review.book = author.books.get(0);
            review.stars = 4;
            session.persist(review);
        }
    }

    static void change(org.hibernate.Session session) {
        session.find(Book.class, 1L, LockModeType.PESSIMISTIC_WRITE).binding = Binding.CLOTH;
        for (String change : List.of(
                "update versioned Book set price = price * 2 where author.name = 'zoe'",
                "delete from Book b where year(published) = 2023 and not exists (from Review r where r.book = b)")) {
            System.out.println(session.createMutationQuery(change).executeUpdate());
        }
    }

    static void read(org.hibernate.Session session) {
        for (String query : List.of(
                "select title, price, version, binding, inPrint, added, length(summary) from Book order by id",
                "select a.name, count(b), sum(b.price), max(b.published) from Author a join a.books b group by a.name order by 1",
                "select title, size(tags), rank() over (order by price desc) from Book where 'tag1' member of tags order by id",
                "select r.book.title, r.stars, format(r.book.published + 1 month as 'yyyy-MM') from Review r order by 1")) {
            for (Object[] row : session.createSelectionQuery(query, Object[].class).setMaxResults(3).list()) {
                System.out.println(Arrays.toString(row));
            }
        }
    }
}
