/** The arguments of MIGRATE: host, port, key, database, timeout, and then options. */
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import { asBuffer } from '../../values/string.ts';
import { isKeyword, mustIntegerAt, textAt } from '../arguments.ts';
import { KEY_BESIDE_KEYS } from './errors.ts';

export interface MigrateRequest {
  readonly host: string;
  /** NaN if the argument is no number. */
  readonly port: number;
  readonly database: number;
  readonly timeoutMs: number;
  readonly keys: readonly Buffer[];
  readonly isCopy: boolean;
  readonly replaces: boolean;
  /** The arguments of AUTH at the target; empty if there is no login. */
  readonly credentials: readonly Buffer[];
}

interface Option {
  readonly name: (typeof OPTION_NAMES)[number] | null;
  /** The indices of its arguments are `from` to `to` - 1. `to` may lie beyond the request. */
  readonly from: number;
  readonly to: number;
}

export const KEY_AT = 3;
const OPTIONS_AT = 6;
const ARGUMENT_COUNTS = { COPY: 0, REPLACE: 0, AUTH: 1, AUTH2: 2 } as const;
const OPTION_NAMES = ['COPY', 'REPLACE', 'AUTH', 'AUTH2', 'KEYS'] as const;
const TIMEOUT_DEFAULT_MS = 1000;
/** The longest delay of a timer: 24 days. */
const TIMEOUT_MAX_MS = 2 ** 31 - 1;

/** Throws ReplyError. */
export function readMigrate(argv: readonly Buffer[]): MigrateRequest {
  const options = optionsOf(argv);
  for (const { name, to } of options) {
    if (name === null || to > argv.length) fail(SYNTAX_ERROR);
    if (name === 'KEYS' && argv[KEY_AT]?.length !== 0) fail(KEY_BESIDE_KEYS);
  }
  const timeoutMs = mustIntegerAt(argv, 5);
  const login = options.findLast(isLogin);
  return {
    host: textAt(argv, 1),
    port: Number.parseInt(textAt(argv, 2), 10),
    database: mustIntegerAt(argv, 4),
    timeoutMs: timeoutMs <= 0 ? TIMEOUT_DEFAULT_MS : Math.min(timeoutMs, TIMEOUT_MAX_MS),
    keys: keyIndicesOf(argv).flatMap((at) => argv[at] ?? []),
    isCopy: options.some(({ name }) => name === 'COPY'),
    replaces: options.some(({ name }) => name === 'REPLACE'),
    credentials: login === undefined ? [] : argv.slice(login.from, login.to),
  };
}

/** The rights of the user are checked for these, so they are also the only keys that the command uses. */
export function keyIndicesOf(argv: readonly Uint8Array[]): readonly number[] {
  const keys = optionsOf(argv).find(({ name }) => name === 'KEYS');
  if (keys === undefined) return [KEY_AT];
  return argv[KEY_AT]?.length === 0 ? indicesOf(keys) : [];
}

export function secretIndicesOf(argv: readonly Buffer[]): readonly number[] {
  return optionsOf(argv).filter(isLogin).flatMap(indicesOf);
}

/** It goes on after an unknown word, so that a password is hidden in a malformed request too. */
function optionsOf(argv: readonly Uint8Array[]): Option[] {
  const options: Option[] = [];
  for (let at = OPTIONS_AT; at < argv.length;) {
    const word = asBuffer(argv[at++] ?? Buffer.alloc(0));
    const name = OPTION_NAMES.find((each) => isKeyword(word, each)) ?? null;
    const to = name === 'KEYS' ? argv.length : at + (name === null ? 0 : ARGUMENT_COUNTS[name]);
    options.push({ name, from: at, to });
    at = to;
  }
  return options;
}

function isLogin({ name }: Option): boolean {
  return name === 'AUTH' || name === 'AUTH2';
}

function indicesOf({ from, to }: Option): number[] {
  return Array.from({ length: to - from }, (_, i) => from + i);
}
