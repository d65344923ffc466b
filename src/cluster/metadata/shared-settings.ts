/**
 * Keeps the cluster settings of this node equal to those in the metadata group. settings-state.ts has the rules.
 *
 * - A node starts with the values that it has recorded, plus its edits. It needs them before it opens its replicas,
 *   because `version-retention` decides which versions a replay of the log keeps. It deletes nothing for these values
 *   until it has asked the cluster.
 * - It records its given values only after the cluster has its edits, so a crash in between loses none.
 * - A node without a record, such as one that joins, changes nothing. The only member of a cluster is an exception: it
 *   is new or was restored, so it makes an offer.
 */
import type { Logger } from '../../base/log.ts';
import { sleep } from '../../base/pause.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import { CLUSTER_SETTING_NAMES, type Choice, type Choices, type Settings, textOf } from '../../config/live.ts';
import type { SettingName } from '../../config/settings.ts';
import type { Section, SettingsRecord } from '../../config/settings-record.ts';
import { fail, tryAgain } from '../../resp/errors.ts';
import type { ClusterSettings } from '../api.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';
import type { Topology } from '../topology.ts';
import {
  choicesMeanwhile,
  decodeState,
  type Edit,
  editsBetween,
  encodeState,
  type SettingsState,
  withEdits,
  withOffer,
  withGiven,
} from './settings-state.ts';
import { changeText, type SharedText } from './shared-text.ts';

/** Pause between two checks while CONFIG SET waits for the start of the node or of the cluster, in ms. */
const CHECK_MS = 10;
const NOT_CURRENT = tryAgain('this node does not know the settings of the cluster yet; nothing was changed');
const CONTENDED = tryAgain('other clients are changing settings; nothing was changed');

export interface SharedSettingsHost {
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  readonly log: Logger;
  readonly settings: Pick<Settings, 'values' | 'originOf' | 'adopt'>;
  readonly settingsRecord: SettingsRecord;
  readonly topology: Pick<Topology, 'self' | 'nodes'>;
  /** The directory had replicas at the start. */
  readonly hasData: boolean;
}

/**
 * The stages of a node's start, in their order. `current`: its values are at least as recent as its start. `stored`: the
 * cluster has its edits and its offer. `agreed`: all members have made their offers.
 */
const STAGES = ['starting', 'current', 'stored', 'agreed'] as const;
type Stage = (typeof STAGES)[number];

export class SharedSettings implements ClusterSettings {
  /** Resolves when `isCurrent` has become true. */
  readonly whenCurrent: Promise<void>;
  #becameCurrent = (): void => undefined;
  readonly #host: SharedSettingsHost;
  readonly #text: () => SharedText;
  /** The values of this node's file, environment and flags. */
  readonly #given: Choices;
  /** What the next start compares its given values with, once it is recorded. */
  #givenTexts: Section;
  /** Empty once the cluster has them. */
  readonly #edits: Map<SettingName, Edit>;
  #mustReopenOffers: boolean;
  #state: SettingsState;
  #revision: number;
  #stage: Stage = 'starting';
  readonly #storing = new SingleBackgroundTask();
  #isClosed = false;

