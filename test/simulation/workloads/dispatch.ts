/**
 * A job queue that is built like BullMQ. Scripts on the same few keys number the jobs, store each in a key whose name
 * they compute, and pass it through a list, a sorted set and a stream, all of which are large. Clients pipeline their
 * scripts, so requests are combined, grouped, predicted, and evaluated on partial collections.
 *
 * Jobs are added, taken and finished in the order of their numbers. So each script can check all that it reads against
 * three counters, and the counters show whether each request took effect once, in the order of real time.
 */
import { SLOT_COUNT } from '../../../src/base/ids.ts';
import { tagOfSlot } from '../../../src/base/slots.ts';
import { Actor, actors, type Operation, type Workload, unrefused } from '../workload.ts';
import { isScriptError, type Request, type Stage } from './stage.ts';

const KINDS = ['add', 'take', 'finish'] as const;
type Kind = (typeof KINDS)[number];

/** The first and the last key are in the first and the last slot, so that any split separates them. */
const KEYS = [
  `add{${tagOfSlot(0)}}`,
  'take',
  'finish',
  'waiting',
  'active',
  `events{${tagOfSlot(SLOT_COUNT - 1)}}`,
].map((name) => `dispatch:${name}`);
const PIPELINE_MAX = 4;
const TOLD_MAX = 5;

/** The list and the sorted set keep `KEPT` jobs, which are long enough to make them large. */
const SCRIPT = `
local KEPT, waiting, active, events = 10, KEYS[4], KEYS[5], KEYS[6]
local function must(what, found, wanted)
  if found ~= wanted then error(what .. ' is ' .. tostring(found) .. ' instead of ' .. tostring(wanted)) end
end
local function count(i) return tonumber(redis.call('GET', KEYS[i]) or 0) end
local function name(id) return id .. string.rep('.', 120) end
local function key(id) return 'dispatch:job:' .. id end
local function step(i, id)
  redis.call('SET', KEYS[i], id)
  local number = count(1) + count(2) + count(3)
  redis.call('XADD', events, 'MAXLEN', KEPT, number .. '-0', 'job', name(id))
  must('the oldest event', redis.call('XRANGE', events, '-', '+', 'COUNT', 1)[1][1], math.max(1, number - KEPT + 1) .. '-0')
  return id
end
local kinds = {}
function kinds.add()
  local id = count(1) + 1
  must('a new job', redis.call('HINCRBY', key(id), 'state', 1), 1)
  must('the length of the list', redis.call('LPUSH', waiting, name(id)), id - count(2))
  return step(1, id)
end
function kinds.take()
  if redis.call('LLEN', waiting) <= KEPT then return 0 end
  local job = redis.call('RPOP', waiting)
  local id = tonumber(string.match(job, '%d+'))
  must('the next job', id, count(2) + 1)
  must('a taken job', redis.call('HINCRBY', key(id), 'state', 1), 2)
  must('a new member', redis.call('ZADD', active, id, job), 1)
  return step(2, id)
end
function kinds.finish()
  if redis.call('ZCARD', active) <= KEPT then return 0 end
  local id = tonumber(redis.call('ZPOPMIN', active)[2])
  must('the oldest job', id, count(3) + 1)
  if id % 3 == 0 then
    -- A rank needs a remote call, after which the removed job must stay removed.
    must('a rank', redis.call('ZRANK', active, name(id + 5)), 4)
    must('the job after it', redis.call('ZRANGE', active, 0, 0)[1], name(id + 1))
  end
  must('a finished job', redis.call('HGET', key(id), 'state'), '2')
  redis.call('DEL', key(id))
  return step(3, id)
end
function kinds.count()
  must('the length of the list', redis.call('LLEN', waiting), count(1) - count(2))
  must('the size of the sorted set', redis.call('ZCARD', active), count(2) - count(3))
  return {count(1), count(2), count(3)}
end
if count(1) == 0 then
  for _ = 1, 2 * KEPT do kinds.add() end
  for _ = 1, KEPT do kinds.take() end
end
return kinds[ARGV[1]]()`;
/** The jobs that the first script adds and takes by itself. */
const FIRST_COUNTS = [20, 10, 0];

