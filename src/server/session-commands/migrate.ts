/** MIGRATE. ../transfer/ does the work. */
import { after, block, integer, key, many, oneOf, optional, text, token } from '../../commands/framework/grammar.ts';
import { TAKES } from '../../commands/framework/key-uses.ts';
import { fail } from '../../resp/errors.ts';
import { sessionCommand } from '../session/session-command.ts';
import { MIGRATE_IN_TRANSACTION } from '../transfer/errors.ts';
import { KEY_AT, keyIndicesOf, readMigrate, secretIndicesOf } from '../transfer/request.ts';
import { Transfer } from '../transfer/transfer.ts';

const migrate = sessionCommand({
  name: 'MIGRATE',
  group: 'generic',
  since: '2.6.0',
  summary: 'Moves or copies keys to a Redis or to another Kahuna.',
  complexity: 'O(N) where N is the number of bytes of the values.',
  flags: ['write'],
  categories: ['dangerous'],
  args: [
    text('host'),
    integer('port'),
    oneOf('key-selector', key(), token('""', 'empty-string')),
    integer('destination-db'),
    integer('timeout'),
    optional(token('COPY')),
    optional(token('REPLACE')),
    optional(
      oneOf(
        'authentication',
        after('AUTH', text('auth')),
        after('AUTH2', block('auth2', text('username'), text('password'))),
      ),
    ),
    optional(after('KEYS', many(key('keys')))),
  ],
  keys: { first: KEY_AT, last: KEY_AT, step: 1 },
  keysOf: keyIndicesOf,
  keyWords: { words: ['KEYS'], from: -2, takesRest: true },
  keyUses: [TAKES],
  secretsOf: secretIndicesOf,
  isAudited: true,
  // A transaction may be evaluated more than once, and could not take back what it has sent.
  isRefusedInMulti: true,
  isAfterEarlier: true,
  takesLong: 'waiting',
  run: (session, argv) => {
    if (session.openTransaction !== null || session.unbegun !== null) fail(MIGRATE_IN_TRANSACTION);
    return new Transfer(session, readMigrate(argv)).run();
  },
});

export const migrateCommands = [migrate] as const;
