const PgBoss = require("pg-boss");

const boss = new PgBoss({ connectionString: process.env.DATABASE_URL, supervise: false, schedule: false });
const show = (value) => console.log(JSON.stringify(value));

async function main() {
  await boss.start();
  await boss.createQueue("failed");
  await boss.createQueue("mail", { retryLimit: 1, deadLetter: "failed" });
  await boss.createQueue("report", { policy: "short" });
  for (const priority of [1, 3, 2]) await boss.send("mail", { priority }, { priority });
  show([await boss.send("report"), await boss.send("report")].map(Boolean));

  const [first] = await boss.fetch("mail");
  await boss.complete("mail", first.id, { sent: true });
  const { state, data, output } = await boss.getJobById("mail", first.id);
  show([state, data, output]);
  for (let attempt = 0; attempt < 2; attempt++) {
    const [job] = await boss.fetch("mail");
    await boss.fail("mail", job.id);
  }
  show((await boss.fetch("failed")).map((job) => job.data));
  show(await boss.getQueueSize("mail"));
  await boss.maintain();
  await boss.purgeQueue("report");
  await boss.deleteQueue("report");
  show((await boss.getQueues()).map((queue) => queue.name).sort());
}

main().finally(() => boss.stop({ graceful: false }));