  /** `text` exists only once the node's replicas can be built. */
  constructor(host: SharedSettingsHost, text: () => SharedText) {
    this.#host = host;
    this.#text = text;
    this.whenCurrent = new Promise((resolve) => {
      this.#becameCurrent = resolve;
    });
    const { settings, settingsRecord, topology } = host;
    const given = CLUSTER_SETTING_NAMES.flatMap((name) => {
      const source = settings.originOf(name)?.source;
      return source === undefined ? [] : [[name, this.#choice(textOf(settings.values, name), source)] as const];
    });
    this.#given = Object.fromEntries(given);
    this.#givenTexts = new Map(given.map(([name, { text }]) => [name, text]));
    const recorded = settingsRecord.get('given');
    this.#edits = recorded === undefined ? new Map<SettingName, Edit>() : editsBetween(recorded, this.#given);
    this.#mustReopenOffers = recorded === undefined && topology.nodes.length === 1;
    const known = settingsRecord.get('cluster');
    this.#state = decodeState(known?.get('state') ?? '');
    this.#revision = Number(known?.get('revision') ?? 0);
    this.#adopt();
  }

  /** False until the values are at least as recent as the start of this node. Nothing may be evicted before. */
  get isCurrent(): boolean {
    return this.#stage !== 'starting';
  }

  /** True once all members have the same values. Before that, those of a node that is down may differ for good. */
  get areAgreed(): boolean {
    return this.#state.offers === null;
  }

  /** True if the values of this node take the offer of that one into account. */
  hasOfferOf(node: number): boolean {
    const { offers } = this.#state;
    return offers === null || offers[node] !== undefined;
  }

  /** The metadata group has a later revision. */
  textChanged(): void {
    const text = this.#text();
    // After a crash, the record may be ahead of the entries that this node has applied.
    if (text.revision <= this.#revision) return;
    const { settings, settingsRecord, log } = this.#host;
    this.#state = decodeState(text.text);
    this.#revision = text.revision;
    const known = { revision: String(text.revision), state: text.text };
    if (!this.#isClosed) void settingsRecord.set('cluster', new Map(Object.entries(known)));
    const before = settings.values;
    this.#adopt();
    for (const setting of CLUSTER_SETTING_NAMES) {
      const [from, to] = [textOf(before, setting), textOf(settings.values, setting)];
      const { source = 'default', node } = settings.originOf(setting) ?? {};
      if (from !== to) log.info('a cluster setting has changed', { setting, from, to, source, node });
    }
  }

  /** Stores what this node has to say about the settings. */
  look(): void {
    if (this.#isClosed) return;
    if (this.#stage === 'stored' && this.areAgreed) {
      this.#reach('agreed');
      this.#warnOfOtherValues();
    }
    // The last offer may be missing because its node was removed, and CONFIG REWRITE adds given settings.
    const isDue = this.areAgreed ? this.#withGiven(this.#state) !== this.#state : this.#wouldChange();
    if (!this.#hasReached('stored') || isDue) this.#storing.run(() => this.#store());
  }

  async set(changes: ReadonlyMap<SettingName, string>): Promise<void> {
    await this.#untilCurrent();
    const chosen = Object.fromEntries(Array.from(changes, ([name, text]) => [name, this.#choice(text, 'command')]));
    const isSo = ({ choices }: SettingsState): boolean =>
      [...changes].every(([name, text]) => choices[name]?.text === text && choices[name].source === 'command');
    await this.#change((state) => (isSo(state) ? state : { ...state, choices: { ...state.choices, ...chosen } }));
    for (const name of changes.keys()) this.#edits.delete(name);
    this.#adopt();
  }

  fileWasRewritten(written: ReadonlyMap<SettingName, string>): Promise<void> {
    const shared = [...written].filter(([name]) => CLUSTER_SETTING_NAMES.includes(name));
    this.#givenTexts = new Map([...this.#givenTexts, ...shared]);
    return this.#host.settingsRecord.set('given', this.#givenTexts);
  }

  close(): void {
    this.#isClosed = true;
  }

  #hasReached(stage: Stage): boolean {
    return STAGES.indexOf(this.#stage) >= STAGES.indexOf(stage);
  }

  #reach(stage: Exclude<Stage, 'starting'>): void {
    if (!this.#hasReached(stage)) this.#stage = stage;
    this.#becameCurrent();
  }

  #choice(text: string, source: Choice['source']): Choice {
    const { topology, platform } = this.#host;
    return { text, source, node: topology.self.name, atMs: Math.floor(platform.clock.wallMs()) };
  }

  /** The state with the edits and the offer of this node. */
  #withOwn(state: SettingsState): SettingsState {
    const { topology, hasData } = this.#host;
    const members = topology.nodes.map(({ id }) => id);
    const others = members.filter((id) => id !== topology.self.id);
    const edited = withEdits(this.#mustReopenOffers ? { ...state, offers: {} } : state, this.#edits, others);
    return withOffer(this.#withGiven(edited), topology.self.id, { hasData, choices: this.#given }, members);
  }

  #withGiven(state: SettingsState): SettingsState {
    const { self, nodes } = this.#host.topology;
    const members = nodes.map(({ id }) => id);
    return withGiven(state, self.id, [...this.#givenTexts.keys()].sort(), members);
  }

  #wouldChange(): boolean {
    return encodeState(this.#withOwn(this.#state)) !== encodeState(this.#state);
  }

  #adopt(): void {
    const { choices, offers } = this.#withOwn(this.#state);
    this.#host.settings.adopt(
      offers === null ? choices : { ...choicesMeanwhile(this.#given, Object.values(offers)), ...choices },
    );
  }

  /** Rejects with ReplyError, after which the next call of `look` tries again. */
  async #store(): Promise<void> {
    await this.#text().refresh();
    // A node whose change is refused, as on a full disk, must still serve its clients.
    await this.#change((state) => this.#withOwn(state)).finally(() => this.#reach('current'));
    if (this.#isClosed) return;
    this.#reach('stored');
    this.#warnOfKeptValues();
    this.#edits.clear();
    this.#mustReopenOffers = false;
    this.#recordGiven();
    // Another change may have come while the edits were still applied on top.
    this.#adopt();
  }

  #recordGiven(): void {
    const { settingsRecord } = this.#host;
    if (settingsRecord.get('given') !== this.#givenTexts) void settingsRecord.set('given', this.#givenTexts);
  }

  #warnOfKeptValues(): void {
    for (const [setting, { kind }] of this.#edits) {
      const value = this.#state.choices[setting]?.text;
      if (kind !== 'removed' || value === undefined) continue;
      this.#host.log.warn('this node no longer has a setting, but the cluster keeps its value; CONFIG SET changes it', {
        setting,
        value,
      });
    }
  }

  #warnOfOtherValues(): void {
    const { settings, log } = this.#host;
    for (const setting of CLUSTER_SETTING_NAMES) {
      const [given, value] = [this.#given[setting]?.text, textOf(settings.values, setting)];
      if (given === undefined || given === value) continue;
      log.warn("the cluster's value of a setting overrides the one given to this node", {
        setting,
        given,
        value,
      });
    }
  }

  /** Applies the function to the latest state, again if another change comes first. Rejects with ReplyError. */
  #change(next: (state: SettingsState) => SettingsState): Promise<void> {
    const text = this.#text();
    return changeText(text, CONTENDED, () => {
      const changed = encodeState(next(decodeState(text.text)));
      return changed === text.text ? null : changed;
    });
  }

  async #untilCurrent(): Promise<void> {
    const { platform, settings } = this.#host;
    const deadlineMs = platform.clock.monotonicMs() + settings.values['command-timeout'];
    while (!this.isCurrent) {
      if (this.#isClosed || platform.clock.monotonicMs() >= deadlineMs) fail(NOT_CURRENT);
      await sleep(platform, CHECK_MS);
    }
  }
}
