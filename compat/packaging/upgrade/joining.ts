/** New nodes of one build join a cluster of the other. */
import assert from 'node:assert/strict';
import { FATAL_EXIT_CODES } from '../../../src/base/platform.ts';
import { PATIENT_SETTINGS } from '../../harness/kahuna.ts';
import { within } from '../../harness/wait.ts';
import { createNodes, TIMEOUT_MS } from './nodes.ts';
import { type Builds, knowsNewestVersion, type Release } from './releases.ts';

export async function joinAcrossBuilds(release: Release, { released, current }: Builds): Promise<void> {
  await expectJoin(released, current);
  await (knowsNewestVersion(release) ? expectJoin(current, released) : expectRefusal(current, released));
}

async function expectJoin(founder: string, joiner: string): Promise<void> {
  const nodes = await createNodes(2, PATIENT_SETTINGS, 'join');
  for (const [i, node] of nodes.entries()) {
    node.startWith(i === 0 ? founder : joiner);
    await node.untilVoting();
    assert.equal(await node.withClient((client) => client.incr('members')), i + 1);
  }
  await Promise.all(nodes.map((node) => node.kill()));
}

async function expectRefusal(founder: string, joiner: string): Promise<void> {
  const [member = assert.fail(), outdated = assert.fail()] = await createNodes(2, PATIENT_SETTINGS, 'join');
  member.startWith(founder);
  await member.untilVoting();
  outdated.startWith(joiner);
  const { code } = await within('the refusal', TIMEOUT_MS, outdated.process.ended);
  assert.equal(code, FATAL_EXIT_CODES.configuration);
  assert.match(outdated.process.logTail(), /it runs an earlier build/);
  assert.equal(await member.withClient((client) => client.incr('members')), 1);
  await member.kill();
}
