/**
 * The commands with which StackExchange.Redis and rueidis connect, as their source code sends them, and the replies by
 * which they decide whether the server is a cluster (docs/guides/dotnet-and-go.md).
 */
import assert from 'node:assert/strict';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { plain } from '../server/harness.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

/** Sends the requests in one pipeline, as both libraries do, and returns the replies by request. */
type Pipeline = (...requests: string[]) => Promise<ReadonlyMap<string, Reply>>;

function pipelineOf(world: SmallCluster, client: TestClient): Pipeline {
  return async (...requests) => {
    for (const request of requests) client.send(...request.split(' '));
    await world.time.until(() => client.replies.length >= requests.length);
    return new Map(client.take().map((reply, i) => [requests[i] ?? 'no request', reply]));
  };
}

const failed = (replies: ReadonlyMap<string, Reply>): string[] =>
  [...replies].flatMap(([request, reply]) => (reply instanceof ErrorReply ? [request] : []));

/** ServerEndPoint.HandshakeAsync and AutoConfigureAsync. The last reply that tells the type of the server decides. */
async function stackExchangeMode(pipeline: Pipeline, { user = '', mayAsk = true }): Promise<string | undefined> {
  const replies = await pipeline(
    ...(user === '' ? [] : [`AUTH ${user} secret`]),
    'HELLO 3',
    'CLIENT SETNAME host',
    'CLIENT SETINFO lib-name SE.Redis',
    'CLIENT SETINFO lib-ver 3.0.0',
    'CLIENT ID',
    'CONFIG GET timeout',
    'CONFIG GET replica-read-only',
    'CONFIG GET databases',
    'SENTINEL MASTERS',
    'INFO replication',
    'INFO server',
    ...(mayAsk ? ['CLUSTER NODES'] : []),
    'GET __Booksleeve_TieBreak',
    'ECHO tracer',
  );
  assert.deepEqual(
    failed(replies).filter((request) => !/^(SENTINEL|CLUSTER) /.test(request)),
    [],
  );
  const textOf = (request: string): string => String(plain(replies.get(request) ?? null));
  assert.equal(textOf('ECHO tracer'), 'tracer');
  assert.equal(textOf('CONFIG GET databases'), 'databases,16');
  // The library sends no writes to a replica.
  assert.match(textOf('INFO replication'), /^role:master\r$/m);
  if (mayAsk && !failed(replies).includes('CLUSTER NODES')) return 'cluster';
  return /^redis_mode:(\w+)/m.exec(textOf('INFO server'))?.[1];
}

/** newPipe and NewClient. */
async function rueidisMode(pipeline: Pipeline, { user = '', mayAsk = true }): Promise<string> {
  const hello = user === '' ? 'HELLO 3' : `HELLO 3 AUTH ${user} secret`;
  const replies = await pipeline(
    hello,
    'CLIENT TRACKING ON OPTIN',
    'CLIENT SETINFO LIB-NAME rueidis',
    'CLIENT SETINFO LIB-VER 1.0.0',
  );
  assert.deepEqual(failed(replies), []);
  // From version 8 on, it would ask for CLUSTER SHARDS instead.
  assert.match(String(plain(replies.get(hello) ?? null)), /version,7\..*,proto,3,/);
  if (!mayAsk) return 'standalone';
  const map = (await pipeline('CLUSTER SLOTS')).get('CLUSTER SLOTS');
  if (!(map instanceof ErrorReply)) return 'cluster';
  assert.match(map.text, /cluster/i, 'any other error makes the connection fail');
  return 'standalone';
}

for (const members of [['n1'], ['n1', 'n2', 'n3']]) {
  describe(`libraries that detect a cluster, with ${members.length} nodes`, () => {
    const world = new SmallCluster({ members, values: { partitions: 2 } });
    const connect = async (node = 'n1'): Promise<Pipeline> => pipelineOf(world, await world.client(node));

    before(async () => {
      const nodes: RunningNode[] = [];
      for (const name of members) nodes.push(await world.start(name));
      await world.ready(...nodes);
      assert.deepEqual(failed(await (await connect())('ACL SETUSER app on >secret ~* &* +@all -cluster')), []);
    });

    for (const [library, modeOf] of [
      ['StackExchange.Redis', stackExchangeMode],
      ['rueidis', rueidisMode],
    ] as const) {
      it(`${library} sees a standalone server if it does not ask for the map, or may not`, async () => {
        for (const node of members) {
          assert.equal(await modeOf(await connect(node), {}), 'cluster');
          for (const options of [{ mayAsk: false }, { user: 'app' }]) {
            const pipeline = await connect(node);
            assert.equal(await modeOf(pipeline, options), 'standalone');
            assert.deepEqual(failed(await pipeline('SELECT 1', 'MSET a 1 b 2')), []);
          }
        }
      });
    }

    it('a value that rueidis has cached is invalidated', async () => {
      const client = await world.client('n1');
      const pipeline = pipelineOf(world, client);
      await rueidisMode(pipeline, { mayAsk: false });
      const replies = await pipeline('CLIENT CACHING YES', 'MULTI', 'PTTL k', 'GET k', 'EXEC');
      assert.deepEqual(replies.get('EXEC'), [-2, null]);
      await (await connect(members.at(-1)))('SET k v');
      await world.time.until(() => client.replies.length > 0);
      assert.deepEqual(client.take().map(plain), [['invalidate', ['k']]]);
    });
  });
}
