/** `npm run figures`: writes the drawings in docs/images/. */
import { writeFileSync } from 'node:fs';
import { readOptions } from '../../compat/harness/options.ts';
import { projectUrl, readProjectFile } from '../tidy/tree.ts';
import { FIGURES } from './figures.ts';

readOptions('npm run figures', {}, process.argv.slice(2));
for (const [path, draw] of Object.entries(FIGURES))
  writeFileSync(projectUrl(path), draw(readProjectFile('docs/reference/benchmarks.md')));
