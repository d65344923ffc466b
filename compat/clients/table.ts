/** Writes the table of docs/reference/compatibility.md from the results of a run. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { PROJECT_FOLDER } from '../harness/kahuna.ts';
import { CLIENTS, versionOf } from './clients.ts';

/** 'ok', 'skipped', '' where a column does not apply, or the failure. */
export type Cell = string;

const PAGE = join(PROJECT_FOLDER, 'docs/reference/compatibility.md');
const BEGIN = '<!-- clients: begin (generated: npm run compat -- --clients) -->\n';
const END = '<!-- clients: end -->\n';
const HEAD = '| client or framework | version | one node | three nodes, eight partitions | leader killed | as a cluster client |\n|---|---|---|---|---|---|\n';

/** Clients that did not run keep the row that they have. */
export function writeTable(results: ReadonlyMap<string, readonly Cell[]>): void {
  const page = readFileSync(PAGE, 'utf8');
  const [before, rest] = cutAt(page, BEGIN);
  const [present, after] = cutAt(rest, END);
  const old = new Map(present.split('\n').map((line) => [line.split('|')[1]?.trim(), `${line}\n`]));
  const rows = CLIENTS.map((client) => {
    const cells = results.get(client.folder) ?? ['skipped'];
    if (cells[0] === 'skipped') return old.get(client.title) ?? '';
    return `| ${[client.title, versionOf(client), ...cells.map(shown)].join(' | ')} |\n`;
  });
  writeFileSync(PAGE, `${before}${BEGIN}${HEAD}${rows.join('')}${END}${after}`);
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
