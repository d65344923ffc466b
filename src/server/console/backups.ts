/**
 * The view of backups and archives, with their age. It has three sources, because the cluster knows different things
 * about them: it can list the targets in `backup-place`, each running archive has a hold that follows its end, and each
 * node remembers the backups that it has made or served since its start.
 */
import { msOfTimestamp } from '../../base/hlc.ts';
import { ErrorReply, fieldsOf, itemsOf, type Reply, textOf } from '../../resp/reply.ts';
import { errorIn, shown, shownAge, shownDuration, shownSize, shownTime } from './cells.ts';
import { reportsFor } from './health.ts';
import type { Cell, ConsoleView, Table, ViewSources } from './view.ts';

/** For each target. */
const LISTED_MAX = 50;
/** The holder is the name of the archive's folder (backup/archiver.ts). */
const ARCHIVE_HOLDER = /^archive-\d{8}T/;
const STATE_TONES: Readonly<Record<string, 'good' | 'bad'>> = { complete: 'good', archive: 'good', damaged: 'bad' };

export async function backups(sources: ViewSources): Promise<ConsoleView> {
  return { tables: await Promise.all([storedTable(sources), archiveTable(sources), nodeTable(sources)]) };
}

async function storedTable({ client, clock, backupTargets }: ViewSources): Promise<Table> {
  const refusal = client.refusalOf(['KAHUNA.BACKUP', 'LIST', '']);
  const notes = refusal === null ? [] : [shown(refusal.text)];
  if (refusal === null && backupTargets.length === 0)
    notes.push('This node has no backup-place. Name a directory or a bucket there to see the backups in it.');
  const rows: (readonly Cell[])[] = [];
  // A node lists one target at a time.
  for (const target of refusal === null ? backupTargets : []) {
    const reply = await client.call(['KAHUNA.BACKUP', 'LIST', target]);
    const stored = itemsOf(reply).map(fieldsOf);
    if (reply instanceof ErrorReply) notes.push(`${shown(target)}: ${shown(reply.text)}.`);
    else if (stored.length === 0) notes.push(`${shown(target)} has no backups.`);
    else if (stored.length > LISTED_MAX) notes.push(`Only the newest ${LISTED_MAX} in ${shown(target)} are shown.`);
    stored.sort((a, b) => Number(b.get('timestamp') ?? 0) - Number(a.get('timestamp') ?? 0));
    for (const one of stored.slice(0, LISTED_MAX)) {
      const state = shown(one.get('state'));
      rows.push([
        shown(one.get('id')),
        shown(target),
        ...ageCells(one.get('timestamp'), clock.wallMs()),
        { text: state, tone: STATE_TONES[state] ?? 'warning' },
        shown(one.get('keys')),
        shownSize(one.get('bytes')),
      ]);
    }
  }
  const columns = ['Backup or archive', 'Target', 'Age', 'Has the data of', 'State', 'Keys', 'Size'];
  return { title: 'Stored backups', columns, rows, note: notes.join(' ') };
}

async function archiveTable({ client, clock }: ViewSources): Promise<Table> {
  const reply = await client.call(['KAHUNA.HOLD', 'LIST']);
  const holds = itemsOf(reply)
    .map(fieldsOf)
    .filter((hold) => ARCHIVE_HOLDER.test(textOf(hold.get('holder'))))
    .sort((a, b) => Number(a.get('timestamp')) - Number(b.get('timestamp')));
  // An archive has two holds while it advances. The newer one is at its end.
  const newest = new Map(holds.map((hold) => [textOf(hold.get('holder')), hold]));
  const rows = [...newest].map(([holder, hold]) => [
    shown(holder),
    ...ageCells(hold.get('timestamp'), clock.wallMs()),
    shownDuration(hold.get('ttl')),
  ]);
  const none = rows.length === 0 ? 'No archive is being written. Start one with kahuna-cli backup archive.' : '';
  const columns = ['Archive', 'Age', 'Has the data of', 'Can resume within'];
  return { title: 'Continuous archives', columns, rows, note: errorIn([reply]) ?? none };
}

async function nodeTable(sources: ViewSources): Promise<Table> {
  const ageOf = (wallMs: number): string => (wallMs > 0 ? shownAge(sources.clock.wallMs() - wallMs) : shown(null));
  const rows = [...(await reportsFor(sources)).answers].map(([name, { fields, backupReadWallMs }]) => [
    shown(name),
    ageOf(Number(fields.get('backup_last_success_time')) * 1000),
    outcomeOf(fields),
    ageOf(backupReadWallMs),
  ]);
  const columns = ['Node', 'Last backup by the node', 'Its last attempt', 'Last backup read by a client'];
  const note = sources.client.refusalOf(['INFO'])?.text ?? '';
  return { title: 'Since the start of each node', columns, rows, note: note && shown(note) };
}

function outcomeOf(fields: ReadonlyMap<string, string>): Cell {
  if (fields.get('backup_in_progress') === '1') return 'running';
  const status = fields.get('backup_last_status');
  if (status === 'err') return { text: 'failed', tone: 'bad' };
  return status === 'ok' ? { text: 'succeeded', tone: 'good' } : shown(null);
}

/** An incomplete backup has no timestamp. */
function ageCells(timestamp: Reply | undefined, nowMs: number): readonly string[] {
  if (typeof timestamp !== 'number' || timestamp === 0) return [shown(null), shown(null)];
  return [shownAge(nowMs - msOfTimestamp(timestamp)), shownTime(msOfTimestamp(timestamp))];
}
