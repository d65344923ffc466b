/**
 * The documentation page agrees with the specs: it is rendered anew and compared. test/docs/examples.test.ts runs its
 * examples.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import type { ArgSpec } from '../../src/commands/framework/spec.ts';
import { dataCommands } from '../../src/commands/index.ts';
import { createScriptCommands } from '../../src/commands/scripts/scripts.ts';
import type { ScriptHost } from '../../src/scripting/host.ts';
import { CommandTable } from '../../src/server/command-table.ts';
import { sessionCommands } from '../../src/server/session-commands/all.ts';
import { parseMarkdown } from '../docs/markdown.ts';
import { PROMPT, transcriptsIn } from '../docs/transcript.ts';
import { detailsIn, publicSpecs, renderCommandsPage, titleOf } from './docs-page.ts';
import { renderRedisTable } from './redis-table.ts';

const notHere = (): never => {
  throw new Error('the page runs no scripts');
};
const NO_HOST: ScriptHost = { run: notHere, setTimeLimit: notHere, compile: notHere, loadLibrary: notHere };
const PAGE = new URL('../../docs/reference/commands.md', import.meta.url);

function optionsOf(args: readonly ArgSpec[]): string[] {
  return args.flatMap((arg) => [...(arg.token === undefined ? [] : [arg.token]), ...optionsOf(arg.args ?? [])]);
}

describe('docs/reference/commands.md', () => {
  const own = sessionCommands.filter(({ group }) => group === 'kahuna' || group === 'sentinel');
  const specs = publicSpecs([...dataCommands, ...own]);

  it('is generated from the specs (REWRITE=1 writes it)', () => {
    // They are shown, not run.
    const scripts = createScriptCommands({ host: NO_HOST, bodyOf: () => undefined, commandOf: () => undefined });
    const table = new CommandTable([...dataCommands, ...scripts], sessionCommands);
    const page = renderCommandsPage(specs, renderRedisTable(table), readFileSync(PAGE, 'utf8'));
    if (process.env['REWRITE'] === '1') writeFileSync(PAGE, page);
    assert.equal(readFileSync(PAGE, 'utf8'), page);
  });

  it('has the options, the reply and a tested example of each KAHUNA command', () => {
    const page = readFileSync(PAGE, 'utf8');
    const explained = specs.filter(({ name }) => name.startsWith('KAHUNA.') && !name.endsWith('|HELP'));
    assert.ok(explained.length > 0);
    const gaps = explained.flatMap((spec) => {
      const details = detailsIn(page, spec);
      const prose = parseMarkdown(details).prose.map(({ text }) => text);
      const [options, reply] = prose.join('\n').split(/^\*\*Reply:\*\* \S/m);
      const calls = transcriptsIn(details).flatMap(({ lines }) =>
        lines.flatMap((line) => PROMPT.exec(line)?.[2] ?? []),
      );
      const missing = optionsOf(spec.args).filter((option) => !new RegExp(`\`${option}[ \`]`).test(options));
      if (reply === undefined) missing.push('its reply');
      if (!calls.some((call) => `${call} `.startsWith(`${titleOf(spec)} `))) missing.push('an example');
      return missing.map((what) => `${titleOf(spec)} lacks ${what}`);
    });
    assert.deepEqual(gaps, []);
  });
});
