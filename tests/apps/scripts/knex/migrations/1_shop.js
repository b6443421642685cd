exports.up = async (knex) => {
  await knex.schema.createTable("users", (table) => {
    table.increments();
    table.string("email").notNullable().unique();
    table.boolean("active").defaultTo(true);
    table.enu("role", ["admin", "guest"]).defaultTo("guest");
    table.json("profile");
    table.timestamps(true, true);
  });
  await knex.schema.createTable("orders", (table) => {
    table.bigIncrements();
    table.integer("owner").unsigned().references("users.id").onUpdate("CASCADE");
    table.float("weight");
    table.decimal("total").checkPositive();
    table.string("note").comment("free text");
  });
  await knex.schema.alterTable("orders", (table) => table.renameColumn("owner", "user_id"));
  await knex.schema.alterTable("orders", (table) => table.text("note", "mediumtext").alter());
};

exports.down = (knex) => knex.schema.dropTable("orders").dropTable("users");
