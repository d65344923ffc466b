/**
 * Descriptions of the settings: `--help`, and the page docs/configuration.md (a test checks that the page is up to
 * date).
 */
import { showDuration, showMemory } from './kinds.ts';
import { rowOf, SETTING_NAMES, textOf, defaultValues } from './live.ts';
import type { SettingGroup } from './rows.ts';
import type { SettingName } from './settings.ts';

const GROUPS: readonly (readonly [group: SettingGroup, title: string])[] = [
  ['network', 'Network and clients'],
  ['tls', 'TLS'],
  ['memory', 'Memory'],
  ['values', 'Values'],
  ['cluster', 'Cluster'],
  ['storage', 'Storage'],
  ['scripts', 'Scripts'],
  ['monitoring', 'Monitoring'],
  ['fixed', 'Settings of Redis with one value'],
  ['inert', 'Settings of Redis without effect'],
];

const namesIn = (group: SettingGroup): SettingName[] => SETTING_NAMES.filter((name) => rowOf(name).group === group);

/** The default in its usual notation. */
function shownDefault(name: SettingName): string {
  const value = rowOf(name).default;
  const { description } = rowOf(name).kind;
  if (typeof value === 'number' && value > 0) {
    if (description.startsWith('size')) return showMemory(value);
    if (description.startsWith('duration')) return showDuration(value);
  }
  return textOf(defaultValues(), name);
}

export function helpText(): string {
  const lines = [
    'Usage: kahuna-server [file] [--name value]…',
    '',
    'A file in the style of redis.conf, then environment variables (KAHUNA_NODE_ID=n1), then flags (--node-id n1).',
    'docs/configuration.md says more about each setting.',
  ];
  for (const [group, title] of GROUPS) {
    if (group === 'fixed' || group === 'inert') continue;
    lines.push('', `${title}:`);
    for (const name of namesIn(group)) {
      const shown = shownDefault(name);
      lines.push(`  --${name}`.padEnd(38) + `${rowOf(name).kind.description} [${shown === '' ? '-' : shown}]`);
    }
  }
  lines.push('', '  --help, --version', '');
  return lines.join('\n');
}

export function configurationPage(): string {
  const lines = [
    '# Configuration',
    '',
    '<!-- Generated from src/config/settings.ts. To renew: REWRITE=1 npx mocha test/config/page.test.ts -->',
    '',
    '`kahuna-server [file] [--name value]…` reads defaults, then the file, then the environment, then flags; the later',
    'one wins, and what it overrides is not looked at. Unknown and invalid settings stop the start, and are all named with the reason.',
    '',
    '- **File**: in the style of `redis.conf`. One setting a line, `#` begins a comment line, words may be quoted',
    '  (`"a b"`, `"\\x00"`, `\'a b\'`), `include path` reads another file. An existing `redis.conf` will do: the log names the',
    '  settings in it that have no effect, and tells what Kahuna does instead where that matters.',
    '- **Environment**: `KAHUNA_` and the name in capitals, with underscores: `KAHUNA_NODE_ID=n1`. What Kubernetes and Docker set for a',
    '  service named `kahuna` (`KAHUNA_PORT=tcp://…`, `KAHUNA_SERVICE_HOST` …) is left alone.',
    '- **Flags**: `--node-id n1` or `--node-id=n1`.',
    '',
    'Sizes are bytes, or `64kb`, `100mb`, `1gb` (powers of 1024; `k`, `m`, `g` are powers of 1000). Durations are',
    'milliseconds, or `500ms`, `5s`, `10m`, `1h`, `7d`; settings of Redis keep the unit of Redis.',
    '',
    '`CONFIG SET` changes what is marked *live*, several settings at once or none; `CONFIG REWRITE` writes the settings in',
    'force back into the file. `CONFIG GET` shows stars in place of secrets.',
  ];
  for (const [group, title] of GROUPS) {
    lines.push('', `## ${title}`, '');
    if (group === 'fixed') lines.push(...factTable());
    else if (group === 'inert') lines.push(...inertTable());
    else lines.push(...settingTable(group));
  }
  lines.push('');
  return lines.join('\n');
}

function settingTable(group: SettingGroup): string[] {
  const lines = ['| setting | value | default | | |', '|---|---|---|---|---|'];
  for (const name of namesIn(group)) {
    const { aliases, kind, isLive, isRedis, doc } = rowOf(name);
    const names = [name, ...aliases].map((alias) => `\`${alias}\``).join(', ');
    const marks = [isLive ? 'live' : '', isRedis ? 'as Redis' : ''].filter((mark) => mark !== '').join(', ');
    const shown = shownDefault(name);
    lines.push(`| ${names} | ${kind.description} | ${shown === '' ? '' : `\`${shown}\``} | ${marks} | ${doc} |`);
  }
  return lines;
}

function factTable(): string[] {
  const lines = [
    'Somebody would rely on any other value, so it is refused. The same goes for `user`, `rename-command` and `loadmodule` in a file.',
    '',
    '| setting | value | |',
    '|---|---|---|',
  ];
  for (const name of namesIn('fixed')) lines.push(`| \`${name}\` | \`"${shownDefault(name)}"\` | ${rowOf(name).doc} |`);
  return lines;
}

/** One row per reason, because many settings share a few reasons. */
function inertTable(): string[] {
  const byReason = new Map<string, string[]>();
  for (const name of namesIn('inert')) {
    const { aliases, doc, instead } = rowOf(name);
    const reason = instead === '' ? doc : `${doc} Whoever sets it reads in the log what Kahuna does instead.`;
    const names = [name, ...aliases].map((alias) => `\`${alias}\``);
    byReason.set(reason, [...(byReason.get(reason) ?? []), ...names]);
  }
  return [
    'They are checked, taken and read back as in Redis 7.2, so that files and clients that set them work. None of them changes anything.',
    '',
    '| setting | why |',
    '|---|---|',
    ...[...byReason].map(([reason, names]) => `| ${names.join(', ')} | ${reason} |`),
  ];
}
