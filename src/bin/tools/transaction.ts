/** `transaction`: runs commands between KAHUNA.TX BEGIN and COMMIT, which need one connection. */
import type { Command } from 'commander';
import { splitQuotedWords } from '../../base/quoted-words.ts';
import type { Reply } from '../../resp/reply.ts';
import { latin1, utf8 } from '../cli-connection.ts';
import { formatForPeople } from '../cli-format.ts';
import { Failure } from '../cli-outcome.ts';
import { addTool, given, readDuration } from './arguments.ts';
import type { ToolContext } from './context.ts';
import { atOption } from './past.ts';

/** These would end the transaction early, or change the connection behind the back of the prompt. */
const REFUSED =
  /^(kahuna\.tx|kahuna\.asof|multi|exec|discard|reset|quit|select|auth|hello|client|monitor|[ps]?subscribe)$/i;

interface TransactionFlags {
  readonly pessimistic?: true;
  readonly snapshot?: true;
  readonly timeout?: number;
  readonly at?: string;
}

export function addTransactionCommand(program: Command, context: ToolContext): void {
  addTool(program, 'transaction', 'run commands as one transaction; an error rolls all of them back')
    .argument('<command...>', "each in quotes: 'KAHUNA.FENCE invoices 7' 'INCR paid'")
    .option('--pessimistic', 'lock keys when they are used')
    .option('--snapshot', 'snapshot isolation instead of serializable')
    .option('--timeout <duration>', 'maximum duration of the transaction', readDuration)
    .addOption(atOption())
    .action(async (lines: string[], { pessimistic, snapshot, timeout, at }: TransactionFlags) => {
      const commands = lines.map(readCommand);
      const mode = given({ PESSIMISTIC: pessimistic, SNAPSHOT: snapshot, TIMEOUT: timeout });
      await context.call('KAHUNA.TX', 'BEGIN', ...mode, ...(at === undefined ? [] : ['READONLY', 'ASOF', at]));
      const replies: Reply[] = [];
      try {
        for (const words of commands) replies.push(await context.callBytes(words));
      } catch (error) {
        // The first error is the one to report. ROLLBACK fails only if the transaction has ended already.
        await Promise.allSettled([context.call('KAHUNA.TX', 'ROLLBACK')]);
        throw error;
      }
      await context.call('KAHUNA.TX', 'COMMIT');
      context.show(replies, () => utf8(formatForPeople(replies)));
    });
}

function readCommand(line: string, index: number): readonly string[] {
  const words = splitQuotedWords(latin1(line)) ?? [];
  const [name] = words;
  if (name === undefined) throw new Failure('usage', `command ${index + 1} is empty, or has unbalanced quotes`);
  if (REFUSED.test(name)) throw new Failure('usage', `${name} cannot be part of the transaction`);
  return words;
}
