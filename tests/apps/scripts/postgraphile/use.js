const { graphql, lexicographicSortSchema, printSchema } = require("graphql");
const { Pool } = require("pg");
const { createPostGraphileSchema, withPostGraphileContext } = require("postgraphile");

const pgPool = new Pool();

async function main() {
  const schema = await createPostGraphileSchema(pgPool, "forum", { ignoreRBAC: false });
  console.log(printSchema(lexicographicSortSchema(schema)));
  const ask = async (id, source) => {
    const options = { pgPool, pgSettings: { role: "visitor", "jwt.claims.id": id } };
    console.log(JSON.stringify(await withPostGraphileContext(options, (context) => graphql(schema, source, null, context))));
  };
  for (const name of ["ada", "bob"]) await ask(0, `mutation { register(input: {name: "${name}"}) { person { id name } } }`);
  for (const id of [1, 2]) {
    await ask(id, `mutation { createPost(input: {post: {body: "Hello ${id}", topic: NEWS}}) { post { id summary } } }`);
  }
  await ask(2, `mutation { createPost(input: {post: {body: "Forged", authorId: 1}}) { post { id } } }`);
  const posts = "{ totalCount pageInfo { hasNextPage } edges { cursor node { topic summary(length: 7) personByAuthorId { name } } } }";
  await ask(2, `{ allPosts(first: 1) ${posts} }`);
  await ask(1, "mutation { publishAll(input: {}) { clientMutationId } }");
  await ask(2, `{ findPosts(word: "hello", first: 1) ${posts} allPeople { nodes { postsByAuthorId ${posts} } } }`);
  for (const patch of ['body: "Edited"', "topic: HELP"]) {
    await ask(2, `mutation { updatePostById(input: {id: 2, postPatch: {${patch}}}) { post { body } } }`);
  }
  for (const id of [1, 2]) await ask(2, `mutation { deletePostById(input: {id: ${id}}) { post { body } } }`);
}

main().finally(() => pgPool.end());
