/**
 * The documentation page agrees with the specs: it is rendered anew and compared.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { dataCommands } from '../../src/commands/index.ts';
import { createScriptCommands } from '../../src/commands/scripts/scripts.ts';
import type { ScriptHost } from '../../src/scripting/host.ts';
import { CommandTable } from '../../src/server/command-table.ts';
import { sessionCommands } from '../../src/server/session-commands/all.ts';
import { renderCommandsPage } from './docs-page.ts';
import { renderRedisTable } from './redis-table.ts';

const notHere = (): never => {
  throw new Error('the page runs no scripts');
};
const NO_HOST: ScriptHost = { run: notHere, setTimeLimit: notHere, compile: notHere, loadLibrary: notHere };
const PAGE = new URL('../../docs/reference/commands.md', import.meta.url);

describe('docs/reference/commands.md', () => {
  it('is generated from the specs (REWRITE=1 writes it)', () => {
    const own = sessionCommands.filter(({ group }) => group === 'kahuna' || group === 'sentinel');
    // They are shown, not run.
    const scripts = createScriptCommands({ host: NO_HOST, bodyOf: () => undefined, commandOf: () => undefined });
    const table = new CommandTable([...dataCommands, ...scripts], sessionCommands);
    const page = renderCommandsPage([...dataCommands, ...own], renderRedisTable(table));
    if (process.env['REWRITE'] === '1') writeFileSync(PAGE, page);
    assert.equal(readFileSync(PAGE, 'utf8'), page);
  });
});
