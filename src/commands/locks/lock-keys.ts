/** The setting `lock-keys`: glob patterns that say which keys are the locks of libraries. */
import { compileGlob } from '../../resp/glob.ts';
import { hasTokens, type LockMark, type MarkedKey } from '../../values/lock-marks.ts';
import { isThrottleState } from '../throttle/throttle.ts';

type Settings = { readonly 'lock-keys': string };
export type LockKeys = (key: string) => boolean;

let compiled: { readonly text: string; readonly matches: LockKeys } = { text: '', matches: () => false };

/** Null if the setting is empty. Hot path: it is asked for each command, and compiles only after a change. */
export function lockKeysOf(settings: Settings): LockKeys | null {
  const text = settings['lock-keys'];
  if (text === '') return null;
  // Keys have one character per byte.
  if (text !== compiled.text) compiled = { text, matches: anyOfPatterns(Buffer.from(text, 'utf8').toString('latin1')) };
  return compiled.matches;
}

/** The glob patterns are separated by spaces. */
export function anyOfPatterns(patterns: string): LockKeys {
  const globs = patterns.split(' ').map((pattern) => compileGlob(pattern));
  return (key) => globs.some((matches) => matches(key));
}

type KeyState = Omit<MarkedKey, 'value'> & { readonly value: unknown };

/** A rate limit has the lock hint only so that it is not evicted. */
export function isRateLimit(value: unknown, mark: LockMark | undefined): boolean {
  return mark?.hasHint === true && !hasTokens(mark) && isThrottleState(value);
}

/** True if a key in this state is listed as a lock: by the setting, or else by its lock hint and its TTL. */
export function isListedKey(lockKeys: LockKeys | null, key: string, state: KeyState): boolean {
  const { value, lockMark, expiresAtMs } = state;
  return (lockKeys?.(key) ?? (lockMark?.hasHint === true && expiresAtMs !== 0)) && !isRateLimit(value, lockMark);
}

/** True if it is listed as a lock, or if one of its owners has a token. */
export function isLockKey(lockKeys: LockKeys | null, key: string, state: KeyState): boolean {
  return hasTokens(state.lockMark) || isListedKey(lockKeys, key, state);
}

/** True for a lock or a rate limit. Eviction spares it, except where `mayEvict` lets a lock hint lapse. */
export function isProtected(lockKeys: LockKeys | null, key: string, state: KeyState): boolean {
  const { value, lockMark } = state;
  return lockKeys === null ? lockMark?.hasHint === true : lockKeys(key) || isRateLimit(value, lockMark);
}
