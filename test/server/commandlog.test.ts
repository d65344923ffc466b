import assert from 'node:assert/strict';
import { type Client, createWorld, plain } from './harness.ts';

/** The size and the arguments of each entry. */
async function entriesOf(client: Client, type: string): Promise<unknown> {
  const entries = plain(await client.call('COMMANDLOG', 'GET', '-1', type)) as unknown[][];
  return entries.map((entry) => entry.slice(2, 4));
}

describe('COMMANDLOG', () => {
  it('keeps the latest large requests and large replies apart', async () => {
    const client = await (await createWorld()).connect();
    const value = 'v'.repeat(100);
    await client.send('CONFIG SET commandlog-request-larger-than 104 commandlog-reply-larger-than 100');
    await client.send(
      'CONFIG SET commandlog-large-request-max-len 2',
      `SET a ${value}`,
      `SET b ${value}`,
      `SET c ${value}`,
    );
    await client.send(`SET d ${value.slice(1)}`, 'GET a', 'GET d');
    assert.deepEqual(await entriesOf(client, 'large-reply'), [[100, ['GET', 'a']]]);
    assert.deepEqual(await entriesOf(client, 'large-request'), [
      [104, ['SET', 'c', value]],
      [104, ['SET', 'b', value]],
    ]);
    await client.send(
      'CONFIG SET commandlog-request-larger-than -1',
      'COMMANDLOG RESET large-request',
      `SET a ${value}`,
    );
    assert.equal(await client.call('COMMANDLOG', 'LEN', 'large-request'), 0);
    assert.notEqual(await client.call('COMMANDLOG', 'LEN', 'large-reply'), 0);
  });

  it('does not walk a reply whose encoding is small', async () => {
    const world = await createWorld();
    const client = await world.connect();
    let readCount = 0;
    const items = Object.defineProperty([''], 0, { get: () => `item ${++readCount}` });
    world.cluster.failure = items;
    await client.call('GET', 'a');
    assert.equal(readCount, 1);
  });

  it('records large replies however they are answered', async () => {
    const world = await createWorld({ values: { 'commandlog-reply-larger-than': 100 } });
    const client = await world.connect();
    const value = 'v'.repeat(100);
    await client.send(`SET a ${value}`, `SET b ${value}`, `ECHO ${value}`);
    world.cluster.answersAtOnce = true;
    await client.send('GET a');
    world.cluster.answersAtOnce = false;
    world.cluster.isHolding = true;
    await client.send('GET none', 'GET b');
    world.cluster.release([1, 0]);
    assert.deepEqual(await entriesOf(await world.connect(), 'large-reply'), [
      [100, ['GET', 'b']],
      [100, ['GET', 'a']],
      [100, ['ECHO', value]],
    ]);
  });

  it('keeps no passwords', async () => {
    const client = await (await createWorld({ values: { 'commandlog-request-larger-than': 0 } })).connect();
    await client.send('AUTH default secret');
    assert.deepEqual(await entriesOf(client, 'large-request'), [[17, ['AUTH', '(redacted)', '(redacted)']]]);
  });

  it('shows the slow log, whose settings also have the names of Valkey', async () => {
    const client = await (await createWorld()).connect();
    await client.send(
      'CONFIG SET commandlog-execution-slower-than 0',
      'GET a',
      'CONFIG SET slowlog-log-slower-than -1',
    );
    assert.deepEqual(await client.call('COMMANDLOG', 'GET', '-1', 'slow'), await client.call('SLOWLOG', 'GET', '-1'));
    assert.equal(await client.call('COMMANDLOG', 'LEN', 'SLOW'), 2);
    assert.match(await client.error('COMMANDLOG', 'LEN', 'large'), /^ERR type should be one of/);
    assert.match(await client.error('COMMANDLOG', 'GET', '-2', 'slow'), /^ERR count should be/);
  });
});
