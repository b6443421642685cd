const { Sequelize, DataTypes } = require("sequelize");

const db = new Sequelize(process.env.DATABASE_URL, { logging: false, define: { timestamps: false } });
const User = db.define("user", {
  email: { type: DataTypes.STRING, unique: true },
  role: { type: DataTypes.ENUM("reader", "editor"), defaultValue: "reader" },
});
const Post = db.define("post", { title: DataTypes.TEXT, details: DataTypes.JSONB });
User.hasMany(Post, { onDelete: "CASCADE" });
const show = (value) => console.log(JSON.stringify(value));

async function main() {
  await db.sync();
  await db.sync({ alter: true });
  const schema = db.getQueryInterface();
  await schema.createFunction("capitalize", [], "trigger", "plpgsql", "NEW.title := initcap(NEW.title); RETURN NEW;");
  await schema.createTrigger("posts", "capitalize", "before", ["insert"], "capitalize", [], ["FOR EACH ROW"]);

  const [ada, isNew] = await User.findOrCreate({ where: { email: "ada@example.com" } });
  show([ada, isNew]);
  // The insert fails inside a temporary function, which catches the error.
  await User.findOrCreate({ where: { role: "editor" }, defaults: { email: ada.email } }).catch((error) =>
    show([error.name, error.fields]),
  );
  await User.upsert({ email: ada.email, role: "editor" });
  await ada.createPost({ title: "first post", details: { draft: true } });
  show(await User.findAll({ include: { model: Post, where: { "details.draft": true } } }));
  show(Object.entries(await schema.describeTable("users")).sort());
  await ada.destroy();
  show(await Post.count());
  await db.drop({});
}

main().finally(() => db.close());
