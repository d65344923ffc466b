/** Every relative link in a Markdown file, and every page that the product names, leads to a file and an anchor. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { posix } from 'node:path';
import { filesUnder, projectUrl, readProjectFile } from '../tidy/tree.ts';
import { allMarkdownFiles, anchorsIn, linksIn } from './markdown.ts';

const anchorsByPage = new Map<string, ReadonlySet<string>>();

/** `path` is relative to the project's root. Only the anchors of Markdown files are checked. */
function exists(path: string, anchor: string | undefined): boolean {
  if (!existsSync(projectUrl(path))) return false;
  if (anchor === undefined || !path.endsWith('.md')) return true;
  const anchors = anchorsByPage.get(path) ?? anchorsIn(readProjectFile(path));
  anchorsByPage.set(path, anchors);
  return anchors.has(anchor);
}

describe('links', () => {
  for (const { path, text } of allMarkdownFiles()) {
    it(`of ${path} lead to files and anchors that exist`, () => {
      const broken = linksIn(text).filter(({ text: link }) => {
        if (/^[a-z]+:/.test(link)) return false;
        const [file, anchor] = link.split('#');
        return !exists(file === '' ? path : posix.join(posix.dirname(path), file), anchor);
      });
      assert.deepEqual(
        broken.map(({ line, text: link }) => `${path}:${line} ${link}`),
        [],
      );
    });
  }

  it('from src/ and deploy/ into docs/ lead to pages and anchors that exist', () => {
    const broken = [...filesUnder('src', ['']), ...filesUnder('deploy', [''])].flatMap(({ path, text }) =>
      [...text.matchAll(/\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)]
        .filter(([, page, anchor]) => !exists(page, anchor))
        .map(([link]) => `${path} ${link}`),
    );
    assert.deepEqual(broken, []);
  });

  it('are found in text but not in code, and headings get the anchors of GitHub', () => {
    const page = '# `KAHUNA.TX`: a [b](c.md)\n`[no](d.md)` ![e](f.svg)\n```sh\n# [no](g.md)\n```\n## Limits\n## Limits';
    assert.deepEqual(
      linksIn(page).map(({ text }) => text),
      ['c.md', 'f.svg'],
    );
    assert.deepEqual([...anchorsIn(page)], ['kahunatx-a-b', 'limits', 'limits-1']);
  });
});
