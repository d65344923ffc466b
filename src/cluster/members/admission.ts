/** Decides about a node that asks to become a member (joining.ts). */
import { ReplyError } from '../../resp/reply.ts';
import type { Messenger } from '../messenger.ts';
import { encodeMembers, NODES_MAX, withNode, withReplacement } from '../metadata/member-list.ts';
import type { SharedText } from '../metadata/shared-text.ts';
import type { LiveTopology, Member, MemberList } from '../topology.ts';
import type { ClusterVersion } from './versions/cluster-version.ts';
import type { JoinAnswer, JoinRequest } from './joining.ts';

/** Attempts to change the list while other nodes change it, too. */
export const ATTEMPTS_MAX = 20;
const NAME_BYTES_MAX = 256;

export interface AdmissionHost {
  readonly topology: LiveTopology;
  readonly text: Pick<SharedText, 'revision' | 'refresh' | 'replace'>;
  readonly messenger: Messenger;
  readonly version: Pick<ClusterVersion, 'current'>;
}

/** Adds a node to the list, unless it is there already. `newestVersion` is the newest one that its build knows. */
export async function admit(host: AdmissionHost, request: JoinRequest, newestVersion: number): Promise<JoinAnswer> {
  const { text, topology, messenger, version } = host;
  try {
    await text.refresh();
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const { list } = topology;
      const needed = Math.max(version.current, list.version ?? 0);
      if (newestVersion < needed)
        return refused(`it runs an earlier build, which does not know version ${needed} of the cluster`);
      const lost = list.nodes.find(({ name, state }) => name === request.name && state === 'replacing');
      const others = list.nodes.filter((node) => node !== lost);
      if (others.some((node) => isSame(node, request))) return admitted(list);
      const objection = objectionTo(others, request);
      if (objection !== null) return refused(objection);
      if (lost !== undefined && (lost.id === topology.self.id || messenger.isUp(lost.id)))
        return later(`the member ${lost.name} is still connected`);
      const next = lost === undefined ? withNode(list, request) : withReplacement(list, lost.id, request);
      await text.replace(text.revision, encodeMembers(next));
    }
    return later('the members change too often');
  } catch (error) {
    if (error instanceof ReplyError) return later(error.reply.text);
    throw error;
  }
}

function admitted(list: MemberList): JoinAnswer {
  return { outcome: 'admitted', text: encodeMembers(list) };
}

function refused(text: string): JoinAnswer {
  return { outcome: 'refused', text };
}

function later(text: string): JoinAnswer {
  return { outcome: 'later', text };
}

/** A node that asks again, or has lost its disk. */
function isSame(node: Member, { name, host, port }: Member): boolean {
  return node.name === name && node.host === host && node.port === port;
}

function objectionTo(nodes: readonly Member[], { name, host, port }: JoinRequest): string | null {
  if (name === '' || host === '' || port < 1 || port > 65_535) return 'it gives no name or address';
  if (Buffer.byteLength(name) > NAME_BYTES_MAX || Buffer.byteLength(host) > NAME_BYTES_MAX)
    return 'its name is too long';
  const namesake = nodes.find((node) => node.name === name);
  if (namesake !== undefined)
    return `the member ${name} has another address, ${namesake.host}:${namesake.port}; see KAHUNA.CLUSTER REPLACE`;
  const neighbour = nodes.find((node) => node.host === host && node.port === port);
  if (neighbour !== undefined)
    return `${neighbour.name} has the address ${host}:${port}; set cluster-host and cluster-port`;
  return nodes.length >= NODES_MAX ? `a cluster has at most ${NODES_MAX} members` : null;
}
