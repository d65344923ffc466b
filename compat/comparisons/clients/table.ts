/** Writes the table of docs/reference/compatibility.md from the results of a run. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { CLIENTS, type Client, versionOf } from './clients.ts';

/** 'ok', '' where a column does not apply, or the failure. */
export type Cell = string;

const PAGE = join(PROJECT_FOLDER, 'docs/reference/compatibility.md');
const BEGIN = '<!-- clients: begin (generated: npm run compat -- --clients) -->\n';
const END = '<!-- clients: end -->\n';
const HEAD = [
  'client or framework',
  'version',
  'one node',
  'three nodes, eight partitions',
  'leader killed',
  'as a cluster client',
  'own node killed, frozen',
];

/** Writes all columns but the last. Clients that did not run keep the row that they have. */
export function writeTable(results: ReadonlyMap<string, readonly Cell[]>): void {
  rewriteRows((client, row) => {
    const cells = results.get(client.folder);
    if (cells === undefined) return row;
    return [client.title, versionOf(client), ...cells.map(shown), row?.at(-1) ?? shown('')];
  });
}

/** Writes the last column, which compat/faults/failover fills, for the clients with these titles. */
export function writeColumn(texts: ReadonlyMap<string, string>): void {
  rewriteRows(({ title }, row) => row?.with(-1, texts.get(title) ?? row.at(-1) ?? shown('')));
}

type Row = readonly string[];

function rewriteRows(rewrite: (client: Client, row: Row | undefined) => Row | undefined): void {
  const [before, rest] = cutAt(readFileSync(PAGE, 'utf8'), BEGIN);
  const [present, after] = cutAt(rest, END);
  const old = present.split('\n').map((line) => line.slice('| '.length, -' |'.length).split(' | '));
  const rows = CLIENTS.map((client) => rewrite(client, old.find(([title]) => title === client.title)));
  const lineOf = (row: Row | undefined): string => (row === undefined ? '' : `| ${row.join(' | ')} |\n`);
  const table = `${lineOf(HEAD)}|${'---|'.repeat(HEAD.length)}\n${rows.map(lineOf).join('')}`;
  writeFileSync(PAGE, `${before}${BEGIN}${table}${END}${after}`);
}

function cutAt(text: string, mark: string): readonly [string, string] {
  const at = text.indexOf(mark);
  if (at === -1) throw new Error(`${PAGE} has no line ${mark}`);
  return [text.slice(0, at), text.slice(at + mark.length)];
}

function shown(cell: Cell): string {
  if (cell === '') return '–';
  return cell.startsWith('ok') ? 'yes' : 'no';
}
