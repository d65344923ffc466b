/** docs/reference/metrics.md agrees with the definitions of the metrics and with INFO. REWRITE=1 renews its metrics. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { METRIC_DESCRIPTIONS } from '../../src/server/observe/metrics.ts';
import { createWorld } from './harness.ts';
import { exportedMetrics } from './watched-cluster.ts';

const PAGE = new URL('../../docs/reference/metrics.md', import.meta.url);
const GENERATED = /(?<=<!-- metrics: begin .*-->\n)[^]*(?=<!-- metrics: end -->)/;

/** A metric is listed under the first heading whose pattern matches its name, and otherwise under OTHERS. */
const SECTIONS: Readonly<Record<string, RegExp>> = {
  'Clients and commands': /^kahuna_(client|connections|disconnections|authentication|command|errors)/,
  'Keys and transactions': /^kahuna_(lookups|expired|resident|transactions|timestamps|ephemeral|history)_/,
  Locks: /^kahuna_lock_/,
  'Cluster and partitions': /^kahuna_(slots|cluster|node|partition)_/,
  'Replicas on this node': /^kahuna_replica_/,
  Disk: /^kahuna_disk_/,
  Backups: /^kahuna_backup_/,
  Scrub: /^kahuna_scrub_/,
};
const OTHERS = 'Node';

const LABELS: readonly (readonly [names: RegExp, labels: readonly string[]])[] = [
  [/^kahuna_info$/, ['version', 'node', 'cluster']],
  [/^kahuna_(disconnections_total|node_sick)$/, ['reason']],
  [/^kahuna_commands?_/, ['command']],
  [/^kahuna_stalls?_/, ['event']],
  [/^kahuna_errors_total$/, ['prefix']],
  [/^kahuna_memory_bytes$/, ['kind']],
  [/^kahuna_lock_(?!fenced|keys)/, ['kind']],
  [/^kahuna_cpu_seconds_total$/, ['mode']],
  [/^kahuna_(lookups|scrub_ranges)_total$/, ['result']],
  [/^kahuna_node_connected$/, ['peer']],
  [/^kahuna_(partition|replica)_/, ['partition']],
  [/^kahuna_backup_last_success_seconds$/, ['place']],
];

const sectionOf = (name: string): string =>
  Object.entries(SECTIONS).find(([, names]) => names.test(name))?.[0] ?? OTHERS;
const labelsOf = (name: string): readonly string[] => LABELS.find(([names]) => names.test(name))?.[1] ?? [];
const code = (text: string): string => `\`${text}\``;

function renderTables(): string {
  const sections = [OTHERS, ...Object.keys(SECTIONS)].flatMap((heading) => [
    `### ${heading}`,
    '',
    '| Metric | Type | Labels | Description |',
    '|---|---|---|---|',
    ...METRIC_DESCRIPTIONS.filter(({ name }) => sectionOf(name) === heading).map(
      ({ name, type, help }) => `| ${code(name)} | ${type} | ${labelsOf(name).map(code).join(', ')} | ${help} |`,
    ),
    '',
  ]);
  return `\n${sections.join('\n')}\n`;
}

describe('docs/reference/metrics.md', () => {
  it('is generated from the definitions of the metrics', () => {
    const page = readFileSync(PAGE, 'utf8');
    if (process.env['REWRITE'] === '1') writeFileSync(PAGE, page.replace(GENERATED, renderTables));
    assert.equal(GENERATED.exec(readFileSync(PAGE, 'utf8'))?.[0], renderTables());
  });

  it('names the metrics and labels that a node exports', async () => {
    const samples = [...(await exportedMetrics()).healthy.matchAll(/^(kahuna_\w+)(\S*) /gm)];
    assert.ok(samples.length > 0);
    for (const [, series = '', pairs = ''] of samples) {
      const name = series.replace(/(?<=^kahuna_(command|lock_wait|lock_hold)_seconds)_(bucket|sum|count)$/, '');
      const labels = [...pairs.matchAll(/(\w+)="/g)].map(([, label]) => label).filter((label) => label !== 'le');
      assert.ok(
        METRIC_DESCRIPTIONS.some((metric) => metric.name === name),
        name,
      );
      assert.deepEqual(labels, labelsOf(name), `${name}: add its labels to LABELS`);
    }
  });

  it('lists the fields of INFO kahuna', async () => {
    const client = await (await createWorld()).connect();
    const info = (await client.send('INFO kahuna')).replace(/^replica\d+:/gm, 'replica<N>:');
    const fields = new Set([...info.matchAll(/^([\w<>]+):/gm)].map(([, name]) => name));
    const section = /^## INFO kahuna\n[^]*?\n#/m.exec(readFileSync(PAGE, 'utf8'))?.[0] ?? '';
    assert.deepEqual(
      [...section.matchAll(/^\| `([\w<>]+)` \|/gm)].map(([, name]) => name),
      [...fields],
    );
  });
});
