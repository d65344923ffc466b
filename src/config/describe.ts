/** The text of `kahuna-server --help`. The reference page of the settings is generated from the same parts. */
import { showDuration, showMemory } from './kinds.ts';
import { specOf, SETTING_NAMES, textOf, defaultValues } from './live.ts';
import type { SettingTopic } from './specs.ts';
import type { SettingName } from './settings.ts';

export const TOPICS: readonly (readonly [topic: SettingTopic, title: string])[] = [
  ['network', 'Network and clients'],
  ['tls', 'TLS'],
  ['memory', 'Memory'],
  ['values', 'Encodings and streams'],
  ['cluster', 'Cluster'],
  ['storage', 'Storage'],
  ['scripts', 'Scripts'],
  ['monitoring', 'Monitoring'],
  ['fixed', 'Redis settings with a fixed value'],
  ['inert', 'Redis settings without effect'],
];

export const namesIn = (topic: SettingTopic): SettingName[] =>
  SETTING_NAMES.filter((name) => specOf(name).topic === topic);

/** The default in its usual notation. */
export function shownDefault(name: SettingName): string {
  const value = specOf(name).default;
  const { description } = specOf(name).kind;
  if (typeof value === 'number' && value > 0) {
    if (description.startsWith('size')) return showMemory(value);
    if (description.startsWith('duration')) return showDuration(value);
  }
  return textOf(defaultValues(), name);
}

const HELP_COLUMNS = 100;
const HELP_INDENT = '      ';

/** Breaks `text` between words into lines of at most `columns` characters. */
function wrap(text: string, columns: number): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    if (line !== '' && line.length + 1 + word.length > columns) {
      lines.push(line);
      line = word;
    } else {
      line = line === '' ? word : `${line} ${word}`;
    }
  }
  return [...lines, line];
}

/** A description for the terminal: a link becomes the path of its page, and code loses its backticks. */
function withoutMarkdown(text: string): string {
  return text.replace(/\[[^\]]*\]\(\.\.\/([^)]*)\)/g, 'docs/$1').replaceAll('`', '');
}

export function helpText(): string {
  const lines = [
    'Usage: kahuna-server [file] [--name value]…',
    '',
    'Runs one Kahuna node. Settings come from a file in the format of redis.conf, then from environment',
    'variables (KAHUNA_NODE_ID=n1), then from flags (--node-id n1). A later source overrides an earlier',
    'one. docs/reference/settings.md also lists the Redis settings that are accepted without effect.',
    '',
    '  -h, --help   Print this text.',
    '  --version    Print the version.',
  ];
  for (const [topic, title] of TOPICS) {
    if (topic === 'fixed' || topic === 'inert') continue;
    lines.push('', `${title}:`);
    for (const name of namesIn(topic)) {
      const { doc, kind } = specOf(name);
      const shown = shownDefault(name);
      const text = `${withoutMarkdown(doc)}${shown === '' ? '' : ` Default: ${shown}`}`;
      lines.push(`  --${name} <${kind.description}>`);
      lines.push(...wrap(text, HELP_COLUMNS - HELP_INDENT.length).map((line) => HELP_INDENT + line));
    }
  }
  lines.push('');
  return lines.join('\n');
}
