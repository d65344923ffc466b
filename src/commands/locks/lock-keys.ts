/** The setting `lock-keys`: glob patterns that say which keys are the locks of libraries. */
import { compileGlob } from '../../resp/glob.ts';

type Settings = { readonly 'lock-keys': string };
export type LockKeys = (key: string) => boolean;

let compiled: { readonly text: string; readonly matches: LockKeys } = { text: '', matches: () => false };

/** Null if the setting is empty. Hot path: it is asked for each command, and compiles only after a change. */
export function lockKeysOf(settings: Settings): LockKeys | null {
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

/** True if a key in this state is a lock: by the setting, or else by its lock hint and its TTL. */
export function isLockKey(
  lockKeys: LockKeys | null,
  key: string,
  { hasLockHint, expiresAtMs }: { readonly hasLockHint?: boolean; readonly expiresAtMs: number },
): boolean {
  return lockKeys?.(key) ?? (hasLockHint === true && expiresAtMs !== 0);
}
