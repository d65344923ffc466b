/** Reads the parts of Markdown files that the tests of the manual check: code blocks, links and anchors. */
import { readdirSync } from 'node:fs';
import { filesUnder, projectUrl, readProjectFile, type SourceFile } from '../tidy/tree.ts';

export interface CodeBlock {
  readonly language: string;
  /** Number of the line that opens the block. */
  readonly line: number;
  readonly lines: readonly string[];
  /** The nearest heading above the block. */
  readonly heading: string;
  /** From the `<!-- test: a; b -->` comments since the previous block. */
  readonly directives: readonly string[];
}

export interface ProseLine {
  readonly line: number;
  readonly text: string;
}

const HEADING = /^#{1,6} +(.*)$/;

/** The README and all pages under docs/. */
export function manualPages(): SourceFile[] {
  return [{ path: 'README.md', text: readProjectFile('README.md') }, ...filesUnder('docs', ['.md'])];
}

export function allMarkdownFiles(): SourceFile[] {
  const atTop = readdirSync(projectUrl('.')).filter((name) => name.endsWith('.md'));
  return [
    ...atTop.map((path) => ({ path, text: readProjectFile(path) })),
    ...['compat', 'deploy', 'docs', 'src', 'test'].flatMap((folder) => filesUnder(folder, ['.md'])),
  ];
}

/** Separates the fenced code blocks of a page from all its other lines. */
export function parseMarkdown(text: string): { blocks: CodeBlock[]; prose: ProseLine[] } {
  const blocks: CodeBlock[] = [];
  const prose: ProseLine[] = [];
  const directives: string[] = [];
  let heading = '';
  let open: { readonly indent: number; readonly fence: string; readonly lines: string[] } | null = null;
  for (const [i, line] of text.split('\n').entries()) {
    const fence = /^( *)(`{3,})([^`]*)$/.exec(line);
    if (open !== null) {
      if (line.trim() === open.fence) open = null;
      else open.lines.push(line.slice(open.indent));
    } else if (fence === null) {
      prose.push({ line: i + 1, text: line });
      heading = HEADING.exec(line)?.[1] ?? heading;
      directives.push(...(/^ *<!-- test: (.*?) *-->$/.exec(line)?.[1].split(/; */) ?? []));
    } else {
      open = { indent: fence[1].length, fence: fence[2], lines: [] };
      blocks.push({ language: fence[3], line: i + 1, lines: open.lines, heading, directives: directives.splice(0) });
    }
  }
  return { blocks, prose };
}

/** The targets of links and images, in Markdown or HTML. */
export function linksIn(text: string): ProseLine[] {
  return parseMarkdown(text).prose.flatMap(({ line, text: prose }) =>
    [
      ...prose.replace(/`[^`]*`/g, '').matchAll(/\]\(([^)\s]+)[^)]*\)|\b(?:href|src)="([^"]+)"|^\[[^^\]]+\]: +(\S+)/g),
    ].map((match) => ({ line, text: match[1] ?? match[2] ?? match[3] })),
  );
}

/** The anchors that GitHub gives to the headings of a page, and those of its HTML elements. */
export function anchorsIn(text: string): Set<string> {
  const anchors = new Set<string>();
  for (const { text: line } of parseMarkdown(text).prose) {
    for (const [, name] of line.matchAll(/<\w+ (?:id|name)="([^"]+)"/g)) anchors.add(name);
    const heading = HEADING.exec(line)?.[1];
    if (heading === undefined) continue;
    const slug = heading
      .replace(/\]\([^)]*\)/g, '')
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-');
    let anchor = slug;
    for (let repeats = 1; anchors.has(anchor); repeats++) anchor = `${slug}-${repeats}`;
    anchors.add(anchor);
  }
  return anchors;
}
