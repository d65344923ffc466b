/**
 * KAHUNA.FENCE in transactions of clients: the fence must hold at the commit, and a client that has lost the lock gets
 * FENCED.
 */
import { strict as assert } from 'node:assert';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const LEASE_MS = '1000';

function textOf(reply: Reply): string {
  return reply instanceof ErrorReply ? reply.text : JSON.stringify(reply);
}

interface Stage {
  readonly world: SmallCluster;
  /** Conducts the transaction, and was the first to hold the lock. */
  readonly holder: TestClient;
  readonly other: TestClient;
  /** The token of the holder. */
  readonly token: string;
}

async function open(): Promise<Stage> {
  const world = new SmallCluster({ values: { partitions: 4, 'version-retention': 3_600_000 } });
  await world.ready(await world.start('n1'));
  const holder = await world.client('n1');
  const other = await world.client('n1');
  const token = textOf(await holder.call('KAHUNA.LOCK', 'ACQUIRE', 'printer', 'holder', 'PX', LEASE_MS));
  await holder.call('MSET', 'a', '0', 'b', '0');
  return { world, holder, other, token };
}

/** The lease ends, and another client gets the lock. */
async function lose({ world, other }: Stage): Promise<void> {
  await world.time.pass(2 * Number(LEASE_MS));
  assert.match(textOf(await other.call('KAHUNA.LOCK', 'ACQUIRE', 'printer', 'other', 'PX', LEASE_MS)), /^\d+$/);
}

async function untouched({ other }: Stage): Promise<void> {
  assert.deepEqual(await other.call('MGET', 'a', 'b'), ['0', '0']);
}

/**
 * A pessimistic transaction locks the record of the lock itself, so no other client can get the lock before its end:
 * see below.
 */
const MODES = [
  ['OPTIMISTIC', 'SERIALIZABLE'],
  ['OPTIMISTIC', 'SNAPSHOT'],
] as const;

describe('a fence in a transaction', () => {
  for (const mode of MODES) {
    const begin = ['KAHUNA.TX', 'BEGIN', ...mode] as const;

    it(`that does not hold at the commit any more is answered with FENCED (${mode.join(' ')})`, async () => {
      const stage = await open();
      const { holder, token } = stage;
      await holder.call(...begin);
      assert.equal(textOf(await holder.call('KAHUNA.FENCE', 'printer', token)), '{"text":"OK"}');
      await holder.call('SET', 'a', '1');
      await holder.call('SET', 'b', '1');
      await lose(stage);
      assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), /^FENCED /);
      await untouched(stage);
    });

    it(`that holds lets the commit pass (${mode.join(' ')})`, async () => {
      const stage = await open();
      const { holder, token } = stage;
      await holder.call(...begin);
      await holder.call('KAHUNA.FENCE', 'printer', token);
      await holder.call('SET', 'a', '1');
      await holder.call('SET', 'b', '1');
      await stage.world.time.pass(2 * Number(LEASE_MS));
      assert.equal(typeof (await holder.call('KAHUNA.TX', 'COMMIT')), 'number', 'nobody else had the lock');
      assert.deepEqual(await stage.other.call('MGET', 'a', 'b'), ['1', '1']);
    });

    it(`that holds lets the commit pass although the lock is renewed meanwhile (${mode.join(' ')})`, async () => {
      const { holder, other, token } = await open();
      const renew = async (): Promise<void> => {
        assert.equal(textOf(await other.call('KAHUNA.LOCK', 'EXTEND', 'printer', 'holder', 'PX', LEASE_MS)), token);
      };
      for (const isWritten of [true, false]) {
        await holder.call(...begin);
        await holder.call('KAHUNA.FENCE', 'printer', token);
        await renew();
        assert.equal(await holder.call('GET', 'a'), '0');
        if (isWritten) await holder.call('SET', 'b', '1');
        await renew();
        assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), /^\d+$/);
      }
      assert.equal(await other.call('GET', 'b'), '1');
    });

    it(`that does not hold from the start ends the transaction with FENCED (${mode.join(' ')})`, async () => {
      const stage = await open();
      const { holder, token } = stage;
      await lose(stage);
      await holder.call(...begin);
      assert.match(textOf(await holder.call('KAHUNA.FENCE', 'printer', token)), /^FENCED /);
      assert.match(textOf(await holder.call('SET', 'a', '1')), /^FENCED /);
      assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), /^FENCED /);
      await untouched(stage);
    });
  }

  it('is told as soon as something else is read after it was lost', async () => {
    const stage = await open();
    const { holder, token } = stage;
    await holder.call('KAHUNA.TX', 'BEGIN');
    await holder.call('KAHUNA.FENCE', 'printer', token);
    await lose(stage);
    assert.match(textOf(await holder.call('GET', 'a')), /^FENCED /);
    assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), /^FENCED /);
  });

  it('ends in CONFLICT if the lock was renewed after a script had read it', async () => {
    const { holder, other, token } = await open();
    await holder.call('KAHUNA.TX', 'BEGIN');
    await holder.call('KAHUNA.FENCE', 'printer', token);
    // The script declares no key, so only its run shows which lock it reads.
    const script = "return redis.call('KAHUNA.LOCK', 'INFO', 'printer')[2]";
    assert.ok(!((await holder.call('EVAL', script, '0')) instanceof ErrorReply));
    await holder.call('SET', 'a', '1');
    await other.call('KAHUNA.LOCK', 'EXTEND', 'printer', 'holder', 'PX', LEASE_MS);
    assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), /^CONFLICT /);
    assert.equal(await other.call('GET', 'a'), '0');
  });

  it('ends in CONFLICT if the lock was renewed after another command had shown it', async () => {
    const { holder, other, token } = await open();
    await holder.call('KAHUNA.TX', 'BEGIN');
    await holder.call('KAHUNA.FENCE', 'printer', token);
    await holder.call('KAHUNA.LOCK', 'INFO', 'printer');
    await holder.call('SET', 'a', '1');
    await other.call('KAHUNA.LOCK', 'EXTEND', 'printer', 'holder', 'PX', LEASE_MS);
    assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), /^CONFLICT /);
  });

  it('does not turn other conflicts into FENCED', async () => {
    const stage = await open();
    const { holder, other, token } = stage;
    for (const mode of MODES) {
      await holder.call('KAHUNA.TX', 'BEGIN', ...mode);
      await holder.call('KAHUNA.FENCE', 'printer', token);
      await holder.call('INCR', 'b');
      await other.call('SET', 'b', '7');
      assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), /^CONFLICT /);
    }
    assert.equal(await other.call('GET', 'b'), '7');
  });

  for (const isolation of ['SERIALIZABLE', 'SNAPSHOT']) {
    it(`keeps the lock in its place to the end of a pessimistic transaction (${isolation})`, async () => {
      const stage = await open();
      const { holder, token, world } = stage;
      await holder.call('KAHUNA.TX', 'BEGIN', 'PESSIMISTIC', isolation);
      await holder.call('KAHUNA.FENCE', 'printer', token);
      await holder.call('SET', 'a', '1');
      await world.time.pass(2 * Number(LEASE_MS));
      const waiting = stage.other.call('KAHUNA.LOCK', 'ACQUIRE', 'printer', 'other', 'PX', LEASE_MS);
      assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), /^\d+$/);
      assert.match(textOf(await waiting), /^\d+$/);
    });
  }

  it('holds with a token that was granted by SET NX', async () => {
    const stage = await open();
    const { world, holder, other } = stage;
    await holder.call('SET', 'job', 'holder', 'NX', 'PX', LEASE_MS);
    const token = textOf(await holder.call('KAHUNA.LOCK', 'TOKEN', 'job'));
    for (const [isLost, answer] of [
      [false, /^\d+$/],
      [true, /^FENCED /],
    ] as const) {
      await holder.call('KAHUNA.TX', 'BEGIN');
      await holder.call('KAHUNA.FENCE', 'job', token);
      await holder.call('SET', 'a', '1');
      if (isLost) {
        await world.time.pass(2 * Number(LEASE_MS));
        await other.call('SET', 'job', 'other', 'NX', 'PX', LEASE_MS);
      }
      assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), answer);
    }
  });
});

