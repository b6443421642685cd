const { drizzle } = require("drizzle-orm/node-postgres");
const schema = require("./schema.js");

async function main() {
  const { users, posts } = schema;
  const db = drizzle(process.env.DATABASE_URL, { schema });
  await db.transaction(async (tx) => {
    const [user] = await tx.insert(users).values({ email: "ada@example.com" }).returning();
    await tx.insert(posts).values([{ author: user.id, tags: ["a", "b"], rating: "4.5" }, { author: user.id }]);
  });
  await db.insert(users).values({ email: "ada@example.com" }).onConflictDoUpdate({ target: users.email, set: { role: "editor" } });
  const found = await db.query.users.findMany({ columns: { email: true, role: true }, with: { posts: { orderBy: posts.id } } });
  console.log(JSON.stringify(found));
  await db.delete(users);
  console.log(await db.$count(posts));
  await db.$client.end();
}

main();
