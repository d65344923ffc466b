/**
 * Scenarios, and the rules of waiting: the end of each wait, and the order of the waiting requests.
 */
import assert from 'node:assert/strict';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { findLock } from '../../src/commands/locks/lock-tokens.ts';
import { lockDescriptor } from '../../src/values/locks/descriptor.ts';
import { LOCK_NAMESPACE } from '../../src/values/value.ts';
import { Parked } from '../doubles/memory-view.ts';
import { Client } from './client.ts';
import { goldenSuite } from './golden-suite.ts';

/** Parks the request, lets time pass, and runs it again like the view. */
function woken(client: Client, afterMs: number, line: string): string {
  assert.throws(() => client.call(...line.split(' ')), Parked);
  client.view.waits += 1;
  client.view.advance(afterMs);
  const reply = client.line(line);
  client.view.waits = 0;
  client.view.firstRunMs = client.view.nowMs;
  return reply;
}

describe('locks', () => {
  goldenSuite('locks');

  it('an observer asks to be woken when the lease ends, even if the record does not change then', () => {
    const client = new Client();
    const { view } = client;
    client.line('KAHUNA.LOCK ACQUIRE r alice PX 300');
    view.waitFor = (_keys, _deadlineMs, metAtMs) => {
      throw new Error(`after ${metAtMs - view.nowMs} ms`);
    };
    assert.throws(() => client.line('KAHUNA.LOCK OBSERVE r 1 BLOCK 0'), /after 300 ms/);
  });

  it('a request for permits is woken when enough leases have ended', () => {
    const client = new Client();
    for (const ttlMs of [300, 100, 200]) client.line(`KAHUNA.SEMAPHORE ACQUIRE s o${ttlMs} PX ${ttlMs} LIMIT 4`);
    const line = 'KAHUNA.SEMAPHORE ACQUIRE s bob PX 50 WAIT 1000';
    assert.equal(client.line(`${line} LIMIT 4 PERMITS 2`), 'parked until +100');
    assert.equal(client.line(`${line} LIMIT 4 PERMITS 3`), 'parked until +200');
    assert.equal(client.line(`${line} LIMIT 1`), 'parked until +300');
  });

  it('a request for many permits is checked again until enough leases have ended', () => {
    const client = new Client();
    for (let i = 1; i <= 30; i++) client.line(`KAHUNA.SEMAPHORE ACQUIRE s o${i} PX ${10 * i} LIMIT 30`);
    let reply = '';
    let passedMs = 0;
    for (let checks = 0; checks < 30 && !reply.startsWith(':'); checks++) {
      reply = client.line('KAHUNA.SEMAPHORE ACQUIRE s bob PX 50 WAIT 9000 LIMIT 30 PERMITS 21');
      const waitMs = Number(/\+(\d+)/.exec(reply)?.[1] ?? 0);
      client.view.advance(waitMs);
      passedMs += waitMs;
    }
    assert.deepEqual([reply, passedMs], [':31', 210]);
  });

  it('a restore that advances tokens leaves the holders their permits, and fences all of them', () => {
    const client = new Client();
    const acquire = (owner: string): string => client.line(`KAHUNA.SEMAPHORE ACQUIRE s ${owner} PX 100 LIMIT 3`);
    for (const owner of ['a', 'b']) acquire(owner);
    client.view.put(LOCK_NAMESPACE, 's', lockDescriptor.advanced(findLock(client.view, 's'), 10, 0), 0);
    assert.deepEqual(['c', 'd'].map(acquire), [':13', 'nil']);
    for (const token of [1, 2, 12]) assert.match(client.line(`KAHUNA.FENCE s ${token}`), /FENCED/);
  });

  it('the number of holders and the length of their names are limited', () => {
    const client = new Client();
    const share = (owner: string): string => client.line(`KAHUNA.LOCK ACQUIRE r ${owner} PX 100 SHARED`);
    assert.match(share('x'.repeat(257)), /at most 256 bytes/);
    assert.equal(share('x'.repeat(256)), ':1');
    for (let i = 2; i <= 1_000; i++) assert.equal(share(`o${i}`), `:${i}`);
    assert.match(share('late'), /at most 1000 holders/);
    assert.equal(share('o7'), ':7');
  });

  it('a wait ends at the lapse of the grant, if that comes before its own end', () => {
    const client = new Client();
    client.line('KAHUNA.LOCK ACQUIRE r alice PX 100');
    assert.equal(client.line('KAHUNA.LOCK ACQUIRE r bob PX 50 WAIT 1000'), 'parked until +100');
    assert.equal(client.line('KAHUNA.LOCK ACQUIRE r bob PX 50 WAIT 30'), 'parked until +30');
  });

  it('a request that is woken by the lapse or a release gets the lock', () => {
    const client = new Client();
    client.line('KAHUNA.LOCK ACQUIRE r alice PX 100');
    assert.equal(woken(client, 100, 'KAHUNA.LOCK ACQUIRE r bob PX 50 WAIT 1000'), ':2');
    client.view.advance(50);
    client.line('KAHUNA.LOCK ACQUIRE r alice PX 1000');
    assert.throws(() => client.call('KAHUNA.LOCK', 'ACQUIRE', 'r', 'bob', 'PX', '50', 'WAIT', '1000'), Parked);
    client.line('KAHUNA.LOCK RELEASE r alice');
    client.view.waits = 1;
    assert.equal(client.line('KAHUNA.LOCK ACQUIRE r bob PX 50 WAIT 1000'), ':4');
  });

  it('a wait counts from the first run, and ends with nil', () => {
    const client = new Client();
    client.line('KAHUNA.LOCK ACQUIRE r alice PX 1000');
    assert.equal(woken(client, 10, 'KAHUNA.LOCK ACQUIRE r bob PX 50 WAIT 30'), 'parked until +20');
    assert.equal(woken(client, 30, 'KAHUNA.LOCK ACQUIRE r bob PX 50 WAIT 30'), 'nil');
  });

  it('a renewed grant is waited for again, until its new lapse', () => {
    const client = new Client();
    client.line('KAHUNA.LOCK ACQUIRE r alice PX 100');
    assert.throws(() => client.call('KAHUNA.LOCK', 'ACQUIRE', 'r', 'bob', 'PX', '50', 'WAIT', '1000'), Parked);
    client.line('KAHUNA.LOCK EXTEND r alice PX 300');
    client.view.waits = 1;
    client.view.advance(100);
    assert.equal(client.line('KAHUNA.LOCK ACQUIRE r bob PX 50 WAIT 1000'), 'parked until +200');
  });

  it('a newcomer does not overtake those who wait, but the owner may renew', () => {
    const client = new Client();
    client.line('KAHUNA.LOCK ACQUIRE r alice PX 100');
    client.view.waiters.set('r', 1);
    assert.equal(client.line('KAHUNA.LOCK ACQUIRE r alice PX 100'), ':1');
    assert.match(client.line('KAHUNA.LOCK INFO r'), /"waiters", :1,/);
    client.view.advance(100);
    assert.equal(client.line('KAHUNA.LOCK ACQUIRE r carol PX 100'), 'nil');
    assert.equal(client.line('KAHUNA.LOCK ACQUIRE r carol PX 100 WAIT 40'), 'parked until +40');
    assert.equal(client.line('KAHUNA.LOCK ACQUIRE r carol PX 100 WAIT 1000'), 'parked until +1000');
    assert.equal(client.line('KAHUNA.LOCK MACQUIRE 2 q r carol PX 100'), 'nil*');
    assert.equal(client.line('KAHUNA.LOCK TOKEN q'), ':0');
    client.view.waits = 1;
    assert.equal(client.line('KAHUNA.LOCK ACQUIRE r bob PX 100 WAIT 1000'), ':2');
  });

  it('several locks wait for the first that is taken, and hold none meanwhile', () => {
    const client = new Client();
    client.line('KAHUNA.LOCK ACQUIRE b alice PX 100');
    client.line('KAHUNA.LOCK ACQUIRE c alice PX 200');
    const line = 'KAHUNA.LOCK MACQUIRE 3 a b c bob PX 50 WAIT 1000';
    assert.equal(client.line(line), 'parked until +100');
    assert.equal(client.line('KAHUNA.LOCK TOKEN a'), ':0');
    assert.equal(woken(client, 100, line), 'parked until +100');
    assert.equal(woken(client, 100, line), '[:1, :2, :2]');
  });

  it('nothing waits inside MULTI and scripts', () => {
    const client = new Client();
    client.line('KAHUNA.LOCK ACQUIRE r alice PX 100');
    client.view.mayWait = false;
    assert.equal(client.line('KAHUNA.LOCK ACQUIRE r bob PX 100 WAIT 1000'), 'nil');
    assert.equal(client.line('KAHUNA.LOCK MACQUIRE 1 r bob PX 100 WAIT 1000'), 'nil*');
  });

  it('the node of the client reads the waiting time by the same grammar, and none from wrong arguments', () => {
    const waitMsOf = (line: string): number | undefined => {
      const argv = line.split(' ').map((word) => Buffer.from(word));
      return dataCommandsByName.get(`KAHUNA.LOCK|${argv[1]?.toString() ?? ''}`)?.waitMsOf?.(argv);
    };
    assert.equal(waitMsOf('KAHUNA.LOCK ACQUIRE r bob PX 50 WAIT 1000'), 1000);
    assert.equal(waitMsOf('KAHUNA.LOCK MACQUIRE 2 a b bob px 50 wait 30'), 30);
    assert.equal(waitMsOf('KAHUNA.LOCK ACQUIRE WAIT 70 PX 50'), 0, 'a resource of that name');
    assert.equal(waitMsOf('KAHUNA.LOCK MACQUIRE 1 a WAIT PX 50'), 0, 'an owner of that name');
    assert.equal(waitMsOf('KAHUNA.LOCK ACQUIRE r bob WAIT 1000 PX 50'), 0);
    assert.equal(waitMsOf('KAHUNA.LOCK ACQUIRE r bob PX 50 WAIT -1'), 0);
    assert.equal(waitMsOf('KAHUNA.LOCK EXTEND r bob PX 50'), undefined, 'never waits');
  });
});