interface Step extends Operation {
  readonly kind: Kind;
}

export class DispatchWorkload implements Workload {
  readonly name = 'dispatch';
  okCount = 0;
  readonly #stage: Stage;
  readonly #steps: Step[] = [];
  readonly #broken: string[] = [];
  #counts: readonly number[] | null = null;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'dispatcher', most: 3 }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    while (await actor.think()) {
      actor.maybeReconnect();
      const kinds = Array.from({ length: 1 + actor.random.below(PIPELINE_MAX) }, () => actor.random.pick(KINDS));
      const span = { client: actor.clientName, startMs: actor.nowMs };
      const outcomes = await actor.client.pipeline(kinds.map(requestOf));
      const lastIds = new Map<Kind, number>();
      for (const [i, outcome] of outcomes.entries()) {
        const step = { ...span, endMs: actor.nowMs, outcome, kind: kinds[i] ?? 'add' };
        actor.noted(['EVAL', step.kind], step);
        this.#note(step);
        const id = idOf(step);
        if (id !== 0 && id < (lastIds.get(step.kind) ?? 0))
          this.#broken.push(`${span.client} was answered out of order`);
        if (id !== 0) lastIds.set(step.kind, id);
      }
    }
  }

  #note(step: Step): void {
    const { outcome } = step;
    this.#steps.push(step);
    if (outcome.kind === 'ok') this.okCount++;
    else if (isScriptError(outcome.error)) this.#broken.push(outcome.error);
  }

  async finish(): Promise<void> {
    const outcome = await unrefused(new Actor(this.#stage, 'dispatch-final'), ...requestOf('count'));
    if (outcome.kind === 'ok' && Array.isArray(outcome.reply)) this.#counts = outcome.reply.map(Number);
    else this.#broken.push(`the jobs cannot be counted: ${JSON.stringify(outcome)}`);
  }

  check(): readonly string[] {
    const broken = [...this.#broken, ...KINDS.flatMap((kind, i) => this.#checkSteps(kind, i))];
    return broken.slice(0, TOLD_MAX).map((text) => `dispatch: ${text}`);
  }

  #checkSteps(kind: Kind, at: number): readonly string[] {
    const steps = this.#steps.filter((step) => step.kind === kind);
    const done = steps.filter((step) => idOf(step) !== 0).sort((a, b) => idOf(a) - idOf(b));
    const broken: string[] = [];
    let latestStartMs = Number.NEGATIVE_INFINITY;
    for (const [i, step] of done.entries()) {
      const before = done[i - 1];
      if (before !== undefined && idOf(before) === idOf(step)) broken.push(`two clients did ${kind} ${idOf(step)}`);
      latestStartMs = Math.max(latestStartMs, step.startMs);
      if (step.endMs < latestStartMs) broken.push(`${kind} ${idOf(step)} ended before that of an earlier job began`);
    }
    if (this.#counts === null) return broken;
    const count = (this.#counts[at] ?? 0) - (FIRST_COUNTS[at] ?? 0);
    const most = done.length + steps.filter(({ outcome }) => outcome.kind === 'unknown').length;
    if (count < done.length || count > most)
      broken.push(`${kind} was done ${count} times, not ${done.length} to ${most}`);
    return broken;
  }
}

function requestOf(kind: Kind | 'count'): Request {
  return ['EVAL', SCRIPT, KEYS.length, ...KEYS, kind];
}

/** 0 if the step has found no job, or was not acknowledged. */
function idOf({ outcome }: Operation): number {
  return outcome.kind === 'ok' ? Number(outcome.reply) : 0;
}
