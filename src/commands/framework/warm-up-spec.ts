/**
 * Evaluates a command and undoes all its effects. V8 compiles each function when it is first called, and the first
 * client would have to wait for that. So a node warms up common commands after it starts (node/warm-up.ts).
 */
import { ReplyError } from '../../resp/reply.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import { Args } from './args.ts';
import { defineCommand } from './define.ts';
import type { DataCommand } from './spec.ts';
import { key, many, text } from './grammar.ts';

export const WARM_UP = '%REHEARSE';

/**
 * Arguments: a key of the partition, then the request. `quietly` calls a function, and counts nothing that scripts do
 * within it.
 */
export function createWarmUp(
  commandOf: (name: string) => DataCommand | undefined,
  quietly: (run: () => void) => void,
): DataCommand {
  return defineCommand({
    name: WARM_UP,
    group: 'kahuna',
    since: '0.3.0',
    summary: 'Evaluates a command without any effect; internal',
    complexity: 'O(1)',
    flags: ['write'],
    args: [key(), many(text('word'))],
    run: (view, args) => {
      const name = args.key();
      const argv = args.argv.slice(2);
      const [first = '', second = ''] = argv.map((word) => word.toString('latin1'));
      const command = commandOf(`${first}|${second}`) ?? commandOf(first);
      const before = view.savepoint();
      try {
        if (command !== undefined) quietly(() => view.run(command, new Args().reset(argv, args.database)));
      } catch (thrown) {
        if (!(thrown instanceof ReplyError)) throw thrown;
      }
      view.rollback(before);
      // An absent lock that expired long ago stays absent. But this produces a log entry without any record, which
      // warms up the write path too.
      if (view.peek(LOCK_NAMESPACE, name) === undefined) view.put(LOCK_NAMESPACE, name, '', 1);
      return null;
    },
  });
}
