/**
 * Completion for shells. Their scripts only pass the typed line to kahuna-cli, so they never get out of date. The line
 * goes through standard input, because it may hold a password. No server is asked.
 */
import { text } from 'node:stream/consumers';
import { Argument, type Command } from 'commander';
import { rethrowIfBug } from '../../base/assert.ts';
import { splitQuotedWords } from '../../base/quoted-words.ts';
import { OPTIONS_HELP, readCliOptions } from '../cli-options.ts';
import { completeWords } from './command-tree.ts';
import type { ToolContext } from './context.ts';

const SCRIPTS = {
  bash: `_kahuna_cli() {
  COMPREPLY=($(printf %s "\${COMP_LINE:0:COMP_POINT}" | kahuna-cli completion bash --words 2>/dev/null))
}
complete -o default -F _kahuna_cli kahuna-cli
`,
  zsh: `_kahuna_cli() {
  local -a found
  found=($(printf %s "\${words[1,CURRENT-1]} $PREFIX" | kahuna-cli completion zsh --words 2>/dev/null))
  compadd -a found || _files
}
compdef _kahuna_cli kahuna-cli
`,
  fish: `function __kahuna_cli
  printf %s (commandline -cp) | kahuna-cli completion fish --words 2>/dev/null | string match -e ''
  or __fish_complete_path (commandline -ct)
end
complete -c kahuna-cli -f -a '(__kahuna_cli)'
`,
} as const;

export function addCompletionCommand(program: Command, context: ToolContext): void {
  program
    .command('completion')
    .description('print the script with which a shell completes kahuna-cli')
    .addArgument(new Argument('<shell>', 'the shell').choices(Object.keys(SCRIPTS)))
    .option('--words', 'for that script: complete the line on standard input')
    .action(async (shell: keyof typeof SCRIPTS, { words }: { words?: true }) => {
      if (!words) context.print(SCRIPTS[shell]);
      else for (const word of completeLine(program, await text(process.stdin))) context.print(`${word}\n`);
    });
}

/** `line` reaches from the program's name to the cursor. */
export function completeLine(program: Command, line: string): string[] {
  const words = splitQuotedWords(line)?.slice(1);
  if (words === undefined) return [];
  const last = line.endsWith(' ') ? '' : (words.pop() ?? '');
  const command = commandOf(words);
  if (last.startsWith('-') && (command === null || command.length === 0)) {
    return (OPTIONS_HELP.match(/(?<= )--?[a-z23][a-z-]*/g) ?? []).filter((flag) => flag.startsWith(last));
  }
  return command === null ? [] : completeWords(program, [...command, last]);
}

/** The words after the program's own options; null while those are incomplete. */
function commandOf(words: readonly string[]): readonly string[] | null {
  try {
    // The shell has not expanded its variables yet; any value can stand in for them.
    const request = readCliOptions(
      words.map((word, i) => (words[i - 1] === '-u' ? 'rediss://' : word.replace(/^\$.*/, '0'))),
      {},
    );
    return request.kind === 'run' ? request.options.command : null;
  } catch (error) {
    rethrowIfBug(error);
    return null;
  }
}
