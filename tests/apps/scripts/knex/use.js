const { Readable } = require("node:stream");

const knex = require("knex")({
  client: "mysql2",
  connection: {
    uri: process.env.DATABASE_URL,
    database: process.env.MYSQL_DATABASE,
    compress: true,
    infileStreamFactory: () => Readable.from([Buffer.from("2\t7.5\n2\t8\n")]),
  },
});
const show = (value) => console.log(JSON.stringify(value));
const refusal = (error) => [error.code, error.sqlMessage];

async function main() {
  show(await knex.migrate.latest());
  Object.entries(await knex("orders").columnInfo()).sort().forEach(show);
  show(await knex("users").insert([{ email: "ann@example.com", profile: '{"age": 30}' }, { email: "bob@example.com" }]));
  await knex("users").insert({ email: "ANN@example.com", role: "admin" }).onConflict().merge(["role"]);
  show(await knex("orders").insert({ user_id: 1, weight: 1.256, total: 9.5 }));
  show((await knex.raw("load data local infile 'orders' into table orders (user_id, total)"))[0].info);
  const [{ affectedRows, changedRows }] = await knex.raw("update users set role = 'admin'");
  show([affectedRows, changedRows]);
  const joined = knex("users as u").join("orders as o", "u.id", "o.user_id").orderBy("o.id");
  show(await joined.select("u.id", "u.active", "u.profile", "o.*").options({ nestTables: true }));
  show(await knex("users").whereJsonPath("profile", "$.age", ">", 18).pluck("email"));
  show(await knex("orders").insert({ user_id: 9 }).catch(refusal));
  show(await knex("users").del().catch(refusal));
  await knex.transaction(async (outer) => {
    await outer("orders").forUpdate().skipLocked();
    await outer("orders").increment("total", 1);
    show(await outer.transaction((inner) => inner("users").insert({ email: "bob@example.com" })).catch(refusal));
  });
  for await (const row of knex("orders").select("user_id").sum("total").groupBy("user_id").orderBy("user_id").stream()) {
    show(row);
  }
  show([await knex.migrate.rollback(), await knex.schema.hasTable("users")]);
}

main().finally(() => knex.destroy());
