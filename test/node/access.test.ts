/**
 * The rights of users over complete nodes: every command of the table, by every way that a command can take, sent to a
 * node that leads some of the keys and forwards the rest.
 */
import assert from 'node:assert/strict';
import type { ArgSpec } from '../../src/commands/framework/spec.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import type { CommandEntry } from '../../src/server/command-entry.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const MEMBERS = ['n1', 'n2'];

async function startCluster(): Promise<{ readonly world: SmallCluster; readonly nodes: readonly RunningNode[] }> {
  const world = new SmallCluster({ members: MEMBERS, values: { partitions: 4, 'version-retention': 3_600_000 } });
  const nodes: RunningNode[] = [];
  for (const name of MEMBERS) nodes.push(await world.start(name));
  await world.ready(...nodes);
  return { world, nodes };
}

/** The shortest form of an argument that the grammar allows. */
function shortest(arg: ArgSpec, key: string): string[] {
  if (arg.optional === true) return [];
  const word = arg.token === undefined ? [] : [arg.token];
  if (arg.type === 'pure-token') return word;
  if (arg.type === 'oneof') return [...word, ...shortest(arg.args?.[0] as ArgSpec, key)];
  if (arg.type === 'block') return [...word, ...(arg.args ?? []).flatMap((one) => shortest(one, key))];
  if (arg.type === 'key' || arg.name === 'prefix') return [...word, key];
  return [...word, arg.type === 'string' || arg.type === 'pattern' ? 'a' : '1'];
}

function requestOf(entry: CommandEntry, key: string): string[] {
  const request = [...entry.fullName.split('|'), ...entry.spec.args.flatMap((arg) => shortest(arg, key))];
  // EVAL and its kin may have no keys; here each names one.
  if (entry.spec.flags.includes('no_mandatory_keys')) request.push(key);
  while (request.length < Math.abs(entry.arity)) request.push('1');
  return request;
}

interface Way {
  readonly before?: readonly string[];
  readonly isInScript?: boolean;
  readonly after?: readonly string[];
}

/** The ways that a command can take: what a client sends before and after it, each time. */
const WAYS: Readonly<Record<string, Way>> = {
  'by itself': {},
  'in a transaction': { before: ['MULTI'], after: ['EXEC'] },
  'in a script': { isInScript: true },
  'in a transaction of several steps': { before: ['KAHUNA.TX', 'BEGIN'], after: ['KAHUNA.TX', 'COMMIT'] },
  'in a script in a transaction': { before: ['MULTI'], isInScript: true, after: ['EXEC'] },
  'in a script in a transaction of several steps': {
    before: ['KAHUNA.TX', 'BEGIN'],
    isInScript: true,
    after: ['KAHUNA.TX', 'COMMIT'],
  },
  'as of a timestamp': { before: ['KAHUNA.ASOF', '4096'], after: ['KAHUNA.ASOF', 'OFF'] },
};

/**
 * Sends the requests one behind the other, each by this way. Resolves with the text of the reply to each: an error or
 * nothing.
 */
async function answersTo(
  { world, client }: { readonly world: SmallCluster; readonly client: TestClient },
  { before, isInScript = false, after }: Way,
  requests: readonly (readonly string[])[],
): Promise<readonly string[]> {
  const size = 1 + (before === undefined ? 0 : 1) + (after === undefined ? 0 : 1);
  for (const request of requests) {
    if (before !== undefined) client.send(...before);
    client.send(...(isInScript ? ['EVAL', 'return redis.pcall(unpack(ARGV))', '0', ...request] : request));
    if (after !== undefined) client.send(...after);
  }
  await world.time.until(() => client.replies.length === size * requests.length);
  const replies = client.take();
  return requests.map((_, i) => {
    const own = replies.slice(i * size, (i + 1) * size);
    const reply = own[before === undefined ? 0 : 1] as Reply;
    const done = own.at(-1) as Reply;
    // EXEC answers for a command that was queued, and fails as a whole if that has a fence.
    const isQueued = before?.[0] === 'MULTI' && !(reply instanceof ErrorReply);
    const told = !isQueued ? reply : Array.isArray(done) ? (done[0] as Reply) : done;
    return told instanceof ErrorReply ? told.text : '';
  });
}

const DENIED = /^(NOPERM |ERR ACL failure in script: )/;

