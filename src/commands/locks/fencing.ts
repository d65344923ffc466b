/** The commands with which a holder proves that it still has its lock: KAHUNA.FENCE and the subcommand TOKEN. */
import { BAD_TOKEN, FENCED, NOT_HOLDER, fail } from '../../resp/errors.ts';
import { OK, type Reply } from '../../resp/reply.ts';
import { parseInt64 } from '../../values/integer.ts';
import { defineCommand } from '../framework/define.ts';
import { integer, key } from '../framework/grammar.ts';
import type { DataCommand } from '../framework/spec.ts';
import { EPHEMERAL, mayEndInEphemeral, readResource } from './arguments.ts';
import { findLock } from './lock-tokens.ts';
import { BY_HOLDERS, type Family, headingOf, NEVER_LONG } from './subcommands.ts';

export function defineToken(family: Family, summary: string): DataCommand {
  return defineCommand({
    ...headingOf(family, 'TOKEN', summary),
    complexity: 'O(1)',
    flags: ['readonly', 'fast'],
    args: [key('resource'), EPHEMERAL],
    ...mayEndInEphemeral(3),
    run: (view, args): Reply => findLock(view, readResource(args))?.highestToken ?? 0,
  });
}

export const fence = defineCommand({
  name: 'KAHUNA.FENCE',
  group: 'kahuna',
  since: '0.1.0',
  summary:
    'Aborts the enclosing transaction if a newer fencing token has been granted for the resource, unless this one still shares it.',
  complexity: BY_HOLDERS,
  ...NEVER_LONG,
  flags: ['readonly', 'fast'],
  args: [key('resource'), integer('token'), EPHEMERAL],
  ...mayEndInEphemeral(3),
  run: (view, args): Reply => {
    const resource = readResource(args);
    const token = parseInt64(args.bytes()) ?? fail(BAD_TOKEN);
    if (token < 1) fail(BAD_TOKEN);
    const lock = findLock(view, resource);
    // A new grant removes the lapsed ones. So no grant in the record has a successor, whatever the time is.
    if (lock?.grants.some((held) => held.token === token && !held.isOutdated) === true) return OK;
    // The record of a free ephemeral lock is gone, and with it the knowledge of later tokens.
    if (view.ephemeral !== undefined) return view.abort(NOT_HOLDER);
    return (lock?.highestToken ?? 0) > token ? view.abort(FENCED) : OK;
  },
});
