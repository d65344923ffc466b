/**
 * The fuzzer itself: it finds bugs that are hidden behind conditions, reports every kind of broken rule, and shrinks
 * its inputs.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cpuTimeMs } from '../support/cpu-time.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { Coverage } from './coverage.ts';
import { fuzz, type FuzzReport } from './fuzzer.ts';
import { Mutator } from './mutator.ts';
import { productCodeIn } from './product-code.ts';
import type { FuzzTarget } from './target.ts';
import { FuzzThread } from './thread.ts';

/** Four nested conditions: they are found one by one if each step is kept, and hardly ever otherwise. */
function maze(input: Buffer): void {
  if (input.length < 8) return;
  if (input[1] !== 0x4b) return;
  if (input[3] !== 0x61) return;
  if (input[5] !== 0x68) return;
  if (input[7] === 0x75) throw new Error('the middle of the maze');
}

function target(run: (input: Buffer) => void | Promise<void>, limits: Partial<FuzzTarget> = {}): FuzzTarget {
  return { name: 'toy', about: '', seeds: () => [Buffer.alloc(8)], open: () => ({ run }), ...limits };
}

async function look(
  subject: FuzzTarget,
  options: { runs: number; isGuided: boolean; seed?: number },
): Promise<FuzzReport> {
  const coverage = options.isGuided ? new Coverage((url) => url.includes('/fuzzer.slow.test.')) : null;
  try {
    return await fuzz(subject, {
      random: new SeededRandom(options.seed ?? 5),
      corpus: [],
      coverage,
      batchCount: 400,
      isOver: (runs) => runs > options.runs,
    });
  } finally {
    coverage?.close();
  }
}

describe('the fuzzer', () => {
  let folder = '';
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'kahuna-fuzzer-'));
  });
  after(() => rmSync(folder, { recursive: true }));

  it('finds its way through conditions with the help of coverage, and not without it', async () => {
    const guided = await look(target(maze, { words: ['K', 'a', 'h', 'u'] }), { runs: 100_000, isGuided: true });
    assert.match(String(guided.failure?.error), /the middle of the maze/);
    const blind = await look(target(maze, { words: ['K', 'a', 'h', 'u'] }), { runs: 100_000, isGuided: false });
    assert.equal(blind.failure, null);
  });

  it('is guided only by the code of the product in a bundle', () => {
    const bundle =
      '// test/a.ts\nfirst();\n// src/b.ts\nsecond();\n// test/src/c.ts\nthird();\n// src/d.ts\nfourth();\n';
    const isProduct = productCodeIn(bundle);
    const names = ['first', 'second', 'third', 'fourth'].filter((name) => isProduct(bundle.indexOf(name)));
    assert.deepEqual(names, ['second', 'fourth']);
    assert.throws(() => productCodeIn('first();'), /names no file of src/);
  });

  it('shrinks an input to the part that breaks the rule', async () => {
    const { failure } = await look(
      target(
        (input) => {
          if (input.includes('!')) throw new Error('an exclamation mark');
        },
        { words: ['surely!', 'well'] },
      ),
      { runs: 10_000, isGuided: false },
    );
    assert.equal(Buffer.from(failure?.input ?? []).toString(), '!');
  });

  it('reports unhandled rejections, and inputs that take too long or too much memory', async () => {
    const kept: unknown[] = [];
    const cases: readonly (readonly [FuzzTarget, RegExp])[] = [
      [target(async () => void Promise.reject(new Error('lost'))), /was not handled/],
      [
        target(
          () => {
            const end = cpuTimeMs() + 20;
            while (cpuTimeMs() < end);
          },
          { msMax: 10 },
        ),
        /it took \d+ ms, at most 10 ms/,
      ],
      [target(() => void kept.push(Buffer.alloc(30_000_000)), { memoryBytesMax: 20_000_000 }), /bytes of memory/],
    ];
    for (const [subject, text] of cases) {
      const { failure } = await look({ ...subject, seeds: () => [Buffer.from('x')] }, { runs: 1, isGuided: false });
      assert.match(String(failure?.error), text);
    }
  });

  it('makes the same inputs from the same seed, none longer than allowed', () => {
    const make = (seed: number): string[] => {
      const mutator = new Mutator({ random: new SeededRandom(seed), words: [Buffer.from('word')], bytesMax: 20 });
      return Array.from({ length: 500 }, () =>
        mutator.mutate(Buffer.from('some input'), Buffer.from('other')).toString('hex'),
      );
    };
    assert.deepEqual(make(1), make(1));
    assert.notDeepEqual(make(1), make(2));
    assert.ok(make(1).every((hex) => hex.length <= 40));
    assert.ok(new Set(make(1)).size > 400);
  });

  it('tells the input that never ends, or takes its thread with it', async () => {
    const ends = [
      { end: 'for (;;);', stuckMs: 200, text: /did not end within/ },
      { end: 'process.exit(3);', stuckMs: 20_000, text: /ended with code 3/ },
      { end: "throw new Error('out of the blue');", stuckMs: 20_000, text: /died: [^]*out of the blue/ },
    ];
    for (const { end, stuckMs, text } of ends) {
      const program = join(folder, 'thread.cjs');
      const code = `
        const { shared } = require('node:worker_threads').workerData;
        new Uint8Array(shared, 8).set([1, 2, 3]);
        new Uint32Array(shared, 0, 2).set([7, 3]);
        ${end}`;
      writeFileSync(program, code);
      const order = { target: 'toy', seed: 1, limit: { ms: 0 }, keepsFound: false };
      const { runs, failure } = await new FuzzThread(program).run(order, stuckMs);
      assert.deepEqual([runs, [...(failure?.input ?? [])]], [7, [1, 2, 3]]);
      assert.match(String(failure?.stack), text);
    }
  });
});