describe('a user with ~app:* +@read', () => {
  it('reads app:1 in every way, writes it in none, and reaches no other key @slow', async () => {
    const { world, nodes } = await startCluster();
    const admin = await world.client('n1');
    const ways = ['+@transaction', '+@scripting', '+kahuna.tx', '+kahuna.asof'];
    const made = await admin.call('ACL', 'SETUSER', 'reader', 'on', '>x', '~app:*', '+@read', ...ways);
    assert.equal(made instanceof ErrorReply, false);
    await admin.call('SET', 'app:1', 'kept');
    await admin.call('SET', 'other', 'kept');
    const client = await world.client('n2');
    await client.call('AUTH', 'reader', 'x');
    const entries = [...(nodes[1] as RunningNode).server.context.table.all()].filter(
      ({ data, subcommands, spec }) => data !== null && subcommands === null && spec.group !== 'scripting',
    );
    const reads = entries.filter(({ spec }) => spec.categories.includes('read'));
    const writes = entries.filter(({ spec }) => spec.categories.includes('write'));
    const apart = reads.filter((entry) => requestOf(entry, 'other').includes('other'));
    assert.ok(reads.length > 60 && writes.length > 80 && apart.length > 50);
    for (const [way, steps] of Object.entries(WAYS)) {
      const answers = (some: readonly CommandEntry[], key: string): Promise<readonly string[]> =>
        answersTo(
          { world, client },
          steps,
          some.map((entry) => requestOf(entry, key)),
        );
      const [read, written, others] = [
        await answers(reads, 'app:1'),
        await answers(writes, 'app:1'),
        await answers(apart, 'other'),
      ];
      reads.forEach((entry, i) => {
        assert.doesNotMatch(read[i] ?? '', DENIED, `${entry.fullName} ${way}`);
      });
      writes.forEach((entry, i) => {
        // As in Redis, this refusal comes before that of the ACL.
        const isBarred = steps.isInScript === true && entry.spec.flags.includes('noscript');
        assert.match(written[i] ?? '', isBarred ? /not allowed from script/ : DENIED, `${entry.fullName} ${way}`);
      });
      apart.forEach((entry, i) => {
        assert.match(others[i] ?? '', DENIED, `${entry.fullName} of another key ${way}`);
      });
    }
    assert.equal(await admin.call('GET', 'app:1'), 'kept');
    assert.equal(await admin.call('GET', 'other'), 'kept');
    assert.equal(await admin.call('DBSIZE'), 2);
  });
});

describe('users of a cluster', () => {
  it('are the same on all nodes when a change is answered, and after restarts', async () => {
    const world = new SmallCluster({ members: ['n1', 'n2', 'n3'] });
    const nodes = new Map<string, RunningNode>();
    const start = async (name: string): Promise<void> => {
      nodes.set(name, await world.start(name));
    };
    const stop = (name: string): Promise<void> => world.finished(nodes.get(name)?.close(0) ?? Promise.resolve());
    const ready = (...names: readonly string[]): Promise<void> =>
      world.ready(...names.flatMap((name) => nodes.get(name) ?? []));
    const login = async (name: string): Promise<{ readonly client: TestClient; readonly reply: Reply }> => {
      const client = await world.client(name);
      return { client, reply: await client.call('AUTH', 'u', 'x') };
    };
    for (const name of world.members) await start(name);
    await ready(...world.members);

    const [first, second] = [await world.client('n1'), await world.client('n2')];
    // Two clients change one user at once, and no change is lost.
    first.send('ACL', 'SETUSER', 'u', 'on', '>x', '~*');
    second.send('ACL', 'SETUSER', 'u', '+get');
    await world.time.until(() => first.replies.length + second.replies.length === 2);
    second.take();
    const { client } = await login('n3');
    assert.equal(await client.call('GET', 'a'), null);
    await second.call('ACL', 'SETUSER', 'u', '-get', '+set');
    assert.match(String(((await client.call('GET', 'a')) as ErrorReply).text), /^NOPERM/);

    await stop('n3');
    assert.equal(await second.call('ACL', 'DELUSER', 'u'), 1);
    await second.call('ACL', 'SETUSER', 'v', 'on');
    await start('n3');
    await ready('n3');
    assert.ok((await login('n3')).reply instanceof ErrorReply, 'it was deleted while the node was down');

    for (const name of world.members) await stop(name);
    for (const name of world.members) await start(name);
    await ready(...world.members);
    for (const name of world.members) {
      assert.deepEqual(await (await world.client(name)).call('ACL', 'USERS'), ['default', 'v']);
    }
    assert.deepEqual(world.failures, []);
  });
});
