const { Logger, makeWorkerUtils, runOnce } = require("graphile-worker");

const logger = new Logger(() => (level, message) => console.error(level, message));
const options = { connectionString: process.env.DATABASE_URL, logger };
const show = (value) => console.log(JSON.stringify(value));
const done = [];
const taskList = {
  mail: (payload) => void done.push(JSON.stringify(payload)),
  fail: () => Promise.reject(new Error("no route")),
};

async function main(utils) {
  const query = (sql) => utils.withPgClient(async (client) => (await client.query(sql)).rows);
  const showJobs = async () =>
    show(await query("SELECT task_identifier, key, attempts, last_error FROM graphile_worker.jobs ORDER BY id"));
  for (const priority of [3, 1, 2]) await utils.addJob("mail", { priority }, { priority, queueName: "outbox" });
  for (const item of [1, 2]) await utils.addJob("mail", [item], { jobKey: "digest", priority: 4 });
  await utils.addJob("mail", {}, { jobKey: "withdrawn", flags: ["slow"] });
  await query("SELECT graphile_worker.remove_job('withdrawn')");
  const failing = await utils.addJob("fail", {}, { maxAttempts: 1, priority: 5 });
  await query(`
    CREATE TABLE users (name text);
    CREATE FUNCTION welcome() RETURNS trigger LANGUAGE plpgsql AS
      $$ BEGIN PERFORM graphile_worker.add_job('mail', to_json(NEW), priority := 0); RETURN NEW; END $$;
    CREATE TRIGGER welcome AFTER INSERT ON users FOR EACH ROW EXECUTE FUNCTION welcome();
    INSERT INTO users VALUES ('ada')`);
  await showJobs();
  // A worker releases a queue in the background, so one run may leave some of its jobs.
  while ((await query("SELECT FROM graphile_worker.jobs WHERE attempts = 0")).length) {
    await runOnce({ ...options, taskList });
  }
  show(done.sort());
  await utils.rescheduleJobs([failing.id], { maxAttempts: 3 });
  await utils.permanentlyFailJobs([failing.id], "given up");
  await showJobs();
  await utils.cleanup({ tasks: ["DELETE_PERMAFAILED_JOBS", "GC_TASK_IDENTIFIERS", "GC_JOB_QUEUES"] });
  await showJobs();
}

makeWorkerUtils(options).then((utils) => main(utils).finally(() => utils.release()));
