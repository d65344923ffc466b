/** Makes known which groups this node serves, so that the requests of all nodes go to it, or wait. */
import type { Replica } from '../../partition/replica/replica.ts';
import type { ClusterChanges } from '../changes/changes.ts';
import type { Forwarder } from '../requests/forwarder.ts';
import type { Router } from '../requests/router.ts';
import type { LiveTopology } from '../topology.ts';
import type { Members } from './members.ts';
import type { Peers } from './peers.ts';

export interface ServingListeners {
  readonly topology: LiveTopology;
  readonly members: Members;
  readonly peers: Peers;
  readonly router: Router;
  readonly forwarder: Forwarder;
  readonly changes: ClusterChanges;
}

/** A replica here has begun to serve, or has stopped. */
export function servingChanged(listeners: ServingListeners, replica: Replica, isServing: boolean): void {
  const { topology, members, peers, router, forwarder, changes } = listeners;
  const { group, node, term } = replica;
  forwarder.servingChanged(group);
  if (!isServing) {
    router.ceasedHere(group);
    changes.ceasedHere(group);
    return;
  }
  for (const id of topology.others) {
    // A node must learn of a split before it learns of the new leader.
    members.tell(id);
    peers.sendServing(id, replica);
  }
  peers.wake();
  router.leaderServes(group, node, term);
  changes.leaderServes(group);
}