describe('a lease that a transaction takes', () => {
  const idles = {
    'before its first command': ({ world }) => world.time.pass(3_000),
    'in commands that follow each other within a millisecond': async ({ world, holder }) => {
      for (let i = 0; i < 3_000; i++) {
        await world.time.pass(0.5);
        await holder.call('KAHUNA.LOCK', 'INFO', 'printer');
      }
    },
  };
  for (const mode of MODES) {
    for (const [when, idle] of Object.entries(idles)) {
      it(`is not shortened by the time that has passed ${when} (${mode.join(' ')})`, async () => {
        const stage = await open();
        const { holder, other, world } = stage;
        await holder.call('KAHUNA.LOCK', 'RELEASE', 'printer', 'holder');
        await holder.call('KAHUNA.TX', 'BEGIN', ...mode);
        await idle(stage);
        assert.match(textOf(await holder.call('KAHUNA.LOCK', 'ACQUIRE', 'printer', 'holder', 'PX', LEASE_MS)), /^\d+$/);
        assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), /^\d+$/);
        await world.time.pass(0.9 * Number(LEASE_MS));
        assert.equal(await other.call('KAHUNA.LOCK', 'ACQUIRE', 'printer', 'other', 'PX', LEASE_MS), null);
      });
    }
  }

  it('is not shortened by a slow beginning of a snapshot', async () => {
    const world = new SmallCluster({ values: { partitions: 4, 'version-retention': 3_600_000 }, syncMs: 100 });
    await world.ready(await world.start('n1'));
    const client = await world.client('n1');
    await client.call('KAHUNA.TX', 'BEGIN', 'SNAPSHOT');
    const endMs = world.time.monotonicMs() + 60_000;
    await client.call('SET', 'job', 'holder', 'NX', 'PX', '60000');
    await client.call('KAHUNA.TX', 'COMMIT');
    const shortByMs = endMs - (await client.call('PTTL', 'job')) - world.time.monotonicMs();
    assert.ok(shortByMs <= 1, `${shortByMs} ms short`);
  });
});

describe('locks in a snapshot transaction', () => {
  it('can have a new name although other keys of the partition are written', async () => {
    const { holder, other, world } = await open();
    await holder.call('KAHUNA.TX', 'BEGIN', 'SNAPSHOT');
    await holder.call('KAHUNA.LOCK', 'ACQUIRE', '{new}', 'holder', 'PX', LEASE_MS);
    await other.call('SET', '{new}other', '1');
    await world.time.pass(500);
    assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), /^\d+$/);
  });

  it('must not have changed since it began if something is written, also where a script has looked at them', async () => {
    const stage = await open();
    const { holder, token } = stage;
    const script = `redis.call('KAHUNA.FENCE', KEYS[1], ARGV[1]) return 1`;
    for (const isLost of [false, true]) {
      await holder.call('KAHUNA.TX', 'BEGIN', 'SNAPSHOT');
      assert.equal(await holder.call('EVAL', script, '1', 'printer', token), 1);
      await holder.call('SET', 'a', '1');
      if (isLost) await lose(stage);
      assert.match(textOf(await holder.call('KAHUNA.TX', 'COMMIT')), isLost ? /^FENCED / : /^\d+$/);
    }
  });
});
