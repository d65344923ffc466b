/** Makes known which groups this node serves, so that the requests of all nodes go to it, or wait. */
import type { GroupId, NodeId, Term } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { Discovery } from '../api.ts';
import type { ClusterChanges } from '../changes/changes.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import type { Forwarder } from '../requests/forwarder.ts';
import type { Router } from '../requests/router.ts';
import type { LiveTopology } from '../topology.ts';
import type { Members } from './members.ts';

/** The sender leads a group and serves. */
const SERVING = defineMessage({
  name: 'serving',
  kind: 20,
  since: 3,
  schema: s.struct({ group: s.groupId, term: s.term }),
});

export interface ServingHost {
  readonly topology: LiveTopology;
  readonly members: Members;
  readonly messenger: Messenger;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly router: Router;
  readonly forwarder: Forwarder;
  readonly changes: ClusterChanges;
  readonly discovery: Pick<Discovery, 'onChange'>;
}

export class Serving {
  readonly #host: ServingHost;

  constructor(host: ServingHost) {
    this.#host = host;
    host.messenger.on(SERVING, (from, { group, term }) => this.#leaderServes(group, from, term));
    host.messenger.onLinkUp((node) => {
      for (const replica of host.replicas.values()) if (replica.isServing) this.#tell(node, replica);
    });
  }

  /** A replica here has begun to serve, or has stopped. */
  changed(replica: Replica, isServing: boolean): void {
    const { topology, router, forwarder, changes } = this.#host;
    const { group, node, term } = replica;
    forwarder.servingChanged(group);
    if (!isServing) {
      router.ceasedHere(group);
      changes.ceasedHere(group);
      this.#host.discovery.onChange();
      return;
    }
    for (const id of topology.others) this.#tell(id, replica);
    this.#leaderServes(group, node, term);
  }

  #tell(to: NodeId, replica: Replica): void {
    // A node must learn of a split before it learns of the new leader.
    this.#host.members.tell(to);
    // The replica may have lost its leadership in this tick, and the current term may be another leader's.
    if (replica.core.role === 'leader') this.#host.messenger.send(to, SERVING, replica);
  }

  #leaderServes(group: GroupId, leader: NodeId, term: Term): void {
    // First, because the server may want to delay the requests that the router repeats.
    this.#host.discovery.onChange();
    this.#host.router.leaderServes(group, leader, term);
    this.#host.changes.subscriptions.leaderServes(group);
  }
}
