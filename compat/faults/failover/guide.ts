/** Reads the configurations that the guide shows. A comment above a block names it: `<!-- test: failover NAME -->`. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

import { type CodeBlock, parseMarkdown } from '../../../test/docs/markdown.ts';
import { PROJECT_FOLDER } from '../../harness/kahuna.ts';

const PAGES = ['docs/operations/high-availability.md', 'docs/reference/client-configurations.md'];
const DIRECTIVE = 'failover ';

const blocks = PAGES.flatMap((page) =>
  parseMarkdown(readFileSync(join(PROJECT_FOLDER, page), 'utf8')).blocks.map((block) => ({ ...block, page })),
);

function nameOf({ directives }: CodeBlock): string | undefined {
  return directives.find((directive) => directive.startsWith(DIRECTIVE))?.slice(DIRECTIVE.length);
}

export function guideBlock(name: string): { readonly language: string; readonly text: string } {
  const block = blocks.find((candidate) => nameOf(candidate) === name);
  if (block === undefined)
    throw new Error(`${PAGES.join(' and ')} have no block with the directive '${DIRECTIVE}${name}'`);
  return { language: block.language, text: `${block.lines.join('\n')}\n` };
}

/** The places of the configurations that are not among `used`. Transcripts are left to the tests of the manual. */
export function untestedBlocks(used: readonly string[]): readonly string[] {
  return blocks
    .filter((block) => !['sh', 'text'].includes(block.language) && !used.includes(nameOf(block) ?? ''))
    .map(({ page, line }) => `${page}:${line}`);
}
