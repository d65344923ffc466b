/**
 * KAHUNA.TX on a connection that several users share: commands of the others are refused rather than lost, as far as
 * the server can recognise them.
 */
import { strict as assert } from 'node:assert';
import { createWorld } from './harness.ts';

const NOT_BEGUN = '-ERR Not executed, because the MULTI or KAHUNA.TX BEGIN that was sent before it was refused\r\n';

describe('KAHUNA.TX on a shared connection', () => {
  it('takes nothing of a MULTI that was sent in one piece into the open transaction', async () => {
    const world = await createWorld();
    const client = await world.connect();
    await client.send('KAHUNA.TX BEGIN');
    const refusal = /^-ERR MULTI, EXEC.*\r\n-ERR Not executed.*\r\n-EXECABORT.*\r\n$/;
    assert.match(await client.send('MULTI', 'SET a 1', 'EXEC'), refusal);
    assert.equal(world.cluster.submitted, 0);
    assert.equal(await client.send('SET b 1', 'KAHUNA.TX COMMIT'), '+OK\r\n:4096\r\n');
  });

  it('a second BEGIN, with all that was sent behind it, leaves the first transaction as it is', async () => {
    const world = await createWorld();
    const client = await world.connect();
    await client.send('KAHUNA.TX BEGIN');
    const answer = await client.send('KAHUNA.TX BEGIN', 'SET a 1', 'KAHUNA.TX COMMIT', 'SET b 1');
    assert.match(answer, /^-ERR A transaction is open/);
    assert.ok(answer.endsWith(`${NOT_BEGUN}${NOT_BEGUN}+OK\r\n`));
    assert.equal(await client.send('KAHUNA.TX COMMIT'), ':4096\r\n');
  });

  it('nothing that was sent with a refused BEGIN runs by itself; what comes after its answer does', async () => {
    const world = await createWorld();
    const client = await world.connect();
    const answer = await client.send('KAHUNA.TX BEGIN TIMEOUT 0', 'SET a 1', 'PING');
    assert.ok(answer.endsWith(`${NOT_BEGUN}+PONG\r\n`), answer);
    assert.equal(await client.send('SET a 1'), '+OK\r\n');
    await client.send('KAHUNA.TX BEGIN NOSUCH', 'RESET', 'SET a 2');
    assert.equal(await client.call('GET', 'a'), '2');
  });

  it('a message that was sent with a refused BEGIN is not published, also if the node was still starting', async () => {
    const world = await createWorld();
    const [subscriber, client] = [await world.connect(), await world.connect()];
    await subscriber.send('SUBSCRIBE c');
    subscriber.take();
    assert.ok((await client.send('KAHUNA.TX BEGIN NOSUCH', 'PUBLISH c m')).endsWith(NOT_BEGUN));
    const starting = await createWorld({ isReady: false });
    const early = await starting.connect();
    const answer = await early.send('KAHUNA.TX BEGIN', 'PUBLISH c m', 'KAHUNA.TX COMMIT');
    assert.match(answer, /^-LOADING [^\n]*\n-ERR Not executed, because [^\n]*\n-LOADING /);
    assert.equal(subscriber.take(), '');
  });

  it('a second BEGIN that is sent alone changes nothing for what comes later', async () => {
    const client = await (await createWorld()).connect();
    await client.send('KAHUNA.TX BEGIN');
    assert.match(await client.send('KAHUNA.TX BEGIN'), /^-ERR A transaction is open/);
    assert.equal(await client.send('SET a 1'), '+OK\r\n');
    assert.equal(await client.send('KAHUNA.TX COMMIT'), ':4096\r\n');
  });
});
