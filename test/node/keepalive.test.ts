/** ACQUIRE … KEEPALIVE on complete nodes, in virtual time. The holder is a client of n3, and n2 leads. */
import { strict as assert } from 'node:assert';
import { OK, type Reply, Status } from '../../src/resp/reply.ts';
import {
  HELD_BYTES_MAX,
  PACED_BYTES_MAX,
  KEPT_LEASES_MAX,
  KEPT_LEASES_OF_CLIENT_MAX,
  KEPT_PROBE_IDLE_MS,
} from '../../src/server/limits.ts';
import type { ServerComponents } from '../../src/server/server-components.ts';
import type { Session } from '../../src/server/session/session.ts';
import { STALL } from '../../src/server/session/stall.ts';
import type { MemoryConnection } from '../doubles/memory-network.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import type { SmallClusterOptions, TestClient } from './small-cluster.ts';

const R = `${LEFT}r`;
const PX = 1_000;
const KEEP = `KAHUNA.LOCK ACQUIRE ${R} a PX ${PX} KEEPALIVE`;
const RELEASE = `KAHUNA.LOCK RELEASE ${R} a`;
const PONG = new Status('PONG');

describe('a lease with KEEPALIVE', () => {
  let scene: Scene;
  let holder: TestClient;
  afterEach(() => scene.close());

  async function start(options: SmallClusterOptions = {}): Promise<void> {
    scene = await Scene.start({ members: THREE, ...options });
    if (scene.nodes.size > 1) await scene.lead('n2', 1, 2);
    holder = await scene.cluster.client(scene.cluster.members.at(-1));
  }

  const startAlone = (values = {}): Promise<void> => start({ members: ['n1'], values });
  const pass = (ms: number): Promise<void> => scene.cluster.time.pass(ms);
  const ask = (words: string): Promise<Reply> => scene.ask(words, holder);
  const isHeld = async (words = `KAHUNA.LOCK INFO ${R}`): Promise<boolean> => Array.isArray(await scene.ask(words));
  const server = (name = 'n1'): ServerComponents => scene.nodes.get(name).server.context;

  async function assertEndsAfter(ms: number): Promise<void> {
    await pass(ms - 20);
    assert.equal(await isHeld(), true);
    await pass(40);
    assert.equal(await isHeld(), false);
  }

  it('lasts while the connection is open, even if it is idle or blocked, and PX longer', async () => {
    await start({ values: { timeout: 1 } });
    assert.equal(await ask(KEEP), 1);
    await pass(3 * PX);
    holder.send('BLPOP', `${LEFT}list`, '0');
    await pass(2 * PX + 130);
    assert.equal(holder.isClosed, false);
    holder.connection.destroy();
    scene.client = await scene.cluster.client('n1');
    await assertEndsAfter(PX);
    assert.equal(server('n3').keptLeaseTotal.count, 0);
  });

  describe('and requests that are backed up', () => {
    const VALUE = 'x'.repeat(256 * 1024);
    const queue = (bytes: number): void => {
      for (let sent = 0; sent < bytes; sent += VALUE.length) holder.send('EXISTS', VALUE);
    };
    async function startStalled(reason: number): Promise<Session> {
      await startAlone();
      await ask(KEEP);
      const session = server().clients.get(Number(await ask('CLIENT ID')));
      session.stall(reason);
      return session;
    }

    // The end of a tick lifts its stall.
    for (const [name, reason] of Object.entries(STALL).filter(([, bit]) => bit !== STALL.tick)) {
      for (const bytes of [4 * VALUE.length, HELD_BYTES_MAX + 8 * VALUE.length]) {
        it(`ends with a client that leaves ${bytes} bytes behind the stall "${name}"`, async () => {
          await startStalled(reason);
          queue(bytes);
          holder.connection.end();
          await pass(2 * PX);
          assert.deepEqual([await isHeld(), server().keptLeaseTotal.count], [false, 0]);
        });
      }
    }

    it('lasts while a pipeline waits for an overloaded node', async () => {
      await startStalled(STALL.admission);
      queue(PACED_BYTES_MAX + 4 * VALUE.length);
      await pass(3 * PX);
      assert.deepEqual([await isHeld(), holder.isClosed], [true, false]);
    });

    it('lasts while the node reads slowly', async () => {
      await startAlone();
      await ask(KEEP);
      for (let sent = 0; sent < HELD_BYTES_MAX + 16 * VALUE.length; sent += VALUE.length) {
        holder.send('BLPOP', 'list', String(PX / 4_000));
        queue(VALUE.length);
      }
      await pass(3 * PX);
      assert.deepEqual([await isHeld(), holder.isClosed], [true, false]);
    });
  });

  it('may be shared, ephemeral, one of several, or a permit', async () => {
    await start();
    const kinds = {
      'KAHUNA.LOCK INFO s': `KAHUNA.LOCK ACQUIRE s a PX ${PX} keepalive SHARED`,
      'KAHUNA.LOCK INFO e EPHEMERAL': `KAHUNA.LOCK ACQUIRE e a PX ${PX} EPHEMERAL KEEPALIVE`,
      'KAHUNA.SEMAPHORE INFO p': `KAHUNA.SEMAPHORE ACQUIRE p a PX ${PX} LIMIT 3 KEEPALIVE PERMITS 2`,
      [`KAHUNA.LOCK INFO ${RIGHT}m`]: `KAHUNA.LOCK MACQUIRE 2 ${R} ${RIGHT}m a PX ${PX} KEEPALIVE WAIT 10`,
      'KAHUNA.LOCK INFO KEEPALIVE': `KAHUNA.LOCK MACQUIRE 1 KEEPALIVE KEEPALIVE PX ${PX} KEEPALIVE`,
    };
    for (const request of Object.values(kinds)) await ask(request);
    await ask(`KAHUNA.LOCK MACQUIRE 3 x y z KEEPALIVE PX ${PX}`);
    await pass(3 * PX);
    for (const info of Object.keys(kinds)) assert.equal(await isHeld(info), true, info);
    assert.deepEqual([await isHeld(), await isHeld('KAHUNA.LOCK INFO x')], [true, false]);
    assert.equal(await ask('KAHUNA.LOCK RELEASE e a EPHEMERAL'), 1);
    assert.equal(await ask('KAHUNA.SEMAPHORE RELEASE p a'), 1);
    await pass(PX);
    assert.equal(holder.isClosed, false);
  });

  it('begins after a wait that was longer than PX, which CLIENT UNBLOCK can end', async () => {
    await start();
    await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} b PX ${3 * PX}`);
    assert.equal(await ask(KEEP), null);
    const id = await ask('CLIENT ID');
    holder.send(...`${KEEP} WAIT 60000`.split(' '));
    await pass(10);
    assert.equal(await scene.ask(`CLIENT UNBLOCK ${id}`), 1);
    await pass(10);
    assert.deepEqual([holder.take(), server('n3').keptLeaseTotal.count], [[null], 0]);
    assert.equal(await ask(`${KEEP} WAIT 60000`), 2);
    await pass(2 * PX);
    assert.deepEqual([await isHeld(), holder.isClosed], [true, false]);
  });

  it('is not kept if the node cannot learn when it began', async () => {
    await start({ latencyMs: 100 });
    await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} b PX ${PX}`);
    assert.match(String(await ask(`KAHUNA.LOCK ACQUIRE ${R} a PX 500 KEEPALIVE WAIT 60000`)), /^UNCERTAIN /);
    await pass(PX);
    assert.deepEqual([await isHeld(), holder.isClosed], [false, false]);
  });

  it('outlasts the loss of the leader', async () => {
    await start({});
    assert.equal(await ask(`KAHUNA.LOCK ACQUIRE ${R} a PX 10000 KEEPALIVE`), 1);
    scene.isolate('n2');
    await pass(15_000);
    assert.deepEqual([await isHeld(), holder.isClosed], [true, false]);
    await scene.heal();
  });

  for (const heldMs of [0, 190, 390]) {
    it(`closes the connection of a node that is cut off after ${heldMs} ms, and lasts PX from then`, async () => {
      await start();
      await ask(KEEP);
      await pass(heldMs);
      scene.isolate('n3');
      await pass(0.7 * PX);
      assert.equal(holder.isClosed, true);
      await pass(0.3 * PX);
      holder = await scene.cluster.client('n1');
      assert.equal(await ask(KEEP), 1);
      await scene.heal();
      await pass(2 * PX);
      assert.deepEqual([await isHeld(), holder.isClosed], [true, false]);
    });
  }

  it('runs no command after a suspension of the machine that may have outlasted it', async () => {
    await startAlone();
    await ask(KEEP);
    scene.cluster.time.stepWall(PX);
    await assert.rejects(ask('SET k v'), /no reply/);
    assert.equal(await scene.ask('GET k'), null);
  });

  it('closes the connection if another one releases the lock, even if the owner has it again', async () => {
    await startAlone();
    for (const others of [[RELEASE], [RELEASE, `KAHUNA.LOCK ACQUIRE ${R} a PX ${PX}`]]) {
      holder = await scene.cluster.client('n1');
      await ask(KEEP);
      for (const words of others) await scene.ask(words);
      await pass(PX / 4);
      assert.equal(holder.isClosed, true);
    }
  });

  it('ends with a RELEASE on its connection, in a pipeline or a transaction too', async () => {
    await start();
    const forms = [[RELEASE], ['MULTI', RELEASE, 'EXEC'], [`KAHUNA.ONCE id ${RELEASE}`]];
    for (const form of [...forms, ['KAHUNA.TX BEGIN', RELEASE, 'KAHUNA.TX COMMIT']]) {
      for (const words of [KEEP, ...form]) holder.send(...words.split(' '));
      await pass(PX / 2);
      assert.deepEqual([await isHeld(), holder.isClosed], [false, false], form.join());
    }
    assert.equal(server('n3').keptLeaseTotal.count, 0);
  });

  it('lasts PX after RESET', async () => {
    await startAlone();
    await ask(KEEP);
    await ask('RESET');
    await assertEndsAfter(PX);
    assert.deepEqual(await ask('PING'), PONG);
  });

  it('does not shorten a lease that the connection takes just after RESET', async () => {
    await startAlone();
    await ask(KEEP);
    for (const words of ['RESET', `KAHUNA.LOCK ACQUIRE ${R} a PX 60000 KEEPALIVE`]) holder.send(...words.split(' '));
    await pass(3 * PX);
    assert.equal(await isHeld(), true);
  });

  for (const timeoutMs of [0, 5_000]) {
    it(`lasts PX after its node has shut down within ${timeoutMs} ms`, async () => {
      await start();
      await ask(KEEP);
      await pass(190);
      const closing = scene.nodes.get('n3').close(timeoutMs);
      scene.nodes.delete('n3');
      await scene.cluster.time.until(() => holder.isClosed);
      await pass(PX - 20);
      assert.equal(await scene.ask(KEEP), 1);
      await scene.cluster.finished(closing);
    });
  }

  it('needs the right to EXTEND, for as long as it lasts', async () => {
    await startAlone();
    assert.deepEqual(await scene.ask('ACL SETUSER ann on >secret ~* +@all -kahuna.lock|extend'), OK);
    await ask('AUTH ann secret');
    assert.match(String(await ask(KEEP)), /^NOPERM .*'kahuna.lock\|extend'/);
    await scene.ask('ACL SETUSER ann +kahuna.lock|extend');
    assert.equal(await ask(KEEP), 1);
    await scene.ask('ACL SETUSER ann resetkeys');
    await pass(0.7 * PX);
    assert.deepEqual([await isHeld(), holder.isClosed], [true, true]);
    await pass(PX);
    assert.equal(await isHeld(), false);
  });

  it('makes TCP look for a dead client from the beginning of the wait', async () => {
    await startAlone({ 'tcp-keepalive': 0 });
    await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} b PX 60000`);
    const session = server().clients.get(Number(await ask('CLIENT ID')));
    holder.send(...`${KEEP} WAIT 60000`.split(' '));
    await pass(10);
    assert.equal((session.connection as MemoryConnection).probeIdleMs, KEPT_PROBE_IDLE_MS);
    holder.connection.destroy();
    await pass(10);
    assert.equal(server().keptLeaseTotal.count, 0);
  });

  it('is refused in transactions and scripts, and with wrong arguments', async () => {
    await startAlone();
    const notAlone = /^ERR KEEPALIVE is not allowed/;
    const script = await holder.call('EVAL', 'return redis.pcall(unpack(ARGV))', '0', ...KEEP.split(' '));
    assert.match((script as { text: string }).text, notAlone);
    for (const [words, expected] of [
      ['MULTI', /OK/],
      [KEEP, notAlone],
      ['EXEC', /^EXECABORT/],
      ['KAHUNA.TX BEGIN', /./],
      [KEEP, notAlone],
      ['KAHUNA.TX ROLLBACK', /OK/],
      [`KAHUNA.ONCE id ${KEEP}`, notAlone],
      [`${KEEP} KEEPALIVE`, /^ERR syntax/],
      [`KAHUNA.LOCK ACQUIRE ${R} a PX ${PX} WAIT KEEPALIVE 5`, /^ERR /],
      [`KAHUNA.LOCK EXTEND ${R} a PX ${PX} KEEPALIVE`, /^ERR wrong number/],
      [`KAHUNA.SEMAPHORE ACQUIRE ${R} a PX ${PX} KEEPALIVE PERMITS 1`, /needs the option LIMIT/],
      [`KAHUNA.LOCK ACQUIRE ${R} a PX 499 KEEPALIVE`, /PX must be from 500/],
      [`KAHUNA.LOCK ACQUIRE ${R} a PX 86400001 KEEPALIVE`, /PX must be from 500/],
      [`KAHUNA.LOCK ACQUIRE ${R} ${'a'.repeat(1025)} PX ${PX} KEEPALIVE`, /at most 1024 bytes/],
    ] as const) {
      const reply = await ask(words);
      assert.match(reply instanceof Status ? reply.text : String(reply), expected, words);
    }
    assert.equal(await isHeld(), false);
  });

  it('keeps its PX', async () => {
    await startAlone();
    assert.deepEqual([await ask(KEEP), await ask(KEEP), await ask(`KAHUNA.LOCK EXTEND ${R} a PX ${PX}`)], [1, 1, 1]);
    for (const verb of ['EXTEND', 'ACQUIRE']) {
      for (const ms of [1, 2 * PX])
        assert.match(String(await ask(`KAHUNA.LOCK ${verb} ${R} a PX ${ms}`)), /with another PX/);
    }
    assert.equal(server().keptLeaseTotal.count, 1);
  });

  it('counts against the limits of its connection and of its node', async () => {
    await startAlone({ partitions: 1 });
    const names = Array.from({ length: KEPT_LEASES_OF_CLIENT_MAX }, (_, i) => `r${i}`);
    await ask(`KAHUNA.LOCK MACQUIRE ${names.length} ${names.join(' ')} a PX 60000 KEEPALIVE`);
    assert.match(String(await ask(KEEP)), /^ERR A connection may keep at most/);
    server().keptLeaseTotal.count += KEPT_LEASES_MAX - names.length;
    assert.match(String(await scene.ask(KEEP)), /^ERR A node may keep at most/);
    assert.equal(await ask('KAHUNA.LOCK ACQUIRE r0 a PX 60000 KEEPALIVE'), 1);
    await ask('KAHUNA.LOCK RELEASE r0 a');
    assert.equal(await scene.ask(KEEP), 1);
  });
});
