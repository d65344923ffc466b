/** Bugs of the node that renews a lease for its client. */
import { renewKeySpec } from '../../../src/commands/keys/renewal.ts';
import { KeptLease } from '../../../src/server/session/kept-lease.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { getter, method } from './patch.ts';

const KEEPING = { workloads: ['keepAlive'], partitions: 1, clientCount: 4, drift: 0, wallOffsetMs: 0 } as const;

export const KEEPALIVE_BUGS: readonly PlantedBug[] = [
  {
    name: 'KEEPALIVE: a node that cannot renew a lease leaves the connection open',
    plant: () => getter(KeptLease.prototype, 'trustedUntil', () => () => ({ monotonicMs: Infinity, wallMs: Infinity })),
    options: aimed({
      ...KEEPING,
      faults: ['isolate'],
      faultGapMs: 2_000,
      faultTimeMs: 40_000,
      commandTimeoutMs: 500,
      isPinned: false,
      electionTimeoutMs: 200,
      heartbeatMs: 20,
    }),
    caughtBy: 'keepAlive',
  },
  {
    name: 'KEEPALIVE: a node renews a lease after its connection has closed',
    plant: () => method(KeptLease.prototype, 'leave', () => () => undefined),
    options: aimed({ ...KEEPING, faults: [] }),
    caughtBy: 'keepAlive',
  },
  {
    name: 'KEEPALIVE: a node renews a key that another client has written',
    plant: () =>
      method(renewKeySpec, 'run', (run) => (view, args) => {
        const [, key, , token] = args.argv.map(String);
        const revision = Buffer.from(String(view.version(args.database, key)));
        return run(view, args.reset(args.argv.with(3, revision), args.database)) && Number(token);
      }),
    options: aimed({ ...KEEPING, workloads: ['registration'], faults: [] }),
    caughtBy: 'registration',
  },
];
