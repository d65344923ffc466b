/** The setting `lock-keys`: glob patterns that say which keys are the locks of libraries. */
import { compileGlob } from '../../resp/glob.ts';

export type LockKeys = (key: string) => boolean;

let compiled: { readonly text: string; readonly matches: LockKeys } = { text: '', matches: () => false };

/** Null if the setting is empty. Hot path: it is asked for each command, and compiles only after a change. */
export function lockKeysOf(settings: { readonly 'lock-keys': string }): LockKeys | null {
  const text = settings['lock-keys'];
  if (text === '') return null;
  if (text !== compiled.text) {
    // Keys have one character per byte.
    const patterns = Buffer.from(text, 'utf8').toString('latin1').split(' ');
    const globs = patterns.map((pattern) => compileGlob(pattern));
    compiled = { text, matches: (key) => globs.some((matches) => matches(key)) };
  }
  return compiled.matches;
}
