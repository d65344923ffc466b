/** In virtual time, with disks and a network that take no time, a request takes time only if it waits for a timer. */
import { strict as assert } from 'node:assert';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

const library = (name: string): string => `#!lua name=${name}\nredis.register_function('${name}', function() end)`;

const LAST_REPLY = '(the reply before)';

/** Each request follows the one before at once, so that it meets the pause of the applier. */
const REQUESTS = [
  ['SET', 'key', 'value'],
  ['FUNCTION', 'LOAD', library('first')],
  ['FUNCTION', 'LOAD', library('second')],
  ['FCALL', 'second', '0'],
  ['FUNCTION', 'DELETE', 'first'],
  ['FUNCTION', 'FLUSH'],
  ['SCRIPT', 'LOAD', 'return 1'],
  ['EVAL', 'return 2', '0'],
  ['SCRIPT', 'FLUSH'],
  ['ACL', 'SETUSER', 'someone', 'on'],
  ['ACL', 'DELUSER', 'someone'],
  ['MSET', `${LEFT}a`, '1', `${RIGHT}a`, '2'],
  ['MGET', `${LEFT}a`, `${RIGHT}a`],
  ['RENAME', `${LEFT}a`, `${RIGHT}b`],
  ['SET', 'key', 'other'],
  ['WAIT', '0', '0'],
  ['KAHUNA.TIME'],
  ['KAHUNA.HOLD', 'ACQUIRE', 'holder', LAST_REPLY, 'PX', '10000'],
  ['KAHUNA.HOLD', 'LIST'],
  ['KEYS', '*'],
  ['SCAN', '0'],
  ['DBSIZE'],
  ['PUBLISH', 'channel', 'message'],
  ['SWAPDB', '0', '1'],
  ['FLUSHALL'],
];

describe('a request waits for no timer', () => {
  for (const members of [['n1'], THREE]) {
    it(`in a cluster of ${members.length}`, async () => {
      const scene = await Scene.start({ members, values: { 'version-retention': 60_000 } });
      const { time } = scene.cluster;
      // The first command of a new cluster waits for its version.
      await time.until(() => [...scene.nodes.values()].every(({ cluster }) => !cluster.isVersionRising));
      const waited: string[] = [];
      for (const name of members) {
        const client = await scene.cluster.client(name);
        let reply: Reply = null;
        for (const request of REQUESTS) {
          const beganMs = time.monotonicMs();
          reply = await client.call(...request.map((word) => (word === LAST_REPLY ? String(reply) : word)));
          const tookMs = time.monotonicMs() - beganMs;
          if (reply instanceof ErrorReply) waited.push(`${request[0]}: ${reply.text}`);
          if (tookMs >= 1) waited.push(`${request.slice(0, 2).join(' ')} at ${name}: ${tookMs} ms`);
        }
      }
      await scene.close();
      assert.deepEqual(waited, []);
    });
  }
});
