/**
 * Declares one mocha test for each scenario of a golden file, run on a MemoryView. GOLDEN=rewrite puts Kahuna's replies
 * into the scenarios marked !kahuna; the others are Redis's word (see compat/comparisons/oracle/golden.ts).
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { Client } from './client.ts';
import { type Target, linesOf, parseScenarios, preambleOf, replay } from './golden.ts';

export function goldenSuite(family: string): void {
  const path = new URL(`golden/${family}.txt`, import.meta.url);
  const text = readFileSync(path, 'latin1');
  const scenarios = parseScenarios(text);
  const rewritten: string[] = [];
  const rewrites = process.env['GOLDEN'] === 'rewrite';

  for (const scenario of scenarios) {
    it(`${family}: ${scenario.title}`, async () => {
      const lines = await replay(scenario, new ClientTarget());
      rewritten.push((scenario.isOwn ? lines : linesOf(scenario)).join('\n'));
      if (!rewrites || !scenario.isOwn) assert.equal(lines.join('\n'), linesOf(scenario).join('\n'));
    });
  }
  if (rewrites) after(() => writeFileSync(path, `${preambleOf(text)}${rewritten.join('\n').trimEnd()}\n`, 'latin1'));
}

export class ClientTarget implements Target {
  #client = new Client();
  readonly #onRun: Client['onRun'];

  constructor(onRun?: Client['onRun']) {
    this.#onRun = onRun;
  }

  reset(): void {
    this.#client = new Client();
    this.#client.onRun = this.#onRun;
  }

  select(database: number): void {
    this.#client.database = database;
  }

  putOther(key: string): void {
    this.#client.putOther(key);
  }

  wait(ms: number): void {
    this.#client.view.advance(ms);
  }

  run(words: readonly string[]): string {
    return this.#client.run(...words);
  }
}
