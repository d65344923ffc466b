import { strict as assert } from 'node:assert';
import { ReadResults } from '../../src/partition/evaluate/read-results.ts';

describe('the results of asynchronous reads', () => {
  const job: any = {};

  /** Starts a read that never ends, and returns its `isOver`. */
  function start(results: ReadResults, name: string): () => boolean {
    let isOver;
    const read = (given) => {
      isOver = given;
      return new Promise(() => {});
    };
    results.begin(job);
    assert.throws(
      () => results.result(name, read),
      ({ need }) => need.read(job) instanceof Promise,
    );
    return isOver;
  }

  it('tell a read when its job is done, and when leadership has ended', () => {
    const results = new ReadResults();
    for (const end of [() => results.finish(job), () => results.clear()]) {
      const isOver = start(results, 'read');
      assert.equal(isOver(), false);
      end();
      assert.equal(isOver(), true);
    }
  });
});
