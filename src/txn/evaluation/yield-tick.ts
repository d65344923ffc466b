import type { Participants } from '../host.ts';

/** Resolves in a later tick of the event loop: long work of a transaction waits for it between two slices. */
export function yieldTick(participants: Pick<Participants, 'after'>): Promise<void> {
  return new Promise((resolve) => participants.after(0, resolve));
}
