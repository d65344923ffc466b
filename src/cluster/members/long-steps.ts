/**
 * Keeps a very large request from causing an election.
 *
 * Problem. Some work on such a request cannot pause, and blocks the entry node, the leader or the followers. A fixed
 * limit on sizes would either refuse what a fast machine can serve, or cause elections on a slow one.
 *
 * Idea. The node that gets the request warns all nodes first. They are *patient* for a while: they tolerate a silence
 * of three election timeouts instead of one (RaftCore.tick). So a request has to be refused only if it is expected to
 * block a node for two, after which every follower would otherwise have campaigned.
 *
 * Patience only delays elections, so no safety rule depends on it. A leader whose link closes is replaced as usual.
 */
import * as s from '../../base/schema.ts';
import { longestStepMs } from '../../commands/framework/request-size.ts';
import type { CommandSpec } from '../../commands/framework/spec.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import { ErrorReply } from '../../resp/reply.ts';
import type { LongSteps } from '../api.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import type { LiveTopology } from '../topology.ts';

const REQUEST_TOO_LARGE = new ErrorReply("ERR request too large (a name is too long for 'election-timeout')");

/** For how long the receiver should be patient, in ms. */
const LONG_STEPS = defineMessage({ name: 'longSteps', kind: 150, since: 'advisory', schema: s.u16 });

/** The expected length of a step, in election timeouts, from which the nodes are warned, and above which it is refused. */
const WARNED_TIMEOUTS = 1 / 8;
export const REFUSED_TIMEOUTS = 2;
/** Time to forward, evaluate, replicate and apply the largest request. */
export const PATIENCE_MS = 30_000;

interface LongStepsHost {
  readonly messenger: Messenger;
  readonly engine: Pick<Engine, 'bePatient'>;
  readonly topology: Pick<LiveTopology, 'others'>;
  readonly electionTimeoutMs: number;
}

export class LongStepWarnings implements LongSteps {
  readonly #host: LongStepsHost;

  constructor(host: LongStepsHost) {
    this.#host = host;
    host.messenger.on(LONG_STEPS, (_, forMs) => host.engine.bePatient(forMs));
  }

  announce(spec: CommandSpec, argv: readonly Uint8Array[]): ErrorReply | null {
    const { topology, electionTimeoutMs } = this.#host;
    if (topology.others.length === 0) return null;
    const { leastMs, mostMs } = longestStepMs(spec, argv);
    if (leastMs > REFUSED_TIMEOUTS * electionTimeoutMs) return REQUEST_TOO_LARGE;
    this.expect(mostMs);
    return null;
  }

  expect(stepMs: number): void {
    const { messenger, engine, electionTimeoutMs } = this.#host;
    if (stepMs < WARNED_TIMEOUTS * electionTimeoutMs) return;
    engine.bePatient(PATIENCE_MS);
    // The first long step may come before the end of this tick.
    messenger.sendAtOnce(() => {
      for (const node of messenger.connected) messenger.send(node, LONG_STEPS, PATIENCE_MS);
    });
  }
}
