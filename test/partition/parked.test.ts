/** Parked requests: order and queue positions. */
import { strict as assert } from 'node:assert';
import type { Job } from '../../src/partition/evaluate/job.ts';
import { Parked } from '../../src/partition/leader/parked.ts';

const names = new Map<Job, string>();

function job(name: string): Job {
  const one = {} as unknown as Job;
  names.set(one, name);
  return one;
}

const told = (jobs: readonly Job[]): string[] => jobs.map((one) => names.get(one) ?? '');

describe('parked requests', () => {
  it('are queued in order of arrival, and keep their position if they wait again', () => {
    const parked = new Parked();
    const [a, b, c] = [job('a'), job('b'), job('c')] as [Job, Job, Job];
    for (const one of [a, b, c]) parked.park(one, [{ namespace: 1, key: 'k' }]);
    parked.park(a, [{ namespace: 1, key: 'k' }]);
    assert.deepEqual(told(parked.jobsOf(1, 'k')), ['a', 'b', 'c']);
  });

  it('go to the end of another queue when they wait for another key', () => {
    const parked = new Parked();
    const [a, b] = [job('a'), job('b')] as [Job, Job];
    parked.park(a, [{ namespace: 1, key: 'k' }]);
    parked.park(b, [{ namespace: 1, key: 'other' }]);
    parked.park(a, [{ namespace: 1, key: 'other' }]);
    assert.deepEqual([told(parked.jobsOf(1, 'k')), told(parked.jobsOf(1, 'other'))], [[], ['b', 'a']]);
    assert.equal(parked.hasWaiters(1, 'k'), false);
  });

  it('do not mix namespaces', () => {
    const parked = new Parked();
    parked.park(job('a'), [{ namespace: 1, key: '2:k' }]);
    parked.park(job('b'), [{ namespace: 12, key: ':k' }]);
    assert.deepEqual(
      [parked.waitersBefore(null, 1, '2:k'), parked.waitersBefore(null, 12, ':k'), parked.waitersBefore(null, 1, 'k')],
      [1, 1, 0],
    );
  });

  it('are counted as far as they came before who asks', () => {
    const parked = new Parked();
    const [a, b, c] = [job('a'), job('b'), job('c')] as [Job, Job, Job];
    for (const one of [a, b]) parked.park(one, [{ namespace: 1, key: 'k' }]);
    assert.deepEqual(
      [a, b, c, null].map((one) => parked.waitersBefore(one, 1, 'k')),
      [0, 1, 2, 2],
    );
  });

  it('leave their queue once', () => {
    const parked = new Parked();
    const a = job('a');
    parked.park(a, [{ namespace: 1, key: 'k' }]);
    assert.deepEqual([parked.unpark(a), parked.unpark(a), parked.count], [true, false, 0]);
  });

  it('stand in the queues of several keys, and leave all of them', () => {
    const parked = new Parked();
    const [a, b] = [job('a'), job('b')] as [Job, Job];
    const keys = ['k', 'l'].map((key) => ({ namespace: 1, key }));
    parked.park(a, keys, 'list');
    parked.park(b, keys, 'list');
    parked.park(a, keys.slice(1));
    assert.deepEqual(
      [told(parked.jobsOf(1, 'k')), told(parked.jobsOf(1, 'l'))],
      [
        ['a', 'b'],
        ['a', 'b'],
      ],
    );
    assert.equal(parked.entryCount, 4);
    parked.unpark(a);
    assert.deepEqual([told(parked.jobsOf(1, 'k')), told(parked.jobsOf(1, 'l'))], [['b'], ['b']]);
    assert.equal(parked.entryCount, 2);
  });

  it('keep their position in a queue when they wait for further keys as well', () => {
    const parked = new Parked();
    const [a, b] = [job('a'), job('b')] as [Job, Job];
    const [k, l] = [
      { namespace: 1, key: 'k' },
      { namespace: 1, key: 'l' },
    ];
    parked.park(a, [k]);
    parked.park(b, [l, k]);
    parked.park(a, [l, k]);
    assert.deepEqual(
      [told(parked.jobsOf(1, 'k')), told(parked.jobsOf(1, 'l')), parked.entryCount],
      [['a', 'b'], ['b', 'a'], 4],
    );
    assert.deepEqual([parked.unpark(a), parked.entryCount, told(parked.jobsOf(1, 'l'))], [true, 2, ['b']]);
  });

  it('are told by the type of value that they wait for', () => {
    const parked = new Parked();
    const [a, b] = [job('a'), job('b')] as [Job, Job];
    const keys = [{ namespace: 1, key: 'k' }];
    parked.park(a, keys, 'list');
    assert.deepEqual(
      [parked.isAwaited(a, 'list'), parked.isAwaited(a, 'zset'), parked.isAwaited(a, null)],
      [true, false, false],
    );
    assert.deepEqual([parked.isAnyAwaited('list'), parked.isAnyAwaited(null)], [true, false]);
    parked.park(b, keys);
    assert.deepEqual(
      [parked.isAwaited(b, 'zset'), parked.isAwaited(b, null), parked.isAnyAwaited(null)],
      [true, true, true],
    );
    parked.park(b, keys, 'zset');
    assert.equal(parked.isAnyAwaited(null), false);
  });
});
