// For the programs of `npm run reshape`.
import assert from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';

export const address = { host: '127.0.0.1', port: Number(process.argv[2]) };

export async function forEver(step) {
  for (let round = 1; ; round++) {
    await step(round);
    console.log(round);
    await setTimeout(20);
  }
}

export async function setAndGet(client, prefix, round) {
  const key = `${prefix}:${round % 50}`;
  await client.set(key, String(round));
  assert.equal(await client.get(key), String(round));
}
