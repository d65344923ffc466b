// Each job is done once, in order.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Queue, Worker } from 'bullmq';
import { address as connection, forEver } from '../programs/rounds.mjs';

const queue = new Queue('reshape', { connection });
const worker = new Worker('reshape', async (job) => job.data, { connection });
worker.on('error', assert.ifError);
await forEver(async (round) => {
  const [[, result]] = await Promise.all([once(worker, 'completed'), queue.add('job', round, { removeOnComplete: true })]);
  assert.equal(result, round);
});
