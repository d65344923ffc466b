/** The view of SLOWLOG. */
import { itemsOf, textOf } from '../../resp/reply.ts';
import { errorIn, shown, shownDuration } from './cells.ts';
import type { ConsoleView, ViewSources } from './view.ts';

const ENTRIES_MAX = 128;

export async function slowCommands({ client, clock }: ViewSources): Promise<ConsoleView> {
  const reply = await client.call(['SLOWLOG', 'GET', String(ENTRIES_MAX)]);
  const nowSeconds = Math.ceil(clock.wallMs() / 1000);
  const rows = itemsOf(reply).map((entry) => {
    const [, seconds, usec, argv, address, name] = itemsOf(entry);
    return [
      itemsOf(argv).map(shown).join(' '),
      shownDuration(Number(usec) / 1000),
      `${shownDuration((nowSeconds - Number(seconds)) * 1000)} ago`,
      shown(`${textOf(address)} ${textOf(name)}`.trim()),
    ];
  });
  const note = errorIn([reply]) ?? (rows.length === 0 ? 'No command took longer than slowlog-log-slower-than.' : '');
  return {
    tables: [{ title: 'Slow commands of this node', columns: ['Command', 'Took', 'When', 'Client'], rows, note }],
  };
}
