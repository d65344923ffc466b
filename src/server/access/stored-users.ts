/**
 * Users as text: for the cluster's catalogue (users.ts), and with a script that another node runs (script-callers.ts).
 *
 *   a line for each user    name, space, JSON array without line breaks
 *   the array               on, nopass, sanitize-payload (1 or 0 each), digests of passwords or null, selectors
 *   a selector              all keys, [pattern, uses][], all channels, patterns, all commands, commands
 *
 * Null instead of the digests: the password is that of the setting `requirepass`. Names of users have no spaces.
 */
import type { Selector, UserRules } from './rules.ts';

export interface StoredUser {
  readonly name: string;
  readonly rules: UserRules;
  /** The password is that of the setting: `rules` has none. */
  readonly isFromSetting: boolean;
}

type Bit = 0 | 1;
type StoredSelector = readonly [
  Bit,
  readonly (readonly [glob: string, uses: number])[],
  Bit,
  readonly string[],
  Bit,
  readonly string[],
];
type StoredRules = readonly [Bit, Bit, Bit, readonly string[] | null, readonly [StoredSelector, ...StoredSelector[]]];

const bit = (isSet: boolean): Bit => (isSet ? 1 : 0);

export function encodeUser({ name, rules, isFromSetting }: StoredUser): string {
  const [own, ...others] = rules.selectors;
  const stored: StoredRules = [
    bit(rules.isOn),
    bit(rules.isOpen && !isFromSetting),
    bit(rules.isSanitized),
    isFromSetting ? null : rules.passwords,
    [encodeSelector(own), ...others.map(encodeSelector)],
  ];
  return `${name} ${JSON.stringify(stored)}`;
}

function encodeSelector(selector: Selector): StoredSelector {
  return [
    bit(selector.isAllKeys),
    selector.keys.map(({ glob, uses }) => [glob, uses]),
    bit(selector.isAllChannels),
    selector.channels,
    bit(selector.isAllCommands),
    selector.commands,
  ];
}

export function decodeUser(line: string): StoredUser {
  const space = line.indexOf(' ');
  const [isOn, isOpen, isSanitized, passwords, [own, ...others]] = JSON.parse(line.slice(space + 1)) as StoredRules;
  const rules: UserRules = {
    isOn: isOn === 1,
    isOpen: isOpen === 1,
    isSanitized: isSanitized === 1,
    passwords: passwords ?? [],
    selectors: [decodeSelector(own), ...others.map(decodeSelector)],
  };
  return { name: line.slice(0, space), rules, isFromSetting: passwords === null };
}

function decodeSelector([allKeys, keys, allChannels, channels, allCommands, commands]: StoredSelector): Selector {
  return {
    isAllKeys: allKeys === 1,
    keys: keys.map(([glob, uses]) => ({ glob, uses })),
    isAllChannels: allChannels === 1,
    channels,
    isAllCommands: allCommands === 1,
    commands,
  };
}
