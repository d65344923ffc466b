/** The programs of the manual that use the package, as sources of TypeScript for both module systems. */
import assert from 'node:assert/strict';
import { type CodeBlock, manualPages, parseMarkdown } from '../../../test/docs/markdown.ts';

const EMBEDDING_GUIDE = 'docs/guides/embedding.md';
const FIRST_EXAMPLE_LINES_MAX = 10;

export interface Recipe {
  /** Usable as the name of a file. */
  readonly name: string;
  readonly lines: readonly string[];
  /** What it must print. */
  readonly output: string | RegExp;
  readonly startsCluster: boolean;
}

export function readRecipes(): Recipe[] {
  const pages = manualPages().map(({ path, text }) => ({
    path,
    blocks: parseMarkdown(text).blocks.filter(({ directives }) => !directives.some((text) => /^skip\b/.test(text))),
  }));
  const embedding = pages.find(({ path }) => path === EMBEDDING_GUIDE).blocks.filter(isIn('ts'));
  assert.ok(
    embedding[0].lines.length <= FIRST_EXAMPLE_LINES_MAX,
    `the first example of ${EMBEDDING_GUIDE} is too long`,
  );
  const withPrelude = pages.flatMap(({ path, blocks }) => {
    const [prelude, ...examples] = blocks.filter(isIn('js'));
    return prelude?.directives.includes('prelude') ? [joined(path, prelude, examples)] : [];
  });
  assert.ok(withPrelude.length > 0, 'no page has a prelude');
  return [...embedding.map(({ heading, lines }) => recipeOf(heading, lines)), ...withPrelude];
}

const isIn = (language: string) => (block: CodeBlock) => block.language === language;

/** The examples of a page with a prelude (test/docs/examples.test.ts), one after the other on a server of their own. */
function joined(path: string, prelude: CodeBlock, examples: readonly CodeBlock[]): Recipe {
  return recipeOf(path.replace(/^docs\/|\.md$/g, '').replaceAll('/', '-'), [
    "import { startServer } from 'kahuna';",
    'const server = await startServer();',
    ...prelude.lines.map(withPortOfServer),
    ...examples.flatMap(({ lines }) => ['{', ...lines.map(withPortOfServer), '}']),
    'await redis.quit();',
    'await server.close();',
  ]);
}

/** Replaces port 6379, and the following ones that stand for other nodes, in strings and as numbers. */
function withPortOfServer(line: string): string {
  return line.replace(/:63(?:79|8\d)'/g, ":' + server.port").replace(/\b63(?:79|8\d)\b/g, 'server.port');
}

function recipeOf(title: string, lines: readonly string[]): Recipe {
  const printed = lines.flatMap((line) => /console\.log.*; \/\/ (.*\n)/.exec(`${line}\n`)?.[1] ?? []).join('');
  return {
    name: title.toLowerCase().replaceAll(' ', '-'),
    lines,
    output: lines.some((line) => line.includes("'node:test'")) ? /\bpass 1\n. fail 0\n/ : printed,
    startsCluster: lines.some((line) => line.includes('startCluster(')),
  };
}

/** CommonJS has no `await` at the top level. A test needs none, and stays as it is printed. */
export function sourceOf({ lines, output }: Recipe, extension: 'mts' | 'cts'): string {
  if (extension === 'mts' || output instanceof RegExp) return lines.join('\n');
  const isImport = (line: string): boolean => line.startsWith('import ');
  const body = lines.filter((line) => !isImport(line));
  return [...lines.filter(isImport), 'void (async () => {', ...body, '})();'].join('\n');
}
