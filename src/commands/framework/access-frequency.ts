/**
 * How often a key is used: the logarithmic counter of Redis's LFU policies, which OBJECT FREQ returns.
 *
 * Redis stores the counter, from 0 to 255, and raises it with a probability that falls as it grows. Here a key stores
 * its number of accesses, and the counter is the one that Redis reaches after as many accesses on average. So an access
 * costs an addition and no random number, and two keys can be compared without sampling error.
 *
 * The counter falls by one in each period of `lfu-decay-time` minutes. Nothing visits idle keys for that: the stored
 * count is as of the last access, and the periods since then are deducted when it is next needed.
 */
export const DEFAULT_FREQUENCY_SETTINGS = { 'lfu-log-factor': 10, 'lfu-decay-time': 1 };

export type FrequencySettings = Readonly<typeof DEFAULT_FREQUENCY_SETTINGS>;

export const FREQUENCY_MAX = 255;
/** The counter of a new key. Up to here, each access raises the counter by one. */
export const FREQUENCY_FIRST = 5;
/** Keeps the count an integer that V8 stores without allocating. */
const COUNT_MAX = 2 ** 30 - 1;

export interface Accesses {
  /** Partition time of the last access, in whole seconds. */
  readonly accessedAtSeconds: number;
  /** The accesses that had not decayed at that time; 0 = none since the key was created or loaded. */
  readonly accessCount: number;
}

/** The count with one more access. Hot path (bench: compat/bench, GET and SET). */
export function countAfterAccess(accesses: Accesses, nowSeconds: number, settings: () => FrequencySettings): number {
  if (accesses.accessCount === 0) return FREQUENCY_FIRST;
  // Periods begin at whole minutes.
  const isSameMinute = accesses.accessedAtSeconds >= nowSeconds - (nowSeconds % 60);
  const count = isSameMinute ? accesses.accessCount : decayedCount(accesses, nowSeconds, settings());
  return count < COUNT_MAX ? count + 1 : count;
}

export function frequencyOf(accesses: Accesses, nowSeconds: number, settings: FrequencySettings): number {
  return frequencyOfCount(decayedCount(accesses, nowSeconds, settings), settings);
}

/** The lowest count that has this frequency. */
export function countOfFrequency(frequency: number, settings: FrequencySettings): number {
  const steps = Math.max(0, frequency - FREQUENCY_FIRST);
  return Math.min(COUNT_MAX, frequency + (settings['lfu-log-factor'] * steps * (steps - 1)) / 2);
}

/** The accesses that raise the counter from this frequency to the next. */
function stepFrom(frequency: number, settings: FrequencySettings): number {
  return Math.max(0, frequency - FREQUENCY_FIRST) * settings['lfu-log-factor'] + 1;
}

function frequencyOfCount(count: number, settings: FrequencySettings): number {
  let frequency = 0;
  for (let next = 1; next <= count && frequency < FREQUENCY_MAX; next += stepFrom(frequency, settings)) frequency++;
  return frequency;
}

export function decayedCount(accesses: Accesses, nowSeconds: number, settings: FrequencySettings): number {
  const { accessedAtSeconds, accessCount } = accesses;
  const periodSeconds = settings['lfu-decay-time'] * 60;
  if (periodSeconds === 0) return accessCount;
  const periods = Math.floor(nowSeconds / periodSeconds) - Math.floor(accessedAtSeconds / periodSeconds);
  if (periods <= 0) return accessCount;
  const before = frequencyOfCount(accessCount, settings);
  const after = before - periods;
  if (after < 0) return 0;
  // The key keeps its progress towards the next step, or a steadily used one would lose more than one step a period.
  const progress = (accessCount - countOfFrequency(before, settings)) / stepFrom(before, settings);
  const step = stepFrom(after, settings);
  return countOfFrequency(after, settings) + Math.min(step - 1, Math.floor(progress * step));
}
