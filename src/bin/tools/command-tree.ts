/** Finds what may follow a half-typed sub-command, for hints and completion. */
import type { Command } from 'commander';

export function childOf(command: Command, name: string): Command | undefined {
  return command.commands.find((child) => child.name() === name);
}

export function flagsOf(command: Command): string[] {
  return [...command.options.flatMap(({ long }) => long ?? []), '--help'];
}

/** The innermost command that the words name, and the words after its name. */
export function locate(command: Command, words: readonly string[]): { command: Command; rest: readonly string[] } {
  const child = childOf(command, words[0] ?? '');
  return child === undefined ? { command, rest: words } : locate(child, words.slice(1));
}

/** The words that can replace the last one, which may be empty. */
export function completeWords(program: Command, words: readonly string[]): string[] {
  const last = words.at(-1) ?? '';
  const { command, rest } = locate(program, words.slice(0, -1));
  if ((command === program && rest.length > 0) || takesValue(command, rest.at(-1))) return [];
  if (splitAtSeparator(command, rest) !== null) return [];
  const names = rest.length === 0 ? command.commands.map((child) => child.name()) : [];
  const choices = command.registeredArguments[rest.length]?.argChoices ?? [];
  return (last.startsWith('-') ? flagsOf(command) : [...names, ...choices]).filter((word) => word.startsWith(last));
}

/** The arguments and options that are not yet typed. */
export function hintFor(program: Command, words: readonly string[]): string {
  const { command, rest } = locate(program, words);
  if (command.commands.length > 0) return rest.length > 0 ? '' : command.commands.map((one) => one.name()).join(' | ');
  const typed = rest.filter((word, i) => !word.startsWith('--') && !takesValue(command, rest[i - 1]));
  const args = command.registeredArguments.slice(typed.length);
  const options = command.options.filter(({ long = '' }) => !rest.includes(long));
  return [
    ...args.map((arg) => (arg.required ? arg.name() : `[${arg.name()}]`)),
    ...options.filter(({ mandatory }) => mandatory).map(({ flags }) => flags),
    ...options.filter(({ mandatory }) => !mandatory).map(({ flags }) => `[${flags}]`),
  ].join(' ');
}

/** The number of arguments before `--`, and the words after it. Null if the command's words have no such separator. */
export function splitAtSeparator(
  command: Command,
  words: readonly string[],
): { readonly operandCount: number; readonly rest: readonly string[] } | null {
  let operandCount = 0;
  for (let i = 0; i < words.length; i++) {
    const word = words[i] ?? '';
    if (word === '--') return { operandCount, rest: words.slice(i + 1) };
    if (takesValue(command, word)) i++;
    else if (!word.startsWith('--')) operandCount++;
  }
  return null;
}

function takesValue(command: Command, word = ''): boolean {
  return command.options.some(({ long, required }) => required && long === word);
}
