/** The ways in which a change of the topology is refused. Both throw ReplyError. */
import { fail, genericError, tryAgain } from '../../resp/errors.ts';

export function refuse(reason: string): never {
  return fail(genericError(reason));
}

/** The same request may succeed later. */
export function postpone(reason: string): never {
  return fail(tryAgain(reason));
}
