/** The views of locks and semaphores, with those who hold them and those who wait. */
import { fieldsOf, itemsOf, type Reply } from '../../resp/reply.ts';
import { errorIn, shown, shownDuration } from './cells.ts';
import { type Listed, viewOf } from './listings.ts';
import type { Table, ViewSources } from './view.ts';

type Fields = ReadonlyMap<string, Reply>;

/** A name can have a thousand holders, and a page fifty names. */
const HOLDERS_SHOWN_MAX = 20;

export const locks = viewOf({
  view: 'locks',
  title: 'Locks',
  columns: ['Resource', 'Owner', 'Token', 'Waiters', 'Lease ends in', 'Kind', 'Client'],
  scan: ['KAHUNA.LOCK', 'LIST'],
  questions: (name) => [['KAHUNA.LOCK', 'INFO', name]],
  cells: ([reply]) => {
    if (reply === null) return null;
    const lock = fieldsOf(reply);
    // Several holders have a table of their own.
    const holder: Fields = lock.has('holders') ? new Map() : lock;
    return [
      shownOwner(lock),
      shown(holder.get('token')),
      shown(lock.get('waiters')),
      shownLease(holder),
      shown(lock.get('kind')),
      shownClient(holder),
    ];
  },
  details: async (listed, sources) => [
    ...holderTables(listed, 'Resource', []),
    ...(await waiterTables(listed, sources, {
      command: 'KAHUNA.LOCK',
      columns: ['Resource', 'Held by', 'Wanted mode'],
      cells: (lock, waiter) => [shownOwner(lock), shown(waiter.get('mode'))],
    })),
  ],
});

export const semaphores = viewOf({
  view: 'semaphores',
  title: 'Semaphores',
  columns: ['Name', 'Limit', 'In use', 'Holders', 'Waiters'],
  scan: ['KAHUNA.SEMAPHORE', 'LIST'],
  questions: (name) => [['KAHUNA.SEMAPHORE', 'INFO', name]],
  cells: ([reply]) => {
    if (reply === null) return null;
    const semaphore = fieldsOf(reply);
    const holderCount = itemsOf(semaphore.get('holders')).length;
    return [semaphore.get('limit'), semaphore.get('used'), holderCount, semaphore.get('waiters')].map(shown);
  },
  details: async (listed, sources) => [
    ...holderTables(listed, 'Name', [['Permits', 'permits']]),
    ...(await waiterTables(listed, sources, {
      command: 'KAHUNA.SEMAPHORE',
      columns: ['Name', 'Permits'],
      cells: (_semaphore, waiter) => [shown(waiter.get('permits'))],
    })),
  ],
});

function shownOwner(lock: Fields): string {
  return lock.has('holders') ? `shared by ${itemsOf(lock.get('holders')).length}` : shown(lock.get('owner'));
}

function shownLease(holder: Fields): string {
  return holder.get('ttl') === -1 ? 'never' : shownDuration(holder.get('ttl'));
}

function shownClient(holder: Fields): string {
  const address = shown(holder.get('address'));
  const name = holder.get('client-name') ?? null;
  return name === null ? address : `${shown(name)} at ${address}`;
}

/** None if no name has a list of holders. `extra` has the titles and the fields of further columns. */
function holderTables(
  listed: readonly Listed[],
  nameColumn: string,
  extra: readonly (readonly [title: string, field: string])[],
): readonly Table[] {
  const lists = listed.map(({ name, replies: [info] }) => ({ name, holders: itemsOf(fieldsOf(info).get('holders')) }));
  const fields = ['owner', 'token', ...extra.map(([, field]) => field)];
  const rows = lists.flatMap(({ name, holders }) =>
    holders
      .slice(0, HOLDERS_SHOWN_MAX)
      .map(fieldsOf)
      .map((holder) => [
        shown(name),
        ...fields.map((field) => shown(holder.get(field))),
        shownLease(holder),
        shownClient(holder),
      ]),
  );
  if (rows.length === 0) return [];
  const isCut = lists.some(({ holders }) => holders.length > HOLDERS_SHOWN_MAX);
  const columns = [nameColumn, 'Owner', 'Token', ...extra.map(([title]) => title), 'Lease ends in', 'Client'];
  return [
    {
      title: 'Holders',
      columns,
      rows,
      note: isCut ? `Only the oldest ${HOLDERS_SHOWN_MAX} holders of each are shown.` : '',
    },
  ];
}

interface Queues {
  readonly command: string;
  /** The title of the first column, and those of the last ones, which `cells` fills. */
  readonly columns: readonly [string, ...string[]];
  readonly cells: (info: Fields, waiter: Fields) => readonly string[];
}

/** None if nobody waits. */
async function waiterTables(
  listed: readonly Listed[],
  { client }: ViewSources,
  { command, columns: [nameColumn, ...lastColumns], cells }: Queues,
): Promise<readonly Table[]> {
  const awaited = listed
    .map(({ name, replies: [info] }) => ({ name, info: fieldsOf(info) }))
    .filter(({ info }) => Number(info.get('waiters')) > 0);
  if (awaited.length === 0) return [];
  const queues = await Promise.all(awaited.map(({ name }) => client.call([command, 'WAITERS', name])));
  const rows = awaited.flatMap(({ name, info }, i) =>
    itemsOf(queues[i])
      .map(fieldsOf)
      .map((waiter, position) => [
        shown(name),
        `${position + 1} of ${Math.max(position + 1, Number(info.get('waiters')))}`,
        shown(waiter.get('owner')),
        shownDuration(waiter.get('waited')),
        ...cells(info, waiter),
      ]),
  );
  const columns = [nameColumn, 'Position', 'Waiting owner', 'Has waited', ...lastColumns];
  return [{ title: 'Waiters', columns, rows, note: errorIn(queues) ?? '' }];
}
