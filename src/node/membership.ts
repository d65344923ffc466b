/**
 * Finds out which members the cluster of this node has, before anything else is opened: those that it knew last, those
 * of the cluster that it joins now, or those in its settings.
 */
import { isDeepStrictEqual } from 'node:util';
import { KahunaError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import type { Platform } from '../base/platform.ts';
import { join } from '../cluster/members/joining.ts';
import { loadMembers, storeMembers } from '../cluster/members/members.ts';
import { discardReplicas, mustRejoin } from '../cluster/members/rejoining.ts';
import { firstMembers, LiveTopology, type Member, type MemberList } from '../cluster/topology.ts';
import type { KnownVersions } from '../cluster/versions.ts';
import type { SettingValues } from '../config/settings.ts';
import { isLogFile } from '../storage/log/damage.ts';

/** This node as its settings describe it. */
function selfOf(values: SettingValues): Member {
  const name = values['node-id'];
  const listed = values['initial-cluster'].find((member) => member.name === name);
  const clientPort = values.port || values['tls-port'];
  const port = values['cluster-port'] || listed?.port || (clientPort === 0 ? 0 : clientPort + 10_000);
  return { name, host: listed?.host ?? (values['cluster-host'] || '127.0.0.1'), port };
}

/**
 * The members at the first start; without a list of them, the node is a cluster by itself. Throws KahunaError
 * 'TOPOLOGY' if the node is not listed.
 */
function topologyOfSettings(values: SettingValues): LiveTopology {
  const listed: readonly Member[] = values['initial-cluster'];
  const self = selfOf(values);
  const members = listed.length === 0 ? [self] : listed.map((member) => (member.name === self.name ? self : member));
  const { partitions, 'replication-factor': replicationFactor } = values;
  return new LiveTopology(firstMembers({ members, partitions, replicationFactor }), self.name, true, listed);
}

/** True if the node joins when it has no data. A node that `initial-cluster` names is a founder instead. */
function isJoiner(values: SettingValues): boolean {
  return values.join.length > 0 && !values['initial-cluster'].some(({ name }) => name === values['node-id']);
}

/** Throws KahunaError for settings with which the node cannot be a member of any cluster. */
export function checkMembership(values: SettingValues): void {
  if (!isJoiner(values)) topologyOfSettings(values);
  else if (selfOf(values).port === 0)
    throw new KahunaError('JOIN', 'join: set cluster-port, where the others reach this node');
}

/** True if the list differs from the first one only in what the cluster adds to it by itself. */
function hasFirstTopology(list: MemberList): boolean {
  const { nodes: members, replicas, replicationFactor } = list;
  const first = firstMembers({ members, partitions: replicas.length, replicationFactor });
  const added = { epoch: 0, version: 0, splitsByDefault: true };
  return isDeepStrictEqual({ ...list, ...added }, { ...first, ...added });
}

interface Components {
  readonly platform: Platform;
  readonly log: Logger;
  readonly versions: KnownVersions;
}

/** The data directory must be locked. */
export async function presentTopology(values: SettingValues, components: Components): Promise<LiveTopology> {
  const { platform, log, versions } = components;
  const { dir, 'rejoin-token': token, 'cluster-secret': secret } = values;
  const topology = await knownTopology(values, platform);
  if (topology !== null) {
    const check = { platform, log, topology, secret, known: versions };
    if (token === '' || !(await mustRejoin(check, dir, token))) return topology;
    log.warn('this node was removed from the cluster; it deletes its old replicas, and joins again', { dir });
    await discardReplicas(platform.disk, dir);
  }
  const member = selfOf(values);
  const contacts = values.join;
  log.info('joining a cluster', { by: contacts.map(({ host, port }) => `${host}:${port}`) });
  const list = await join({ platform, log, secret, contacts, member, known: versions });
  await storeMembers(platform.disk, dir, list);
  return new LiveTopology(list, member.name, false, values['initial-cluster']);
}

/** The addresses in the settings of a node that has a list of members. */
function givenAddresses(values: SettingValues, { nodes, founderCount, nextId }: MemberList): readonly Member[] {
  const self = selfOf(values);
  const joined = nodes.find(({ id, name }) => name === self.name && id > founderCount);
  // A single node may be given its peer address only now.
  if (joined === undefined) return nodes.length === 1 ? [self] : values['initial-cluster'];
  // Once a member has left, the entry under this name may be that of a predecessor. Other settings must confirm it.
  const isTrusted = ({ host, port }: Member): boolean =>
    nodes.length === nextId - 1 ||
    (host === (values['cluster-host'] || joined.host) && port === (values['cluster-port'] || joined.port));
  return values['initial-cluster'].filter((entry) => entry.name !== self.name || isTrusted(entry));
}

/** Null if the node has to join first. */
async function knownTopology(values: SettingValues, { disk }: Platform): Promise<LiveTopology | null> {
  const known = await loadMembers(disk, values.dir);
  if (known !== null && known.nodes.length > 1 && hasFirstTopology(known) && !isJoiner(values)) {
    // Settings that describe another cluster are a mistake, for which the log refuses the node.
    const described = topologyOfSettings(values);
    if (described.clusterId !== known.clusterId) return described;
  }
  if (known !== null) return new LiveTopology(known, values['node-id'], false, givenAddresses(values, known));
  // A node with a log, but without a list, is one of the first members, and the list has never changed.
  const hasLog = (await disk.list(`${values.dir}/log`)).some(isLogFile);
  return hasLog || !isJoiner(values) ? topologyOfSettings(values) : null;
}
