/** The users of the cluster at one node, with a metadata group whose answers the test chooses. */
import { strict as assert } from 'node:assert';
import { SharedText, type TextGroup, userSpecs } from '../../src/cluster/metadata/shared-text.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import type { RecordReader } from '../../src/partition/records/record-reader.ts';
import { ErrorReply, type Reply, ReplyError } from '../../src/resp/reply.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

class Group implements TextGroup {
  readonly timers = new VirtualTime();
  readonly asked: (readonly [command: DataCommand, ...args: string[]])[] = [];
  readonly replies: Reply[] = [];
  barriers = 0;

  call(command: DataCommand, args: readonly Buffer[]): Promise<{ readonly reply: Reply; readonly index: number }> {
    this.asked.push([command, ...args.map((arg) => arg.toString('latin1'))]);
    return Promise.resolve({ reply: this.replies.shift() ?? null, index: 7 });
  }

  appliedEverywhere(): Promise<void> {
    this.barriers++;
    return Promise.resolve();
  }
}

function create(stored: Readonly<Record<string, string>> = {}): {
  readonly group: Group;
  readonly users: SharedText;
  readonly stored: Record<string, string>;
} {
  const group = new Group();
  const records = { ...stored };
  const readKey = (_namespace: number, key: string): unknown =>
    records[key] === undefined ? undefined : { timestamp: 1, expiresAtMs: 0, value: records[key] };
  return { group, users: new SharedText(userSpecs, { readKey } as unknown as RecordReader, group), stored: records };
}

describe('the catalogue of users', () => {
  it('takes a change that is based on the last one, and is answered when all connected nodes have it', async () => {
    const { group, users } = create();
    let changes = 0;
    users.onChange = () => changes++;
    group.replies.push(1);
    assert.equal(await users.replace(0, `${'a'.repeat(65_536)}b\xff`), true);
    assert.deepEqual(group.asked, [[userSpecs.replace, '0', 'a'.repeat(65_536), 'b\xff']]);
    assert.deepEqual([users.revision, users.text.length, changes, group.barriers], [1, 65_538, 1, 1]);
  });

  it('refuses a change based on an earlier one, and then knows the last', async () => {
    const { group, users } = create();
    group.replies.push(0, [1, 'from\xff', Buffer.from(' another', 'latin1')]);
    assert.equal(await users.replace(0, 'mine'), false);
    assert.deepEqual([users.revision, users.text, group.barriers], [1, 'from\xff another', 0]);
  });

  it('follows what is applied here, and never goes back', () => {
    const { users, stored } = create({ users: '3 2', 'users/0': 'a', 'users/1': 'b' });
    users.applied();
    assert.deepEqual([users.revision, users.text], [3, 'ab']);
    Object.assign(stored, { users: '2 1', 'users/0': 'c' });
    users.applied();
    assert.deepEqual([users.revision, users.text], [3, 'ab']);
  });

  it('is current when the leader has answered for the first time, and asks until then', async () => {
    const { group, users } = create();
    group.replies.push(new ErrorReply('CLUSTERDOWN no leader'), [4, 'a']);
    users.start();
    await group.timers.settle();
    assert.equal(users.isCurrent, false);
    await group.timers.pass(100);
    assert.deepEqual([users.isCurrent, users.text], [true, 'a']);
    users.close();
  });

  it('does not ask again if it is closed before the answer', async () => {
    const { group, users } = create();
    group.replies.push(new ErrorReply('CLUSTERDOWN no leader'));
    users.start();
    users.close();
    await group.timers.pass(1_000);
    assert.equal(group.asked.length, 1);
  });

  it('passes on the error that the group answers', async () => {
    const { group, users } = create();
    group.replies.push(new ErrorReply('CLUSTERDOWN no leader'));
    await assert.rejects(users.replace(0, 'a'), ReplyError);
  });
});
