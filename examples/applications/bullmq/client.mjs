import { Queue } from "bullmq";
import Redis from "ioredis";
import { serve, NotLeader } from "./schism.mjs";

async function open(node) {
  const redis = new Redis(node.port, node.address, { lazyConnect: true, retryStrategy: null, enableOfflineQueue: false });
  await redis.on("error", () => {}).connect();
  return { redis, queue: new Queue("jobs", { connection: redis, skipMetasUpdate: true }).on("error", () => {}) };
}

async function act({ redis, queue }, { f, key, value, must_lead }) {
  if ((must_lead || f === "add") && (await redis.role())[0] !== "master") throw new NotLeader();
  if (f === "read-set") return (await redis.lrange(key, 0, -1)).map(Number);
  await queue.add("record", { key, value }, { attempts: 100, removeOnComplete: true });
  if ((await redis.wait(1, 500)) < 1) throw new Error("no replica has the job");
}

serve({ speaks: ["add", "read-set"], open, act, close: ({ redis }) => redis.disconnect() });
