/** docs/reference/cli.md names every subcommand of kahuna-cli, and each of their options. */
import assert from 'node:assert/strict';
import type { Command } from 'commander';
import { ToolContext } from '../../src/bin/tools/context.ts';
import { createProgram } from '../../src/bin/tools/program.ts';
import { readProjectFile } from '../tidy/tree.ts';

const unused = (): never => {
  throw new Error('the page runs no subcommand');
};

/** Options that only the completion scripts pass. */
const INTERNAL = ['--words'];

function namesIn(parent: Command, path: readonly string[]): string[] {
  return parent.commands.flatMap((command) => [
    [...path, command.name()].join(' '),
    ...command.options.flatMap(({ long }) => long ?? []),
    ...namesIn(command, [...path, command.name()]),
  ]);
}

describe('docs/reference/cli.md', () => {
  it('names every subcommand and option', () => {
    const page = readProjectFile('docs/reference/cli.md').replaceAll('[list]', 'list');
    const output = { print: unused, warn: unused };
    const program = createProgram(new ToolContext({ output, options: unused, signal: unused, connection: unused }));
    assert.deepEqual(
      namesIn(program, []).filter((name) => !page.includes(name) && !INTERNAL.includes(name)),
      [],
    );
  });
});
