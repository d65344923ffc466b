/** Generates docs/reference/settings.md from the specs of the settings. */
import { TOPICS, namesIn, shownDefault } from '../../src/config/describe.ts';
import { specOf } from '../../src/config/live.ts';
import type { SettingTopic } from '../../src/config/specs.ts';

export function configurationPage(): string {
  const lines = [
    '# Settings',
    '',
    '<!-- Generated from src/config/settings.ts. To regenerate: REWRITE=1 npx mocha test/config/page.test.ts -->',
    '',
    'This page lists every setting of `kahuna-server`. `kahuna-server --help` prints the same descriptions.',
    '',
    '## Sources',
    '',
    '```sh',
    'kahuna-server [file] [--name value]…',
    '```',
    '',
    'The server reads three sources in the following order. A later source overrides an earlier one, and an overridden',
    'value is not validated. Invalid values, and unknown names in the file or in flags, abort startup. The error lists each',
    'of them with its reason.',
    '',
    '1. **The configuration file** has the format of `redis.conf`, with one setting per line. A line that begins with `#` is',
    '   a comment, words may be quoted (`"a b"`, `"\\x00"`, `\'a b\'`), and `include path` reads another file. You can use an',
    '   existing `redis.conf`: the log names the settings that have no effect and, where it matters, says what Kahuna does',
    '   instead.',
    '2. **Environment variables** are named `KAHUNA_` followed by the setting in upper case with underscores, for example',
    '   `KAHUNA_NODE_ID=n1`. The variables that Kubernetes and Docker define for a service named `kahuna`, such as',
    '   `KAHUNA_PORT=tcp://…` and `KAHUNA_SERVICE_HOST`, are ignored. Any other variable that is no setting, such as an',
    "   application's `KAHUNA_URL`, is ignored with a warning in the log.",
    '3. **Flags** are written as `--node-id n1` or `--node-id=n1`.',
    '',
    '## Units',
    '',
    '- A **size** is a number of bytes, or has a suffix: `kb`, `mb` and `gb` are powers of 1024, and `k`, `m` and `g` are',
    '  powers of 1000.',
    '- A **duration** is a number of milliseconds, or has a suffix, as in `500ms`, `5s`, `10m`, `1h` and `7d`.',
    '- Both are whole numbers, as in Redis. Write `1536mb` for `1.5gb`, and `90s` for `1.5m`.',
    '- Settings that also exist in Redis keep the unit that they have there.',
    '',
    '## Changing settings at run time',
    '',
    '`CONFIG SET` changes the settings that are marked *live* below. If one value of a call is invalid, it changes none.',
    'Cluster settings change together, before `requirepass` and the settings of the node. `CONFIG REWRITE` writes the current',
    'settings back to the configuration file. `CONFIG GET` shows asterisks in place of secrets.',
    '',
    'The mark *Redis* means that Redis has a setting of the same name. Further names in the first column are aliases.',
    '',
    '## Scope',
    '',
    'A setting with the scope *node* belongs to one process, and `CONFIG SET` changes it until that process ends. A setting',
    'with the scope *cluster* has one value on all nodes. It is replicated, survives restarts, and is part of backups.',
    '',
    '| Event | Effect on a cluster setting |',
    '|---|---|',
    '| `CONFIG SET` on any node | When it replies, the value is on the disks of a majority, and all connected nodes use it. It fails without a majority. |',
    '| A node restarts with a value that differs from that of its previous start | The value applies to the whole cluster. |',
    '| A node restarts with the same value | Nothing changes, so the restart does not undo a `CONFIG SET`. The node logs a warning if the cluster has another value. |',
    '| A node restarts without a value that it had before | The value stays, and the node logs a warning. The default applies again when the last member starts without it, unless the cluster has another value than that member had, or has it from `CONFIG SET`. |',
    '| A node joins, or starts with an empty disk | It takes the values of the cluster. |',
    '| A restored node starts for the first time | Its values replace those of the backup, except for those that came from `CONFIG SET`. |',
    '| A new cluster starts | A value that only some nodes have applies to all. If values differ, the one in the next table applies. |',
    '',
    '| Setting | Result |',
    '|---|---|',
    '| `max-data-size`, `version-retention-count`, `lua-time-max`, `min-replicas-max-lag` | No limit if any node has none, and otherwise the highest |',
    '| `version-retention`, `ephemeral-memory`, `once-max-records`, `proto-max-bulk-len`, `stream-idmp-*` | The highest |',
    '| `maxmemory-policy` | `noeviction` before the `volatile-` policies, and those before the `allkeys-` policies |',
    '| `notify-keyspace-events` | All classes that any node has |',
    '| `min-replicas-to-write` | The lowest |',
    '| `sentinel-master-name`, `balance-interval`, `repair-after`, `scrub-rate` | The first value that does not turn the feature off |',
    '| All others | That of the first member that has the setting |',
    '',
    '`KAHUNA.CLUSTER SETTINGS name` shows where a value comes from: its `source` is `default`, `file`, `environment`, `flag` or',
    '`command`. For a cluster setting, it also shows the `node` that had the value first, and the `time` of the change in',
    'Unix milliseconds.',
  ];
  for (const [topic, title] of TOPICS) {
    lines.push('', `## ${title}`, '');
    if (topic === 'fixed') lines.push(...factTable());
    else if (topic === 'inert') lines.push(...inertTable());
    else lines.push(...settingTable(topic));
  }
  lines.push('');
  return lines.join('\n');
}

function settingTable(topic: SettingTopic): string[] {
  const lines = ['| Setting | Value | Default | Scope | Marks | Description |', '|---|---|---|---|---|---|'];
  for (const name of namesIn(topic)) {
    const { aliases, kind, scope, isLive, isRedis, doc } = specOf(name);
    const names = [name, ...aliases].map((alias) => `\`${alias}\``).join(', ');
    const marks = [isLive ? 'live' : '', isRedis ? 'Redis' : ''].filter((mark) => mark !== '').join(', ');
    const shown = shownDefault(name);
    lines.push(
      `| ${names} | ${kind.description} | ${shown === '' ? '' : `\`${shown}\``} | ${scope} | ${marks} | ${doc} |`,
    );
  }
  return lines;
}

function factTable(): string[] {
  const lines = [
    'Kahuna rejects any other value of these settings, because ignoring it would silently break a deployment that relies on',
    'it. For the same reason, it rejects the directives `user`, `rename-command`, `loadmodule` and `sentinel` in a file,',
    "except for Redis 8's four bundled modules and an unchanged default user, which it ignores.",
    '',
    '| Setting | Value | Reason |',
    '|---|---|---|',
  ];
  for (const name of namesIn('fixed'))
    lines.push(`| \`${name}\` | \`"${shownDefault(name)}"\` | ${specOf(name).doc} |`);
  return lines;
}

/** One row per reason, because many settings share a few reasons. */
function inertTable(): string[] {
  const byReason = new Map<string, string[]>();
  for (const name of namesIn('inert')) {
    const { aliases, doc, instead } = specOf(name);
    const reason =
      instead === '' ? doc : `${doc} Changing the value logs a warning that says what Kahuna does instead.`;
    const names = [name, ...aliases].map((alias) => `\`${alias}\``);
    byReason.set(reason, [...(byReason.get(reason) ?? []), ...names]);
  }
  return [
    'These settings are validated, stored and returned as in Redis 7.2, so that configuration files and clients that set them',
    'keep working. None of them changes the behavior of the server.',
    '',
    '| Settings | Why they have no effect |',
    '|---|---|',
    ...[...byReason].map(([reason, names]) => `| ${names.join(', ')} | ${reason} |`),
  ];
}
