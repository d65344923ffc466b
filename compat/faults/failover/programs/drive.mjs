/** The workloads for configurations in JavaScript. application.ts describes the lines that they print. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';

const INTERVAL_MS = 200;
/** Longer than the interval, so that every fault meets an active job. */
const JOB_MS = 300;

/** Passes each result of `operation` to `check`, whose errors end the program. */
async function repeat(operation, check) {
  while (!existsSync('finish')) {
    const startMs = Date.now();
    await operation(startMs).then(
      (result) => check(result, startMs),
      (error) => console.log(`error ${Date.now()} ${error.message}`),
    );
    await pause(Math.max(0, startMs + INTERVAL_MS - Date.now()));
  }
}

const sayOk = (startMs) => console.log(`ok ${startMs} ${Date.now()}`);

export async function count(redis) {
  let last = 0;
  await repeat(
    () => redis.incr(process.env.CASE),
    (value, startMs) => {
      assert.ok(value > last, `an acknowledged write is lost: ${value} follows ${last}`);
      last = value;
      console.log(`counted ${value}`);
      sayOk(startMs);
    },
  );
  process.exit(0);
}

export async function read(replica) {
  await repeat(
    () => replica.get('greeting'),
    (value, startMs) => {
      assert.equal(value, 'hello');
      sayOk(startMs);
    },
  );
  process.exit(0);
}

export async function sendMail(job) {
  sayOk(job.data.id);
  await pause(JOB_MS);
}

export async function jobs(queue) {
  await repeat(
    (id) => queue.add('welcome', { id }),
    (_, id) => console.log(`added ${id}`),
  );
  while ((await queue.getJobCountByTypes('waiting', 'active')) > 0) await pause(INTERVAL_MS);
  assert.equal(await queue.getFailedCount(), 0);
  process.exit(0);
}
