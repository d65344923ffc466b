/** The drawings in docs/images/ agree with their sources. `npm run figures` renews them. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { projectUrl, readProjectFile } from '../tidy/tree.ts';
import { fencedWriteTimeline, latencyChart, throughputChart } from './figures.ts';

const FIGURES = { latency: latencyChart, throughput: throughputChart, 'fenced-write': fencedWriteTimeline };

describe('figures', () => {
  for (const [name, draw] of Object.entries(FIGURES)) {
    const path = `docs/images/${name}.svg`;
    it(`${path} is current (npm run figures)`, () => {
      const drawn = draw(readProjectFile('docs/reference/benchmarks.md'));
      assert.doesNotMatch(drawn, /NaN|undefined/);
      if (process.env['REWRITE'] === '1') writeFileSync(projectUrl(path), drawn);
      assert.equal(readProjectFile(path), drawn);
    });
  }
});
