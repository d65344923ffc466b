import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { ErrorReply } from '../../src/resp/reply.ts';
import type { PartitionDescription } from '../../src/cluster/status.ts';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { CommandLookup } from '../../src/commands/scripts/script-lookup.ts';
import type { CompileScript } from '../../src/server/context.ts';
import { sessionCommands } from '../../src/server/session-commands/all.ts';
import { CommandsInScripts } from '../../src/server/session-commands/in-scripts.ts';
import { createTestHost, ScriptClient } from '../scripting/script-client.ts';
import { createWorld, plain, type World } from './harness.ts';

const sha1 = (body: string): string => createHash('sha1').update(body).digest('hex');

describe('scripts at the entry node', () => {
  it('EVAL puts its body into the catalogue once, before the command travels', async () => {
    const world = await createWorld();
    const client = await world.connect();
    let open = (): void => undefined;
    world.cluster.scriptGate = new Promise((resolve) => {
      open = resolve;
    });
    assert.equal(await client.send('EVAL body 0', 'SET a 1'), '');
    assert.equal(world.cluster.submitted, 0);
    open();
    await world.time.settle();
    assert.equal(client.take(), '$8\r\nran body\r\n+OK\r\n');
    assert.equal(await client.send('EVAL body 0'), '$8\r\nran body\r\n');
    assert.equal(world.cluster.scriptLoads, 1);
  });

  it('EVALSHA asks other nodes for an unknown script, and answers NOSCRIPT if none has it', async () => {
    const world = await createWorld();
    const client = await world.connect();
    const sha = sha1('body');
    assert.equal(await client.error('EVALSHA', sha, '0'), 'NOSCRIPT No matching script. Please use EVAL.');
    assert.equal(world.cluster.submitted, 0);
    world.cluster.remoteScripts.set(sha, Buffer.from('body'));
    assert.equal(plain(await client.call('EVALSHA', sha.toUpperCase(), '0')), `ran ${sha.toUpperCase()}`);
    assert.match(await client.error('EVALSHA', 'short', '0'), /^NOSCRIPT/);
  });

  it('SCRIPT LOAD, EXISTS and FLUSH are about the whole cluster', async () => {
    const client = await (await createWorld()).connect();
    const sha = sha1('return 1');
    assert.equal(plain(await client.call('SCRIPT', 'LOAD', 'return 1')), sha);
    assert.deepEqual(await client.call('SCRIPT', 'EXISTS', sha, 'f'.repeat(40)), [1, 0]);
    assert.equal(await client.error('SCRIPT', 'FLUSH', 'x'), 'ERR SCRIPT FLUSH only support SYNC|ASYNC option');
    assert.equal(plain(await client.call('SCRIPT', 'FLUSH', 'ASYNC')), 'OK');
    assert.deepEqual(await client.call('SCRIPT', 'EXISTS', sha), [0]);
    assert.equal(await client.error('SCRIPT', 'KILL'), 'NOTBUSY No scripts in execution right now.');
  });

  it('EVAL leaves the last room in the catalogue to SCRIPT LOAD', async () => {
    const world = await createWorld();
    const client = await world.connect();
    world.cluster.scripts.isNearlyFull = true;
    assert.equal(plain(await client.call('EVAL', 'return 1', '0')), 'ran return 1');
    await client.call('SCRIPT', 'LOAD', 'return 2');
    assert.deepEqual(await client.call('SCRIPT', 'EXISTS', sha1('return 1'), sha1('return 2')), [0, 1]);
  });

  it('SCRIPT SHOW returns a script, also one that has not reached this node yet', async () => {
    const world = await createWorld();
    const client = await world.connect();
    for (const unknown of [sha1('body'), 'short']) {
      assert.equal(await client.error('SCRIPT', 'SHOW', unknown), 'NOSCRIPT No matching script.');
    }
    world.cluster.remoteScripts.set(sha1('body'), Buffer.from('body'));
    assert.equal(plain(await client.call('SCRIPT', 'SHOW', sha1('body').toUpperCase())), 'body');
  });

  it('EXEC loads the scripts inside it first; an unknown digest is an error in its place', async () => {
    const world = await createWorld();
    const client = await world.connect();
    await client.pipeline([['MULTI'], ['EVAL', 'body', '0'], ['SET', 'a', '1'], ['EVALSHA', 'short', '0']]);
    assert.deepEqual(plain(await client.call('EXEC')), [
      'ran body',
      'OK',
      'NOSCRIPT No matching script. Please use EVAL.',
    ]);
    assert.equal(world.cluster.scriptLoads, 1);
  });

  it('EXEC runs by its digest what was loaded before in the same transaction', async () => {
    const world = await createWorld();
    const client = await world.connect();
    const sha = sha1('return 1');
    await client.pipeline([['MULTI'], ['SCRIPT', 'LOAD', 'return 1'], ['EVALSHA', sha, '0']]);
    world.cluster.isHolding = true;
    await client.send('EXEC');
    assert.equal(world.cluster.held.length, 1);
    assert.ok(world.cluster.scripts.get(sha), 'the catalogue has it before the transaction travels');
    world.cluster.release();
    await world.time.settle();
    assert.equal(client.take(), `*2\r\n$40\r\n${sha}\r\n$44\r\nran ${sha}\r\n`);
  });

  it('refused scripts never reach the catalogue: numkeys is checked before NOSCRIPT, then the body', async () => {
    const compileError = new ErrorReply('ERR Error compiling script');
    const compileScript: CompileScript = (sha, body) => {
      assert.equal(sha, sha1(body.toString()));
      return body.toString().startsWith('bad') ? compileError : null;
    };
    const world = await createWorld({ options: { compileScript } });
    const client = await world.connect();
    const unknown = 'f'.repeat(40);
    assert.match(await client.error('EVALSHA', unknown, 'x'), /^ERR value is not an integer/);
    assert.match(await client.error('EVALSHA', unknown, '-1'), /^ERR Number of keys can't be negative/);
    assert.match(await client.error('EVALSHA', unknown, '2', 'a'), /^ERR Number of keys can't be greater/);
    assert.match(await client.error('EVAL', 'bad', 'x'), /^ERR value is not an integer/);
    assert.equal(await client.error('EVAL', 'bad', '0'), compileError.text);
    assert.equal(await client.error('SCRIPT', 'LOAD', 'bad'), compileError.text);
    await client.pipeline([['MULTI'], ['EVAL', 'bad', '0'], ['EVALSHA', unknown, 'x'], ['SCRIPT', 'LOAD', 'bad']]);
    const replies = plain(await client.call('EXEC'));
    assert.equal(Array.isArray(replies) && replies.length, 3);
    assert.equal(world.cluster.scriptLoads, 0);
    assert.deepEqual(await client.call('SCRIPT', 'EXISTS', sha1('bad')), [0]);
  });

  it('the script that follows a refused SCRIPT DEBUG does not run', async () => {
    const client = await (await createWorld()).connect();
    const refusal = await client.error('SCRIPT', 'DEBUG', 'YES');
    assert.equal(await client.error('EVAL', 'return 1', '0'), refusal);
    assert.doesNotMatch(await client.send('EVAL x 0'), /DEBUG/);
    await client.error('SCRIPT', 'DEBUG', 'SYNC');
    await client.call('SCRIPT', 'DEBUG', 'NO');
    assert.doesNotMatch(await client.send('EVAL x 0'), /DEBUG/);
  });

  it('SCRIPT DEBUG is refused while replies are owed, as in Redis', async () => {
    const client = await (await createWorld()).connect();
    const refusal = '-ERR SCRIPT DEBUG must be called outside a pipeline\r\n';
    assert.equal(await client.send('SCRIPT DEBUG NO'), '+OK\r\n');
    assert.equal(await client.send('PING', 'SCRIPT DEBUG NO'), `+PONG\r\n${refusal}`);
    assert.equal(await client.send('MULTI', 'SCRIPT DEBUG NO', 'EXEC'), `+OK\r\n+QUEUED\r\n*1\r\n${refusal}`);
  });

  it('a script whose client went away meanwhile is not run', async () => {
    const world = await createWorld();
    const client = await world.connect();
    let open = (): void => undefined;
    world.cluster.scriptGate = new Promise((resolve) => {
      open = resolve;
    });
    await client.send('EVAL body 0');
    client.connection.destroy();
    await world.time.settle();
    open();
    await world.time.settle();
    assert.equal(world.cluster.submitted, 0);
  });

  it('a command that scripts may not use is not called an unknown one', () => {
    const inScripts = new CommandsInScripts();
    const lookup = new CommandLookup(
      (name) => dataCommandsByName.get(name),
      (name) => inScripts.find(name),
      () => null,
    );
    const unknown = sessionCommands
      .map(({ name }) => name)
      .filter((name) => lookup.find([Buffer.from(name)]) === undefined);
    assert.deepEqual(unknown, []);
  });

  describe('may call what describes the node:', () => {
    interface Scripted {
      readonly world: World;
      readonly partition: PartitionDescription;
      readonly run: (script: string) => unknown;
      readonly view: ScriptClient['view'];
    }
    const scripted = async (): Promise<Scripted> => {
      const world = await createWorld();
      const inScripts = new CommandsInScripts();
      const client = new ScriptClient(await createTestHost(), { nodeCommandOf: (name) => inScripts.find(name) });
      const run = (script: string): unknown => plain(client.eval(script));
      assert.match(String(run("return redis.call('INFO')")), /^LOADING /);
      inScripts.serve(world.server.context);
      const [partition] = world.cluster.partitionList;
      assert.ok(partition);
      return { world, partition, run, view: client.view };
    };
    it('INFO, with the keys that the script sees if there is one partition', async () => {
      const { world, partition, run } = await scripted();
      const keyspace = "redis.call('SET', 'a', '1') return redis.call('INFO', 'keyspace')";
      assert.equal(run(keyspace), '# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0,subexpiry=0\r\n');
      assert.match(String(run("return redis.call('INFO')")), /^# Server\r\nredis_version:7\..*# Keyspace\r\ndb0/s);
      world.cluster.partitionList = [partition, partition];
      assert.equal(run(keyspace), '# Keyspace\r\n');
    });

    it('PUBLISH, whose message belongs to the changes of the script', async () => {
      const { world, run, view } = await scripted();
      const subscriber = await world.connect();
      await subscriber.send('SUBSCRIBE c', 'SSUBSCRIBE c d', 'PSUBSCRIBE c*');
      subscriber.take();
      assert.deepEqual(
        run(
          "return {redis.call('PUBLISH', 'c', 'm'), redis.call('SPUBLISH', 'd', 'n'), redis.call('publish', 'x', '')}",
        ),
        [2, 1, 0],
      );
      assert.equal(subscriber.take(), '', 'nothing leaves before the commit');
      assert.deepEqual(
        view.published.map(({ channel, payload, isSharded }) => [String(channel), String(payload), isSharded]),
        [
          ['c', 'm', false],
          ['d', 'n', true],
          ['x', '', false],
        ],
      );
      assert.match(String(run("return redis.call('PUBLISH', 'c')")), /^ERR Wrong number of args calling Redis command/);
      assert.match(String(run("return redis.call('SUBSCRIBE', 'c')")), /^ERR This Redis command is not allowed/);
      assert.match(
        String(run("#!lua flags=no-writes\nreturn redis.call('PUBLISH', 'c', 'm')")),
        /^ERR Write commands are not allowed from read-only scripts/,
      );
    });

    it('PUBSUB, about the subscribers of the node that runs the script', async () => {
      const { world, run } = await scripted();
      const subscriber = await world.connect();
      await subscriber.send('SUBSCRIBE c d', 'PSUBSCRIBE c*');
      assert.deepEqual(run("return redis.call('PUBSUB', 'CHANNELS', 'c*')"), ['c']);
      assert.deepEqual(run("return redis.call('pubsub', 'numsub', 'c', 'x')"), ['c', 1, 'x', 0]);
      assert.equal(run("return redis.call('pubsub', 'numpat')"), 1);
      assert.match(String(run("return redis.call('pubsub', 'x')")), /^ERR Unknown Redis command/);
    });

    it('COMMAND and its subcommands', async () => {
      const { world, run } = await scripted();
      const { size } = world.server.context.table;
      assert.deepEqual(run("return {#redis.call('COMMAND'), redis.call('COMMAND', 'COUNT')}"), [size, size]);
      assert.deepEqual(run("return redis.call('command', 'getkeys', 'SET', 'a', 'b')"), ['a']);
      assert.deepEqual(
        run("local rows = redis.call('COMMAND', 'INFO', 'get', 'get', 'x') return {rows[2][1], rows[3]}"),
        ['get', null],
      );
      assert.match(String(run("return redis.call('COMMAND', 'x')")), /^ERR Unknown Redis command called from script/);
    });

    it('WAIT, which tells on how many replicas all will be when the answer leaves', async () => {
      const { world, partition, run } = await scripted();
      world.cluster.partitionList = [{ ...partition, replicas: [1, 2, 3, 4, 5] }];
      assert.equal(run("return redis.call('WAIT', 9, 100)"), 2);
      world.cluster.partitionList = [{ ...partition, replicas: [1] }];
      assert.equal(run("return redis.call('WAIT', 1, 0)"), 0);
      assert.match(String(run("return redis.call('WAIT', 'x', 0)")), /^ERR value is not an integer or out of range/);
      assert.match(String(run("return redis.call('WAIT', 1, -1)")), /^ERR timeout is negative/);
    });
  });
});
