/** The drawings in docs/images/ agree with their sources. `npm run figures` renews them. */
import assert from 'node:assert/strict';
import { readProjectFile } from '../tidy/tree.ts';
import { FIGURES } from './figures.ts';

describe('figures', () => {
  for (const [path, draw] of Object.entries(FIGURES)) {
    it(`${path} is current (npm run figures)`, () => {
      const drawn = draw(readProjectFile('docs/reference/benchmarks.md'));
      assert.doesNotMatch(drawn, /NaN|undefined/);
      assert.equal(readProjectFile(path), drawn);
    });
  }
});
