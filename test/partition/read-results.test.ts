import { strict as assert } from 'node:assert';
import { ReadResults } from '../../src/partition/evaluate/read-results.ts';

describe('the results of asynchronous reads', () => {
  const job: any = {};

  /** Starts a read that never ends, and returns its `isOver`. */
  function start(results: ReadResults, name: string, options = {}): () => boolean {
    let isOver;
    const read = (given) => {
      isOver = given;
      return new Promise(() => {});
    };
    results.begin(job);
    assert.throws(
      () => results.result(name, read, options),
      ({ need }) => need.read(job) instanceof Promise,
    );
    return isOver;
  }

  it('keep log entries only from the first read that they correct', () => {
    const host = { appliedIndex: 5 };
    const results = new ReadResults(host);
    const oldest = [false, true, true].map((isCorrected, i) => {
      host.appliedIndex++;
      start(results, `read ${i}`, { isCorrected });
      return results.oldestIndex;
    });
    assert.deepEqual(oldest, [Number.POSITIVE_INFINITY, 7, 7]);
  });

  it('tell a read when its job is done, and when leadership has ended', () => {
    const results = new ReadResults({ appliedIndex: 1 });
    for (const end of [() => results.finish(job), () => results.clear()]) {
      const isOver = start(results, 'read');
      assert.equal(isOver(), false);
      end();
      assert.equal(isOver(), true);
    }
  });
});
