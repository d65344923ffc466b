/**
 * The renewal of a key that was set with KEEPALIVE. It is to a key what EXTEND is to a lock, and the revision of the
 * KAHUNA.SET is the token.
 *
 * Problem: only the revision shows that nobody else has written the key, since another write may store the same value.
 * But each renewal changes the revision, and a node does not learn the new one if the outcome is uncertain.
 *
 * Idea: a renewal also writes the token into a record (once/record.ts), which so gets the same revision as the key. The
 * lease lasts while the key has the revision of its KAHUNA.SET or of that record. So a renewal may be repeated or come
 * late, and no other command needs to know of leases. A key has at most one record, which expires after its lease.
 */
import { mustExist } from '../../base/assert.ts';
import type { Reply } from '../../resp/reply.ts';
import { ONCE_NAMESPACE } from '../../values/value.ts';
import { Args } from '../framework/args.ts';
import { mustHaveHeadroom } from '../framework/capacity.ts';
import { defineCommand } from '../framework/define.ts';
import { integer, key } from '../framework/grammar.ts';
import type { DataCommand } from '../framework/spec.ts';
import type { View } from '../framework/view.ts';
import { KEPT_KEYS_OWNER, recordKey } from '../once/record.ts';
import { expiryCommands } from './expiry.ts';

/** A waiting renewal stops the clock of the key (evaluate/leases/lease-clocks.ts), but not that of its record. */
const RECORD_MARGIN_MS = 60_000;

const pexpire = mustExist(
  expiryCommands.find(({ name }) => name === 'PEXPIRE'),
  'PEXPIRE is a command',
);

export const renewKeySpec: DataCommand = {
  ...defineCommand({
    name: '%RENEW',
    group: 'kahuna',
    since: '0.5.0',
    summary: 'Sets the time to live of a key and returns the token, or nil if the key was written since that revision.',
    complexity: 'O(1)',
    flags: ['write', 'fast'],
    args: [key(), integer('milliseconds'), integer('token')],
    lease: { verb: 'EXTEND', kind: 'key' },
    run: renew,
  }),
  origin: 'node for client',
};

function renew(view: View, args: Args): Reply {
  const { argv, database } = args;
  const name = args.key();
  const ttlMs = Number(args.integer());
  const token = Number(args.integer());
  const recordName = recordKey(KEPT_KEYS_OWNER, `${database} ${name}`, name);
  const record = view.find(ONCE_NAMESPACE, recordName);
  const expected = record?.value === String(token) ? record.version : token;
  if (view.peek(database, name)?.version !== expected) return null;
  mustHaveHeadroom(view, pexpire);
  view.run(pexpire, new Args().reset(argv.slice(0, -1), database));
  view.put(ONCE_NAMESPACE, recordName, String(token), view.nowMs + ttlMs + RECORD_MARGIN_MS);
  return token;
}
