import assert from 'node:assert/strict';
import { ANSWER_BYTES_MAX } from '../../src/commands/framework/answer-size.ts';
import { Args } from '../../src/commands/framework/args.ts';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { runTransaction } from '../../src/partition/evaluate/multi-exec.ts';
import { STRING_INLINE_BYTES_MAX } from '../../src/values/string.ts';
import { Aborted } from '../doubles/memory-view.ts';
import { Client } from './client.ts';

describe('the size of an answer', () => {
  const refusal = `-ERR the answer would take more than ${ANSWER_BYTES_MAX} bytes, ask for less at once; nothing was applied`;
  const most = ANSWER_BYTES_MAX / STRING_INLINE_BYTES_MAX;
  const mget = (count: number): string[] => ['MGET', ...Array.from({ length: count }, () => 'long')];

  // In this test only the command itself limits its answer.
  it('ends MGET and EXEC while they collect it', () => {
    const client = new Client();
    client.run('SET', 'long', 'x'.repeat(STRING_INLINE_BYTES_MAX));
    assert.equal((client.call(...mget(most)) as readonly unknown[]).length, most);
    assert.equal(client.run(...mget(most + 1)), refusal);
    const command = dataCommandsByName.get('MGET') ?? assert.fail('there is MGET');
    const call = { command, argv: mget(most / 2 + 1).map((word) => Buffer.from(word)), database: 0 };
    assert.throws(() => runTransaction(client.view, new Args(), { watched: [], calls: [call, call] }), Aborted);
  });

  const long = 'x'.repeat(1024 * 1024);
  for (const [write, read] of [
    ['HSET k f', 'HGETALL k'],
    ['SADD k', 'SMEMBERS k'],
    ['XADD k 1-1 f', 'XREAD STREAMS k 0'],
  ]) {
    it(`ends EXEC whose replies are maps or sets: ${read}`, () => {
      const client = new Client();
      client.view.protocol = 3;
      client.run(...write.split(' '), long);
      const argv = read.split(' ').map((word) => Buffer.from(word));
      const call = { command: dataCommandsByName.get(String(argv[0])), argv, database: 0 };
      const calls = Array(ANSWER_BYTES_MAX / long.length + 1).fill(call);
      assert.throws(() => runTransaction(client.view, new Args(), { watched: [], calls }), Aborted);
    });
  }

  it('counts items without a text, too', () => {
    const client = new Client();
    Object.defineProperty(client.view, 'readBytesMax', { value: 10_000 });
    client.run('RPUSH', 'list', ...Array(100).fill(''));
    const gets = Array(100).fill(['GET', 'absent*']).flat();
    for (const store of [[], ['STORE', 'sorted']])
      assert.match(
        client.run('SORT', 'list', 'BY', 'nosort', ...gets, ...store),
        /^-ERR the answer would take more than/,
      );
    const argv = ['LRANGE', 'list', '0', '-1'].map((word) => Buffer.from(word));
    const calls = Array(100).fill({ command: dataCommandsByName.get('LRANGE'), argv, database: 0 });
    assert.throws(() => runTransaction(client.view, new Args(), { watched: [], calls }), Aborted);
  });

  for (const options of ['BY * ALPHA', 'BY nosort GET * STORE sorted']) {
    it(`ends a SORT that copies one value again and again: ${options}`, () => {
      const client = new Client();
      Object.defineProperty(client.view, 'readBytesMax', { value: 4 * long.length });
      client.run('SET', 'long', long);
      client.run('RPUSH', 'list', ...Array(5).fill('long'));
      assert.match(client.run('SORT', 'list', ...options.split(' ')), /^-ERR the answer would take more than/);
    });
  }
});
