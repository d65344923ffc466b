/** The libraries of the cluster at one node, over a shared text that the test changes as another node would. */
import assert from 'node:assert/strict';
import { ReplicatedFunctions } from '../../src/cluster/metadata/function-catalog.ts';
import { encodeSender } from '../../src/commands/scripts/sender.ts';
import { Libraries } from '../../src/commands/framework/libraries.ts';
import type { Job } from '../../src/partition/evaluate/job.ts';
import type { Library } from '../../src/scripting/library.ts';

const library = (name: string): Library => ({
  name,
  code: name,
  functions: [{ name: `f_${name}`, description: null, flags: [] }],
});

class Text {
  revision = 0;
  text = '';
  isCurrent = true;
  refreshes = 0;
  /** Run before the next changes: another node is faster. */
  readonly before: (() => void)[] = [];

  refresh(): Promise<void> {
    this.refreshes++;
    return Promise.resolve();
  }

  replace(revision: number, text: string): Promise<boolean> {
    this.before.shift()?.();
    if (revision !== this.revision) return Promise.resolve(false);
    this.become(text);
    return Promise.resolve(true);
  }

  become(text: string): void {
    this.revision++;
    this.text = text;
  }
}

describe('the catalogue of functions', () => {
  it('makes a change again on top of that of another node, and changes of its own clients in their order', async () => {
    const text = new Text();
    const functions = new ReplicatedFunctions(text);
    text.before.push(() => {
      text.become(Libraries.none.with([library('theirs')]).toText());
    });
    const seen: number[] = [];
    await Promise.all(
      ['a', 'b'].map((name) =>
        functions.change((present) => {
          seen.push(present.count);
          return present.with([library(name)]);
        }),
      ),
    );
    assert.deepEqual(seen, [0, 1, 2]);
    assert.deepEqual(
      functions.libraries.all().map(({ name }) => name),
      ['a', 'b', 'theirs'],
    );
    assert.equal(functions.find('F_A')?.library.name, 'a');
    assert.equal(functions.revision, 3);
  });

  it('goes on after a change that was refused', async () => {
    const functions = new ReplicatedFunctions(new Text());
    await assert.rejects(
      functions.change(() => {
        throw new Error('refused');
      }),
      /refused/,
    );
    await functions.change((present) => present.with([library('a')]));
    assert.equal(functions.libraries.count, 1);
  });

  it('asks for the libraries that a call was sent with, before the call is evaluated', () => {
    const text = new Text();
    text.revision = 2;
    const functions = new ReplicatedFunctions(text);
    const isFetched = (name: string, revision: number): boolean => {
      const sender = encodeSender(Buffer.from('FCALL'), { revision, rights: Buffer.alloc(0) });
      const command =
        name === 'GET' ? { script: null, origin: 'client' } : { script: 'function', origin: 'node for client' };
      const job = { call: { command, argv: [sender] }, transaction: null } as unknown as Job;
      return functions.mustFetch(job, () => undefined);
    };
    assert.deepEqual([isFetched('%FCALL', 2), isFetched('%FCALL', 3), isFetched('GET', 3)], [false, true, false]);
    assert.equal(text.refreshes, 1);
  });
});
