/** Parked requests: order and queue positions. */
import { strict as assert } from 'node:assert';
import { hasElements } from '../../src/commands/framework/blocking.ts';
import type { Job } from '../../src/partition/evaluate/job.ts';
import { Parked, type Waiter } from '../../src/partition/leader/waiting/parked.ts';

const names = new Map<Job, string>();

function job(name: string, fields: Partial<Job> = {}): Job {
  const one = { firstRunMs: 1, waitedMs: 0, ...fields } as unknown as Job;
  names.set(one, name);
  return one;
}

const told = (waiters: readonly Waiter[] = []): string[] => waiters.map((one) => names.get(one.job) ?? '');
const queued = (parked: Parked, key: string): string[] => told(parked.queueOf({ namespace: 1, key })?.waiters);

describe('parked requests', () => {
  it('are queued in order of arrival, and keep their position if they wait again', () => {
    const parked = new Parked(() => undefined);
    const [a, b, c] = [job('a'), job('b'), job('c')] as [Job, Job, Job];
    for (const one of [a, b, c]) parked.park(one, [{ namespace: 1, key: 'k' }]);
    parked.park(a, [{ namespace: 1, key: 'k' }]);
    assert.deepEqual(queued(parked, 'k'), ['a', 'b', 'c']);
  });

  it('go to the end of another queue when they wait for another key', () => {
    const parked = new Parked(() => undefined);
    const [a, b] = [job('a'), job('b')] as [Job, Job];
    parked.park(a, [{ namespace: 1, key: 'k' }]);
    parked.park(b, [{ namespace: 1, key: 'other' }]);
    parked.park(a, [{ namespace: 1, key: 'other' }]);
    assert.deepEqual([queued(parked, 'k'), queued(parked, 'other')], [[], ['b', 'a']]);
    assert.equal(parked.queueOf({ namespace: 1, key: 'k' }), undefined);
  });

  it('do not mix namespaces', () => {
    const parked = new Parked(() => undefined);
    parked.park(job('a'), [{ namespace: 1, key: '2:k' }]);
    parked.park(job('b'), [{ namespace: 12, key: ':k' }]);
    assert.deepEqual(
      [parked.waitersBefore(null, 1, '2:k'), parked.waitersBefore(null, 12, ':k'), parked.waitersBefore(null, 1, 'k')],
      [1, 1, 0],
    );
  });

  it('are counted as far as they came before who asks', () => {
    const parked = new Parked(() => undefined);
    const [a, b, c] = [job('a'), job('b'), job('c')] as [Job, Job, Job];
    for (const one of [a, b]) parked.park(one, [{ namespace: 1, key: 'k' }]);
    assert.deepEqual(
      [a, b, c, null].map((one) => parked.waitersBefore(one, 1, 'k')),
      [0, 1, 2, 2],
    );
  });

  it('leave their queue once', () => {
    const parked = new Parked(() => undefined);
    const a = job('a');
    parked.park(a, [{ namespace: 1, key: 'k' }]);
    assert.deepEqual([parked.unpark(a), parked.unpark(a), parked.count], [true, false, 0]);
  });

  it('stand in the queues of several keys, and leave all of them', () => {
    const parked = new Parked(() => undefined);
    const [a, b] = [job('a'), job('b')] as [Job, Job];
    const keys = ['k', 'l'].map((key) => ({ namespace: 1, key }));
    parked.park(a, keys);
    parked.park(b, keys);
    parked.park(a, keys.slice(1));
    assert.deepEqual(
      [queued(parked, 'k'), queued(parked, 'l')],
      [
        ['a', 'b'],
        ['a', 'b'],
      ],
    );
    assert.equal(parked.entryCount, 4);
    parked.unpark(a);
    assert.deepEqual([queued(parked, 'k'), queued(parked, 'l')], [['b'], ['b']]);
    assert.equal(parked.entryCount, 2);
  });

  it('keep their position in a queue when they wait for further keys as well', () => {
    const parked = new Parked(() => undefined);
    const [a, b] = [job('a'), job('b')] as [Job, Job];
    const [k, l] = [
      { namespace: 1, key: 'k' },
      { namespace: 1, key: 'l' },
    ];
    parked.park(a, [k]);
    parked.park(b, [l, k]);
    parked.park(a, [l, k]);
    assert.deepEqual([queued(parked, 'k'), queued(parked, 'l'), parked.entryCount], [['a', 'b'], ['b', 'a'], 4]);
    assert.deepEqual([parked.unpark(a), parked.entryCount, queued(parked, 'l')], [true, 2, ['b']]);
  });

  it('are indexed by their condition, in the order of the queue, also when the condition changes', () => {
    const parked = new Parked(() => undefined);
    const [a, b, old] = [job('a'), job('b'), job('old', { firstRunMs: 0, waitedMs: 1 })] as [Job, Job, Job];
    const name = { namespace: 1, key: 'k' };
    const list = [{ ...name, condition: hasElements('list') }];
    const indexed = (): object =>
      Object.fromEntries([...(parked.queueOf(name)?.byCondition ?? [])].map(([key, waiters]) => [key, told(waiters)]));
    for (const one of [a, b, old]) parked.park(one, list);
    parked.park(a, [name]);
    assert.deepEqual(indexed(), { list: ['old', 'b'], '': ['a'] });
    parked.park(a, list);
    assert.deepEqual(indexed(), { list: ['old', 'a', 'b'] });
  });
});
