/** `hold.mjs LIBRARY PORT`: holds the lock `report` for comparisons/lock-libraries. Each line of input is one step. */
import { createInterface } from 'node:readline';
import { Redlock as SesameRedlock } from '@sesamecare-oss/redlock';
import { Redis } from 'ioredis';
import { Mutex, Semaphore } from 'redis-semaphore';
import Redlock5 from 'redlock';
import Redlock4 from 'redlock4';

const [library, port] = process.argv.slice(2);
const redis = new Redis({ host: '127.0.0.1', port: Number(port) });
const LEASE_MS = 60_000;
const OPTIONS = { lockTimeout: LEASE_MS, refreshInterval: 0 };

function ofRedlock(Redlock) {
  let lock;
  return {
    acquire: async () => (lock = await new Redlock([redis]).acquire(['locks:report'], LEASE_MS)),
    renew: async () => (lock = await lock.extend(LEASE_MS)),
  };
}

/** This library renews by a timer, which calls `_refresh`. */
const ofSemaphore = (lock) => ({ acquire: () => lock.acquire(), renew: () => lock._refresh() });

const steps = {
  redlock4: () => ofRedlock(Redlock4),
  redlock5: () => ofRedlock(Redlock5),
  sesamecare: () => ofRedlock(SesameRedlock),
  mutex: () => ofSemaphore(new Mutex(redis, 'report', OPTIONS)),
  semaphore: () => ofSemaphore(new Semaphore(redis, 'report', 2, OPTIONS)),
}[library]();
for await (const step of createInterface(process.stdin)) {
  await steps[step]();
  console.log('done');
}
redis.disconnect();
