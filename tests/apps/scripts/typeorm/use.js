const { DataSource, EntitySchema } = require("typeorm");

const User = new EntitySchema({
  name: "user",
  columns: {
    id: { type: "uuid", primary: true, generated: "uuid" },
    email: { type: "citext", unique: true },
    role: { type: "enum", enum: ["reader", "editor"], default: "reader" },
    joined: { type: "timestamptz", createDate: true },
  },
});
const Post = new EntitySchema({
  name: "post",
  columns: {
    id: { type: "int", primary: true, generated: true },
    title: { type: "varchar", length: 80, default: "Untitled", comment: "One line" },
    tags: { type: "text", array: true, default: "{}" },
    price: { type: "numeric", precision: 8, scale: 2, default: 0 },
    views: { type: "int", default: 0 },
    extra: { type: "jsonb", default: {} },
  },
  relations: { author: { type: "many-to-one", target: "user", onDelete: "CASCADE" } },
  indices: [{ columns: ["title"], where: "views > 0" }],
  checks: [{ expression: "price >= 0" }],
});

async function main() {
  const source = new DataSource({ type: "postgres", url: process.env.DATABASE_URL, entities: [User, Post], synchronize: true });
  await source.initialize();
  console.log((await source.driver.createSchemaBuilder().log()).upQueries);
  await source.transaction(async (manager) => {
    const author = await manager.save(User, { email: "ada@example.com" });
    await manager.save(Post, [{ author, tags: ["a"] }, { author, price: 1.5 }]);
    await manager.upsert(User, { email: "ADA@example.com", role: "editor" }, ["email"]);
    console.log(await manager.findOne(Post, { where: { id: 1 }, lock: { mode: "pessimistic_write" } }));
  });
  const [posts, count] = await source.manager.findAndCount(Post, { relations: { author: true }, order: { id: "DESC" }, take: 1 });
  console.log(count, posts[0].price, posts[0].author.role);
  await source.dropDatabase();
  await source.destroy();
}

main();
