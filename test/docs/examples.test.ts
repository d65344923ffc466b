/**
 * Runs the examples of the README and of all pages under docs/. For one page: `npx mocha test/docs -g guides/locks`.
 *
 * Transcripts. A fenced block with the prompt `127.0.0.1:6379> ` is a transcript. The transcripts of a page run in
 * order, on one connection to a fresh node with default settings, in virtual time. Each reply must be what the page
 * shows, in the format of redis-cli.
 *
 * - Timestamps (16 digits), transaction ids and generated stream ids stand for the values of the run: the first reply
 *   that shows one defines it, and later commands and replies use it.
 * - A line with only `...` stands for any number of lines.
 * - A command that is shown without a reply must block.
 *
 * A comment above a block, which readers do not see, holds directives: `<!-- test: connection worker; varies 998 -->`.
 *
 *   varies VALUE...   These values of the block may differ in the run.
 *   connection NAME   The block uses another connection, which stays open for later blocks with that name.
 *   continued [PORT]  The block has no prompt. It shows what has arrived on its connection since the last command:
 *                     messages, or the reply to a command that blocked.
 *   wait MS           This much time passes before the block.
 *   start [FLAG...]   This block and the following ones use a fresh node with these settings (`--partitions 4`).
 *                     `--nodes 3` starts a cluster, whose prompts are `127.0.0.1:7001> ` to `127.0.0.1:7003> `.
 *   stop PORT         That node of the cluster is stopped before the block.
 *   skip REASON       The block is not run.
 *
 * Programs. If the first `js` block of a page has the directive `prelude`, each later one is appended to it and run as
 * a program, against the built server and `kahuna/client`. It must print what its trailing comments say
 * (`console.log(1 + 1); // 2`), and end by itself once the prelude's connection `redis` is closed. With
 * `prelude of PATH`, the first block is a program too, and the prelude is that of the other page.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { PROJECT_FOLDER } from '../../compat/harness/kahuna.ts';
import { useServers } from '../client/servers.ts';
import { manualPages, parseMarkdown } from './markdown.ts';
import { PROMPT, replay, transcriptsIn } from './transcript.ts';

const pages = manualPages();

describe('the transcripts', () => {
  for (const { path, text } of pages) {
    const blocks = transcriptsIn(text);
    if (blocks.length > 0) it(`of ${path} show what the server answers`, () => replay(path, blocks));
  }

  it('are all in fenced blocks, where this test finds them', () => {
    const outside = pages.flatMap(({ path, text }) =>
      parseMarkdown(text).prose.flatMap(({ line, text: prose }) =>
        PROMPT.test(prose.trim()) ? `${path}:${line}` : [],
      ),
    );
    assert.deepEqual(outside, []);
    assert.ok(pages.flatMap(({ text }) => transcriptsIn(text)).length >= 20);
  });

  it('fail if a reply differs, is left out, or contradicts an earlier timestamp', async () => {
    const run = (...lines: string[]) =>
      replay('page', transcriptsIn(['```text', ...lines, '```'].join('\n').replaceAll('> ', '127.0.0.1:6379> ')));
    const set = ['> KAHUNA.SET a 1', '(integer) 7354264587165696'];
    await run(...set, '> KAHUNA.SET a 2 IFREV 7354264587165696', '(integer) 7354264587165697', '> INFO', '...');
    await assert.rejects(run('> INCR a', '(integer) 2'), /page:2 .*The server answers:\n\(integer\) 1/s);
    await assert.rejects(run('> INCR a'), /The server answers/);
    await assert.rejects(run(...set, ...set), /page:4 /);
  });
});

describe('the programs', () => {
  const blocksOf = (page: string) =>
    parseMarkdown(pages.find(({ path }) => path === page).text).blocks.filter(
      ({ language, directives }) => language === 'js' && !directives.some((directive) => /^skip\b/.test(directive)),
    );
  const programs = pages.flatMap(({ path }) => {
    const blocks = blocksOf(path);
    const lender = /^prelude of (.*)/.exec(blocks[0]?.directives[0] ?? '')?.[1];
    const [prelude, ...examples] = lender === undefined ? blocks : [blocksOf(lender)[0], ...blocks];
    return prelude?.directives.includes('prelude') ? [{ path, prelude, examples }] : [];
  });

  it('are found', () => assert.ok(programs.flatMap(({ examples }) => examples).length >= 6));

  for (const { path, prelude, examples } of programs) {
    describe(`of ${path}`, () => {
      const { cluster } = useServers({ nodes: 1 });
      for (const { heading, lines } of examples) {
        it(`print what they say: ${heading}`, async () => {
          const connecting = prelude.lines.join('\n');
          assert.match(connecting, /6379/);
          const program = [connecting, ...lines, 'await redis.quit();']
            .join('\n')
            .replaceAll('6379', String(cluster().endpoints[0].port));
          const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], {
            cwd: PROJECT_FOLDER,
            env: { ...process.env, FORCE_COLOR: '0' },
            timeout: 60_000,
          });
          assert.equal(
            stdout,
            lines.flatMap((line) => /console\.log.*; \/\/ (.*\n)/.exec(`${line}\n`)?.[1] ?? []).join(''),
          );
        });
      }
    });
  }
});
