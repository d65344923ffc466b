/**
 * The stored form of the cluster's settings, and the rules by which a node's own values change it.
 *
 * Problem. Each node has its own file, environment and flags. If the first node to store its values decided for all,
 * a low bound on one node would evict the data of the whole cluster.
 *
 * Idea. Each member first stores an offer, and keeps its own values, unless an earlier offer has a safer one. The
 * last offer combines them all, with `reconcile` of each setting's spec. From then on a node changes the cluster only by
 * what was edited since its previous start.
 */
import { CLUSTER_SETTING_NAMES, type Choice, type Choices, specOf } from '../../config/live.ts';
import type { SettingName } from '../../config/settings.ts';
import type { Section } from '../../config/settings-record.ts';

/** A node's own value of these could delete data that the cluster is about to keep. */
const EVICTION_SETTINGS: readonly SettingName[] = ['max-data-size', 'maxmemory-policy'];

export interface Offer {
  /** The node has run before, so its data may depend on the defaults of the settings that it does not name. */
  readonly hasData: boolean;
  readonly choices: Choices;
}

export interface SettingsState {
  /** A setting that is absent has its default. */
  readonly choices: Choices;
  /** By the number of the node. Null once all members have made their offers. */
  readonly offers: Readonly<Record<string, Offer>> | null;
  /** By the number of the node, the settings that it was given. Nodes of release 0.4.0 record none. */
  readonly given?: Readonly<Record<string, readonly string[]>>;
}

/** What an operator has done to a setting of one node between two starts. */
export type Edit =
  { readonly kind: 'set'; readonly choice: Choice } | { readonly kind: 'removed'; readonly text: string };

/** JSON, with one character per byte of its UTF-8. */
export function encodeState(state: SettingsState): string {
  return Buffer.from(JSON.stringify(state), 'utf8').toString('latin1');
}

/** The text is empty until a node has stored a state. */
export function decodeState(text: string): SettingsState {
  if (text === '') return { choices: {}, offers: {} };
  return JSON.parse(Buffer.from(text, 'latin1').toString('utf8')) as SettingsState;
}

export function editsBetween(recorded: Section, given: Choices): Map<SettingName, Edit> {
  const edits = new Map<SettingName, Edit>();
  for (const name of CLUSTER_SETTING_NAMES) {
    const [text, choice] = [recorded.get(name), given[name]];
    if (choice !== undefined && choice.text !== text) edits.set(name, { kind: 'set', choice });
    else if (choice === undefined && text !== undefined) edits.set(name, { kind: 'removed', text });
  }
  return edits;
}

/** Records which settings a node was given, and forgets the nodes that have left. */
export function withGiven(
  state: SettingsState,
  node: number,
  names: readonly string[],
  members: readonly number[],
): SettingsState {
  const { given = {} } = state;
  if (given[node]?.join() === names.join()) return state;
  const kept = Object.entries(given).filter(([id]) => members.includes(Number(id)));
  return { ...state, given: { ...Object.fromEntries(kept), [node]: names } };
}

/**
 * Removing a line restores the default only if the cluster's value came from such a line, and none of the `others` may
 * still have one. A line that one node has lost by mistake could otherwise delete history, or expose locks to eviction.
 */
export function withEdits(
  state: SettingsState,
  edits: ReadonlyMap<SettingName, Edit>,
  others: readonly number[],
): SettingsState {
  const { given = {} } = state;
  const choices = new Map(Object.entries(state.choices));
  for (const [name, edit] of edits) {
    const present = choices.get(name);
    // The offer of the node has the edited value.
    if (present === undefined && state.offers !== null) continue;
    if (edit.kind === 'set' && present?.text !== edit.choice.text) choices.set(name, edit.choice);
    if (edit.kind !== 'removed' || present?.text !== edit.text || present.source === 'command') continue;
    if (others.every((node) => given[node]?.includes(name) === false)) choices.delete(name);
  }
  return { ...state, choices: Object.fromEntries(choices) };
}

/** Adds the offer of a node, unless the time for offers is over. No offer replaces a value of CONFIG SET. */
export function withOffer(state: SettingsState, node: number, offer: Offer, members: readonly number[]): SettingsState {
  if (state.offers === null) return state;
  const offers: SettingsState['offers'] = { ...state.offers, [node]: offer };
  const made = members.flatMap((member) => offers[member] ?? []);
  if (made.length < members.length) return { ...state, offers };
  const choices = new Map(Object.entries(state.choices));
  for (const name of CLUSTER_SETTING_NAMES) {
    const choice = choices.get(name)?.source === 'command' ? undefined : combined(name, made);
    if (choice !== undefined) choices.set(name, choice);
  }
  return { ...state, choices: Object.fromEntries(choices), offers: null };
}

/** The values of a node while offers are missing: its own, unless the offers so far have a safer one. */
export function choicesMeanwhile(own: Choices, offers: readonly Offer[]): Choices {
  return Object.fromEntries(
    CLUSTER_SETTING_NAMES.flatMap((name) => {
      const choice = EVICTION_SETTINGS.includes(name) ? combined(name, offers) : own[name];
      return choice === undefined ? [] : [[name, choice]];
    }),
  );
}

/** Undefined if no offer names the setting, or if its default is the safe value. */
function combined(name: SettingName, offers: readonly Offer[]): Choice | undefined {
  const chosen = offers.flatMap(({ choices }) => choices[name] ?? []);
  const preferred = chosen.find(({ source }) => source === 'command') ?? chosen[0];
  const spec = specOf(name);
  if (preferred === undefined || spec.reconcile === undefined) return preferred;
  const values = chosen.map(({ text }) => spec.kind.read(text, spec.default));
  if (offers.some(({ hasData, choices }) => hasData && choices[name] === undefined)) values.push(spec.default);
  const text = spec.kind.write(values.reduce((a, b) => spec.reconcile?.(a, b)));
  const same = [preferred, ...chosen].find((choice) => choice.text === text);
  return same ?? (text === spec.kind.write(spec.default) ? undefined : { ...preferred, text });
}
