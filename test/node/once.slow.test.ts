/** KAHUNA.ONCE on complete nodes in virtual time. once-records.slow.test.ts moves its records around. */
import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import { ONCE_REQUEST } from '../../src/commands/once/once.ts';
import { ONCE_RECORD, recordKey } from '../../src/commands/once/record.ts';
import { DoubleReply, ErrorReply, NULL_ARRAY, OK, QUEUED, type Reply, Status } from '../../src/resp/reply.ts';
import { sha1Hex } from '../../src/scripting/sha1.ts';
import { NOT_BEGUN } from '../../src/server/mode-refusals.ts';
import { LEFT, RIGHT, Scene } from './scene.ts';
import { CLIENT_PORT, type TestClient } from './small-cluster.ts';

const REUSED = /^IDREUSED /;
const SCRIPT = "return(redis.call('INCR',KEYS[1]))";
const SHA = sha1Hex(Buffer.from(SCRIPT));

describe('KAHUNA.ONCE', () => {
  let scene: Scene;
  const ask = (words: string, client?: TestClient): Promise<Reply> => scene.ask(words, client);
  const text = async (words: string, client?: TestClient): Promise<string> => String(await ask(words, client));
  /** Sends the requests one by one, and returns the last reply. */
  const last = async (requests: readonly string[], client?: TestClient): Promise<Reply> => {
    let reply: Reply = null;
    for (const words of requests) reply = await ask(words, client);
    return reply;
  };
  const exec = (...requests: readonly string[]): Promise<Reply> => last(['MULTI', ...requests, 'EXEC']);
  const connect = (): Promise<TestClient> => scene.cluster.client('n1', 'client', CLIENT_PORT);

  beforeEach(async () => {
    scene = await Scene.start();
  });
  afterEach(() => scene.close());

  it('rolls back a transaction that could outlast the record of its outcome', async () => {
    const commit = (ttlMs: number): Promise<Reply> =>
      last(['KAHUNA.TX BEGIN TIMEOUT 5000', 'INCR k', `KAHUNA.ONCE id PX ${ttlMs} KAHUNA.TX COMMIT`]);
    assert.match(String(await commit(5_000)), /needs a PX above the transaction's timeout of 5000 /);
    assert.equal(typeof (await commit(5_001)), 'number');
    assert.equal(await ask('GET k'), '1');
  });

  it('commits once if a transaction keeps its id after a conflict with an earlier attempt', async () => {
    const other = await connect();
    const [begin, commit] = ['KAHUNA.TX BEGIN SNAPSHOT', 'KAHUNA.ONCE id KAHUNA.TX COMMIT'];
    await last([begin, 'INCR b'], other);
    const timestamp = await last([begin, 'INCR a', commit]);
    assert.match(await text(commit, other), /^CONFLICT (?!.*new id)/);
    assert.equal(await last([begin, 'INCR b', commit], other), timestamp);
    assert.deepEqual(await ask('MGET a b'), ['1', null]);
  });

  for (const [where, id] of [
    ['the partition of its keys', `${LEFT}id`],
    ['another partition', `${RIGHT}id`],
  ]) {
    describe(`with an id in ${where}`, () => {
      const key = `${LEFT}k`;

      it('runs a write once, until the record expires', async () => {
        assert.equal(await ask(`KAHUNA.ONCE ${id} PX 5000 INCR ${key}`), 1);
        await ask(`INCR ${key}`);
        await scene.cluster.time.pass(4_900);
        assert.equal(await ask(`kahuna.once ${id} PX 99999 incr ${key}`, await connect()), 1);
        await scene.cluster.time.pass(200);
        assert.equal(await ask(`KAHUNA.ONCE ${id} INCR ${key}`), 3);
      });

      it('refuses the id with other arguments, keys, commands or databases', async () => {
        await ask(`KAHUNA.ONCE ${id} INCRBY ${key} 12`);
        for (const other of [`INCRBY ${key} 2`, `INCRBY ${RIGHT}k 12`, `DECRBY ${key} 12`, `INCRBY ${key}1 2`])
          assert.match(await text(`KAHUNA.ONCE ${id} ${other}`), REUSED);
        assert.match(String(await exec(`KAHUNA.ONCE ${id} INCRBY ${key} 12`)), REUSED);
        assert.match(String(await last(['SELECT 1', `KAHUNA.ONCE ${id} INCRBY ${key} 12`])), REUSED);
        assert.deepEqual(await last(['SELECT 0', `MGET ${key} ${RIGHT}k`]), ['12', null]);
      });

      it('runs one of several concurrent attempts', async () => {
        const clients = [await connect(), await connect(), await connect()];
        for (const client of clients)
          for (const n of [1, 1, 2]) client.send('KAHUNA.ONCE', `${id}${n}`, 'INCRBY', key, String(n));
        await scene.cluster.time.until(() => clients.every(({ replies }) => replies.length === 3));
        for (const client of clients) assert.deepEqual(client.take(), [1, 1, 3]);
        assert.equal(await ask(`GET ${key}`), '3');
      });

      it('records errors and nulls, also after a script has written', async () => {
        const script = `EVAL redis.call('INCR',KEYS[1]);return(redis.error_reply('LATE')) 1 ${key}`;
        const requests = [`${id}1 ${script}`, `${id}2 LPUSH ${key} x`, `${id}3 SET ${key} 9 NX`];
        const replies = [];
        for (const words of requests) replies.push(await ask(`KAHUNA.ONCE ${words}`));
        assert.match(replies.join(), /LATE.*,WRONGTYPE .*,$/);
        assert.equal(await ask(`GETDEL ${key}`), '1');
        for (const [i, words] of requests.entries()) assert.equal(await ask(`KAHUNA.ONCE ${words}`), replies[i]);
        assert.equal(await ask(`EXISTS ${key}`), 0);
      });

      it('applies nothing if the reply is too large to record', async () => {
        await ask(`MSET ${key} ${'x'.repeat(65_536)} ${key}2 ${'y'.repeat(65_000)}`);
        assert.match(await text(`KAHUNA.ONCE ${id} GETDEL ${key}`), /too large .* nothing was applied/);
        assert.match(String(await exec(`KAHUNA.ONCE ${id}`, `DEL ${key}2`, `GET ${key}`)), /too large/);
        assert.equal(await ask(`EXISTS ${key} ${key}2`), 2);
        for (let attempt = 0; attempt < 2; attempt++)
          assert.equal(await ask(`KAHUNA.ONCE ${id} GETDEL ${key}2`), 'y'.repeat(65_000));
      });

      it('refuses new ids in a full partition, and still answers repetitions', async () => {
        await ask('CONFIG SET once-max-records 2');
        for (const n of [1, 2]) assert.equal(await ask(`KAHUNA.ONCE ${id}${n} PX ${n}000 INCR ${key}`), n);
        assert.match(await text(`KAHUNA.ONCE ${id}3 INCR ${key}`), /^ONCEFULL /);
        assert.equal(await ask(`KAHUNA.ONCE ${id}1 INCR ${key}`), 1);
        await scene.cluster.time.pass(1_500);
        assert.equal(await ask(`KAHUNA.ONCE ${id}3 INCR ${key}`), 3);
        assert.match(await text('INFO stats'), /expired_keys:0\r/);
      });

      it('covers a whole MULTI, wherever it stands and whether or not it has a command', async () => {
        for (let attempt = 0; attempt < 2; attempt++) {
          assert.deepEqual(await exec(`INCR ${key}`, `KAHUNA.ONCE ${id}1`, `INCR ${key}`, `GET ${key}`), [
            1,
            OK,
            2,
            '2',
          ]);
          assert.deepEqual(await exec(`INCR ${key}`, `KAHUNA.ONCE ${id}2 PX 9000 INCR ${key}`), [3, 4]);
          assert.deepEqual(await exec(`KAHUNA.ONCE ${id}3`, 'SELECT 2', `INCR ${key}`, 'SELECT 0'), [OK, OK, 1, OK]);
        }
        assert.match(String(await exec(`INCR ${key}`, `KAHUNA.ONCE ${id}1`, `INCR ${key}`)), REUSED);
        assert.equal(await ask(`GET ${key}`), '4');
      });

      it('leaves the id free after a failed WATCH, and answers a repetition in spite of one', async () => {
        const attempt = [`MULTI`, `KAHUNA.ONCE ${id}`, `INCR ${key}`, 'EXEC'];
        assert.equal(await last([`WATCH ${key}`, `SET ${key} 5`, ...attempt]), NULL_ARRAY);
        assert.deepEqual(await last([`WATCH ${key}`, ...attempt]), [OK, 6]);
        assert.deepEqual(await last([`WATCH ${key}`, `SET ${key} 9`, ...attempt]), [OK, 6]);
      });

      it('takes EVAL and EVALSHA of one script for the same, and does not record NOSCRIPT', async () => {
        assert.match(await text(`KAHUNA.ONCE ${id} EVALSHA ${SHA} 1 ${key}`), /^NOSCRIPT /);
        assert.equal(await ask(`KAHUNA.ONCE ${id} EVAL ${SCRIPT} 1 ${key}`), 1);
        await ask('SCRIPT FLUSH');
        assert.equal(await ask(`KAHUNA.ONCE ${id} EVALSHA ${SHA.toUpperCase()} 1 ${key}`), 1);
        const late = `EVAL redis.call('INCR',KEYS[1]);return({err='TRYAGAIN'..string.char(32)..'x'}) 1 ${key}`;
        assert.match(await text(`KAHUNA.ONCE ${id}2 ${late}`), /^TRYAGAIN /);
        assert.equal(await ask(`GET ${key}`), '1');
      });

      it('runs functions, locks, sequences and commands on large collections', async () => {
        assert.match(await text(`KAHUNA.ONCE ${id}f FCALL up 1 ${key}`), /Function not found/);
        const library = "#!lua name=l\nredis.register_function('up', function(k) return redis.call('INCR', k[1]) end)";
        await scene.client.call('FUNCTION', 'LOAD', library);
        await ask(`KAHUNA.SEQ CREATE ${key}`);
        await ask(`RPUSH ${key}l ${Array.from({ length: 500 }, (_, i) => i).join(' ')}`);
        for (let attempt = 0; attempt < 2; attempt++) {
          assert.equal(await ask(`KAHUNA.ONCE ${id}f FCALL up 1 ${key}`), 1);
          assert.equal(await ask(`KAHUNA.ONCE ${id}s KAHUNA.SEQ NEXT ${key}`), 1);
          assert.equal(await ask(`KAHUNA.ONCE ${id}a KAHUNA.LOCK ACQUIRE ${key} me PX 9000`), 1);
          assert.equal(await ask(`KAHUNA.ONCE ${id}r KAHUNA.LOCK RELEASE ${key} me`), 1);
          assert.deepEqual(await ask(`KAHUNA.ONCE ${id}l LPOP ${key}l 2`), ['0', '1']);
        }
      });

      it('keeps its records out of the keyspace, and over a flush', async () => {
        const listener = await connect();
        await ask('CONFIG SET notify-keyspace-events AKn');
        await ask('PSUBSCRIBE __key*', listener);
        await ask(`KAHUNA.ONCE ${id} PX 2000 INCR ${key}`);
        assert.deepEqual([await ask('DBSIZE'), await ask('KEYS *'), await ask('SCAN 0')], [1, [key], ['0', [key]]]);
        assert.deepEqual(await ask(`KAHUNA.ONCE ${id}f FLUSHALL`), OK);
        assert.equal(await ask(`KAHUNA.ONCE ${id} INCR ${key}`), 1);
        assert.equal(await ask(`INCRBY ${key} 7`), 7);
        assert.deepEqual(await ask(`KAHUNA.ONCE ${id}f FLUSHALL`), OK);
        assert.equal(await ask(`GET ${key}`), '7');
        await scene.cluster.time.pass(3_000);
        const events = listener.take().map((message) => (message as readonly string[]).slice(2).join(' '));
        assert.deepEqual(new Set(events), new Set(['new', 'incrby'].map((name) => `__keyspace@0__:${key} ${name}`)));
      });

      for (const mode of ['OPTIMISTIC', 'PESSIMISTIC', 'SNAPSHOT']) {
        it(`tells any connection whether a ${mode} transaction has committed, and makes "no" final`, async () => {
          const other = await connect();
          const work = [`KAHUNA.TX BEGIN ${mode}`, `INCR ${key}`];
          const timestamp = await last([...work, `KAHUNA.ONCE ${id}1 KAHUNA.TX COMMIT`]);
          assert.equal(typeof timestamp, 'number');
          assert.equal(await ask(`KAHUNA.ONCE ${id}1 KAHUNA.TX COMMIT`, other), timestamp);
          assert.equal(await last([...work, `KAHUNA.ONCE ${id}1 KAHUNA.TX COMMIT`]), timestamp);
          await last(work);
          for (const client of [other, scene.client])
            assert.match(await text(`KAHUNA.ONCE ${id}2 KAHUNA.TX COMMIT`, client), /^CONFLICT /);
          assert.match(await text('KAHUNA.TX STATUS'), /^NOTX /);
          assert.equal(await ask(`GET ${key}`), '1');
        });
      }
    });
  }

  it('takes one log entry and no two-phase commit if the id and the keys are in one partition', async () => {
    const entries = (): readonly number[] => [1, 2].map((group) => scene.replicaAt('n1', group).commitIndex);
    const [left, right] = entries();
    await ask(`KAHUNA.ONCE ${LEFT}id MSET ${LEFT}a 1 ${LEFT}b 2`);
    await ask(`KAHUNA.ONCE ${LEFT}id MSET ${LEFT}a 1 ${LEFT}b 2`);
    assert.deepEqual(entries(), [left + 1, right]);
    assert.match(await text(`KAHUNA.EXPLAIN KAHUNA.ONCE ${LEFT}id INCR ${LEFT}a`), /path,local/);
    assert.match(await text(`KAHUNA.EXPLAIN KAHUNA.ONCE ${RIGHT}id INCR ${LEFT}a`), /path,several/);
  });

  it('answers a repetition in the protocol of its connection', async () => {
    const resp3 = await connect();
    await ask('HELLO 3', resp3);
    for (const [id, clients] of Object.entries({ a: [scene.client, resp3], b: [resp3, scene.client] })) {
      for (const client of clients) {
        const isResp3 = client === resp3;
        assert.deepEqual(
          await ask(`KAHUNA.ONCE ${id} ZINCRBY z 1.5 ${id}`, client),
          isResp3 ? new DoubleReply(1.5) : '1.5',
        );
        assert.equal(await ask(`KAHUNA.ONCE ${id}2 LPOP none 1`, client), isResp3 ? null : NULL_ARRAY);
      }
    }
  });

  it('checks the rights to the wrapped command and its keys, and gives each user ids of its own', async () => {
    await ask('ACL SETUSER ann on >pw %W~own:* +kahuna.once +set +eval +multi +exec');
    await ask('ACL SETUSER bob on >pw ~* +set');
    const [ann, bob] = [await connect(), await connect()];
    await ask('AUTH ann pw', ann);
    await ask('AUTH bob pw', bob);
    await ask('KAHUNA.ONCE id SET own:k secret');
    assert.match(await text('KAHUNA.ONCE id SET k v', bob), /^NOPERM .*'kahuna.once'/);
    assert.match(await text('KAHUNA.ONCE id DEL own:k', ann), /^NOPERM .*'del'/);
    assert.match(await text('KAHUNA.ONCE id SET k v', ann), /^NOPERM .* key/);
    assert.match(await text(`KAHUNA.ONCE s EVAL return(redis.call('SET','k',1)) 0`, ann), /ACL failure|NOPERM/);
    assert.match(String(await last(['MULTI', 'KAHUNA.ONCE id SET k v', 'EXEC'], ann)), /^EXECABORT /);
    assert.match(await text('ACL DRYRUN ann KAHUNA.ONCE id SET k v'), /'k' key/);
    assert.deepEqual(await ask('KAHUNA.ONCE id SET own:k mine', ann), OK);
    assert.deepEqual(await ask('MGET own:k k'), ['mine', null]);
    await last(['MULTI', 'KAHUNA.ONCE late', 'SET own:k late'], ann);
    await ask('ACL SETUSER ann -set');
    assert.match(await text('EXEC', ann), /^EXECABORT .*NOPERM/);
  });

  it('refuses what it cannot record, and says why', async () => {
    const refusals = {
      id: /needs a command outside MULTI/,
      [`${'i'.repeat(257)} INCR k`]: /id of 1 to 256 bytes/,
      ' INCR k': /id of 1 to 256 bytes/,
      'id PX': /PX of 1 to/,
      'id PX 0 INCR k': /PX of 1 to/,
      'id PX 604800001 INCR k': /PX of 1 to/,
      'id NOPE k': /unknown command 'NOPE'/,
      'id KAHUNA.SEQ NOPE k': /unknown subcommand/,
      'id INCR': /wrong number of arguments for 'incr'/,
      'id GET k': /'get' does not/,
      'id PUBLISH c m': /'publish' does not/,
      'id KAHUNA.ONCE id INCR k': /'kahuna.once' does not/,
      'id BLPOP k 0': /cannot wait/,
      'id KAHUNA.LOCK ACQUIRE l me PX 100 WAIT 100': /cannot wait/,
      'id KAHUNA.LOCK ACQUIRE l me PX 100 EPHEMERAL': /ephemeral/,
    };
    for (const [words, error] of Object.entries(refusals)) assert.match(await text(`KAHUNA.ONCE ${words}`), error);
    for (const words of ['PUBLISH c m', 'KAHUNA.ONCE other', 'KAHUNA.LOCK ACQUIRE l me PX 100 EPHEMERAL'])
      assert.match(String(await exec('KAHUNA.ONCE id', 'INCR k', words)), /^EXECABORT /);
    assert.match(await text("EVAL return(redis.call('KAHUNA.ONCE','id','INCR','k')) 0"), /not allowed from script/);
    const once = 'KAHUNA.ONCE id INCR k';
    assert.match(String(await last(['KAHUNA.TX BEGIN', once])), /only KAHUNA.TX COMMIT/);
    await ask('KAHUNA.TX ROLLBACK');
    scene.client.connection.write(Buffer.from(`KAHUNA.TX BEGIN NOPE\r\n${once}\r\n`));
    await scene.cluster.time.until(() => scene.client.replies.length === 2);
    assert.deepEqual(scene.client.take()[1], NOT_BEGUN);
    assert.match(String(await last(['SELECT 255', once])), /ephemeral/);
    assert.equal(await last(['SELECT 0', once]), 1);
  });

  it('shows the keys of the wrapped command to COMMAND GETKEYS, and the whole request to MONITOR', async () => {
    assert.deepEqual(await ask('COMMAND GETKEYS KAHUNA.ONCE id PX 5 MSET a 1 b 2'), ['a', 'b']);
    assert.deepEqual(await ask('COMMAND GETKEYS KAHUNA.ONCE id EVAL s 1 a b'), ['a']);
    assert.deepEqual(await ask('COMMAND GETKEYS KAHUNA.ONCE id'), []);
    const monitor = await connect();
    await ask('MONITOR', monitor);
    assert.ok((await scene.client.call('KAHUNA.ONCE', 'id', 'AUTH', 'secret')) instanceof ErrorReply);
    await ask('KAHUNA.ONCE id INCR k');
    assert.deepEqual([await ask('MULTI'), await ask('KAHUNA.ONCE id2')], [OK, QUEUED]);
    await last(['INCR k', 'EXEC']);
    const shown = monitor.take().map((line) => (line instanceof Status ? line.text.replace(/^.*\] |"/g, '') : line));
    assert.deepEqual(shown, ['KAHUNA.ONCE id INCR k', 'MULTI', 'KAHUNA.ONCE id2', 'INCR k', 'EXEC']);
  });
});

describe('the layouts of KAHUNA.ONCE', () => {
  it('never change', () => {
    const record = { digest: 'dd', resp2: Buffer.from(':1\r\n'), resp3: Buffer.alloc(0) };
    assert.equal(encode(ONCE_RECORD, record).toString('hex'), '026464043a310d0a00');
    assert.equal(encode(ONCE_REQUEST, { digest: 'dd', ttlMs: 300, isSingle: true }).toString('hex'), '026464ac0201');
    assert.equal(recordKey('ann', '{7}id'), '{7}3 ann{7}id');
  });
});
