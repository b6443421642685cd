const { relations } = require("drizzle-orm");
const pg = require("drizzle-orm/pg-core");

const role = pg.pgEnum("role", ["reader", "editor"]);
const users = pg.pgTable("users", {
  id: pg.serial().primaryKey(),
  email: pg.varchar({ length: 100 }).notNull().unique(),
  role: role().default("reader"),
  token: pg.uuid().defaultRandom(),
  joined: pg.timestamp({ withTimezone: true }).defaultNow(),
});
const posts = pg.pgTable(
  "posts",
  {
    id: pg.integer().primaryKey().generatedAlwaysAsIdentity(),
    author: pg.integer().references(() => users.id, { onDelete: "cascade" }),
    tags: pg.text().array(),
    extra: pg.jsonb().default({}),
    ...(process.env.WITH_RATING && { rating: pg.numeric({ precision: 3, scale: 1 }) }),
  },
  (table) => [pg.index("posts_author").on(table.author)],
);
const ofUsers = relations(users, ({ many }) => ({ posts: many(posts) }));
const ofPosts = relations(posts, ({ one }) => ({ user: one(users, { fields: [posts.author], references: [users.id] }) }));

module.exports = { role, users, posts, ofUsers, ofPosts };
