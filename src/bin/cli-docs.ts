/** Uses COMMAND DOCS for help and completion: usage and summary of a command, and the words for TAB. */
import { fieldsOf, itemsOf, type Reply } from '../resp/reply.ts';
import { formatRaw } from './cli-format.ts';

type Fields = ReadonlyMap<string, Reply>;

export class CommandDocs {
  /** Each command and subcommand by its name as users type it, in capitals: `KAHUNA.TX BEGIN`. */
  readonly #commands = new Map<string, Fields>();

  /** `reply` is the reply to COMMAND DOCS. */
  constructor(reply: Reply) {
    this.#add(reply);
  }

  #add(reply: Reply): void {
    for (const [name, docs] of fieldsOf(reply)) {
      const fields = fieldsOf(docs);
      this.#commands.set(name.toUpperCase().replace('|', ' '), fields);
      this.#add(fields.get('subcommands') ?? null);
    }
  }

  /** The names that have this many words: 1 for commands, 2 for their subcommands. */
  names(wordCount: number): string[] {
    return [...this.#commands.keys()].filter((name) => name.split(' ').length === wordCount);
  }

  /** Usage and summary of a command, of all its subcommands, or of a @group; null if none has this name. */
  help(words: readonly string[]): string | null {
    const name = words.join(' ').replaceAll('|', ' ').toUpperCase();
    if (name.startsWith('@')) return this.#helpOfCommandGroup(name.slice(1).toLowerCase());
    const fields = this.#commands.get(name);
    if (fields === undefined) return null;
    const inner = [...this.#commands].filter(([other]) => other.startsWith(`${name} `));
    if (inner.length > 0) return `\n  ${name}: ${textOf(fields, 'summary')}\n\n${list(inner)}\n`;
    const facts = ['summary', 'since', 'group', 'complexity'].filter((fact) => textOf(fields, fact) !== '');
    return `\n  ${usage(name, fields)}\n${facts.map((fact) => `  ${fact}: ${textOf(fields, fact)}\n`).join('')}\n`;
  }

  #helpOfCommandGroup(group: string): string | null {
    const members = [...this.#commands].filter(
      ([, docs]) => textOf(docs, 'group') === group && !docs.has('subcommands'),
    );
    return members.length === 0 ? null : `\n${list(members)}\n`;
  }

  /** The arguments that may follow `words`; empty if that is not known. */
  hint(words: readonly string[]): string {
    const nameOf = (count: number): string => words.slice(0, count).join(' ').toUpperCase();
    const nameCount = words.length > 1 && this.#commands.has(nameOf(2)) ? 2 : 1;
    const all = itemsOf(this.#commands.get(nameOf(nameCount))?.get('arguments')).map(usageOfArgument);
    // Only the words before the first choice or repetition have fixed positions.
    const text = all.join(' ');
    const fixed = /^[^[<]*/.exec(text)?.[0] ?? '';
    const missing = fixed
      .split(' ')
      .filter(Boolean)
      .slice(words.length - nameCount);
    return [...missing, text.slice(fixed.length)].join(' ').trim();
  }

  /** For readline: words that can replace the last one of `line`, in the same letter case, and that word itself. */
  complete(line: string, own: readonly string[]): [string[], string] {
    const [, help = '', typed = ''] = /^\s*(help\s+)?(.*)$/is.exec(line) ?? [];
    const wanted = typed.toUpperCase().replace(/\s+/g, ' ');
    const names = [...this.#commands.keys(), ...(help === '' ? own : [])];
    const depth = wanted.split(' ').length;
    const found = names.filter((name) => name.startsWith(wanted) && name.split(' ').length === depth);
    const last = typed.split(/\s+/).at(-1) ?? '';
    const isLower = typed !== '' && typed === typed.toLowerCase();
    const words = found.map((name) => `${name.split(' ').at(-1) ?? ''} `).sort();
    return [words.map((word) => (isLower ? word.toLowerCase() : word)), last];
  }
}

function list(commands: readonly (readonly [name: string, docs: Fields])[]): string {
  return commands.map(([name, docs]) => `  ${usage(name, docs)}\n      ${textOf(docs, 'summary')}\n`).join('');
}

function usage(name: string, fields: Fields): string {
  return [name, ...itemsOf(fields.get('arguments')).map(usageOfArgument)].join(' ');
}

/** In the notation of Redis's manual: `[NX | XX]`, `[EX seconds]`, `key [key ...]`. */
function usageOfArgument(argument: Reply): string {
  const fields = fieldsOf(argument);
  const flags = itemsOf(fields.get('flags')).map(rawText);
  const type = textOf(fields, 'type');
  const token = textOf(fields, 'token');
  const inner = itemsOf(fields.get('arguments')).map(usageOfArgument);
  const isOptional = flags.includes('optional');
  let content = textOf(fields, 'display_text') || textOf(fields, 'name');
  if (type === 'pure-token') content = '';
  if (type === 'block') content = inner.join(' ');
  if (type === 'oneof') {
    const choice = inner.join(' | ');
    content = isOptional && token === '' && !flags.includes('multiple') ? choice : `<${choice}>`;
  }
  const one = [token, content].filter(Boolean).join(' ');
  const all = flags.includes('multiple') ? `${one} [${one} ...]` : one;
  return isOptional ? `[${all}]` : all;
}

/** The text in one line. */
export function rawText(reply: Reply): string {
  return formatRaw(reply).trimEnd().replaceAll('\n', ' ');
}

const textOf = (fields: Fields, name: string): string => rawText(fields.get(name) ?? null);
