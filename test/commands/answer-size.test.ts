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
});
