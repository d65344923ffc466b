/**
 * Admission control: decides when a client's request may enter the cluster.
 *
 * Problem. Clients can send far more than the cluster can do. If all of it is started, it queues in front of heartbeats
 * and renewals, and times out after it has cost its work.
 *
 * Idea. The node keeps only as many requests in flight as are answered quickly (flight-limit.ts). The others stay in
 * their sockets, where they cost nothing and have no deadline, and their clients take turns (waiting-clients.ts). All
 * queues within the cluster are then short, whatever the load. Large requests wait in the same way for memory
 * (in-flight-bytes.ts), in a queue of their own, so that short ones pass them.
 *
 * A request may also be slow because it waits for a locked key or for a leader. It must not keep other clients out, so
 * it is *overdue* after one or two periods, and then holds back only clients that have overdue requests themselves.
 *
 * Hot path (bench: compat/bench, SET): while nobody waits, a request costs a few comparisons and no allocation.
 */
import { Alarm } from '../../base/time/alarm.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import type { Cluster } from '../../cluster/api.ts';
import { errorOf, type Reply } from '../../resp/reply.ts';
import type { TickMember, TickQueue } from '../session/tick-queue.ts';
import { FlightLimit, LIMIT_MIN } from './flight-limit.ts';
import { InFlightBytes, isLarge, LARGE_BYTES } from './in-flight-bytes.ts';
import { WaitingClients } from './waiting-clients.ts';

/** A request weighs 1, and 1 more for each of these bytes. Leaders queue longer writes apart from the others. */
const BYTES_PER_WEIGHT = 4096;
const WEIGHT_MAX = 16;
/** The length of a period, in target latencies. */
const PERIOD_TARGETS = 10;
/** The most weight in one turn. Longer turns would save few system calls. */
const TURN_MAX = 64;

/** The time for turns in one tick. A request needs several ticks of its leader's node, so these must be short. */
const TURNS_SLICE_MS = 2;
/** The node is overloaded if a client has waited for this many target latencies. */
const OVERLOADED_TARGETS = 3;
/** These errors show no progress. */
const UNSERVED = /^(TRYAGAIN|UNCERTAIN|CLUSTERDOWN) /;

/** `later`: the client gets a call of `takeTurn`. `afterReplies`: it asks again when its requests are answered. */
export type Verdict = 'now' | 'later' | 'afterReplies' | 'refused';

export interface Applicant {
  readonly user: object;
  /** Monotonic ms at which its oldest unanswered request was admitted; Infinity if it has none. */
  readonly pendingSinceMs: number;
  /** True if it has sent nothing but the request that waits. */
  readonly hasOnlyOneRequest: boolean;
  /** Dispatches its requests until one has to wait. */
  takeTurn(): void;
}

/** The weight of some requests in flight. */
export interface Tally {
  weight: number;
}

export interface Admitted {
  readonly bytes: number;
  /** Where it is counted; null if nowhere. */
  tally: Tally | null;
}

export interface AdmissionHost {
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  readonly tickQueue: Pick<TickQueue, 'mark'>;
  readonly cluster: Pick<Cluster, 'isReady' | 'load'>;
  readonly settings: { readonly values: { readonly maxclients: number } };
  readonly live: { readonly commandTimeoutMs: number; readonly clientBytesMax: number };
}

type Queue = WaitingClients<Applicant>;

export class Admission implements TickMember {
  isMarked = false;
  readonly limit = new FlightLimit();
  /** How often a request had to wait, and how often one was refused. */
  delayedCount = 0;
  refusedCount = 0;
  readonly #host: AdmissionHost;
  readonly #alarm: Alarm;
  readonly #memory: InFlightBytes;
  readonly #waiting: Queue;
  readonly #waitingForMemory: Queue;
  #period = new Period(0);
  #lastPeriod = new Period(0);
  /** Where the request that was admitted last is to be counted. */
  #nextTally: Tally = this.#period;
  /** The requests in flight whose clients are still connected, including overdue ones. */
  #totalWeight = 0;
  #hasLeaders = true;
  #turn: Turn | null = null;

  constructor(host: AdmissionHost) {
    this.#host = host;
    this.#memory = new InFlightBytes(host.live);
    this.#waiting = new WaitingClients(host, TURN_MAX);
    this.#waitingForMemory = new WaitingClients(host, LARGE_BYTES);
    this.#alarm = new Alarm(host.platform, { gapMs: 0, ring: () => host.tickQueue.mark(this) });
  }

  get waitingCount(): number {
    return this.#waiting.count + this.#waitingForMemory.count;
  }

  /** True if any request of this size may start. Otherwise the caller must `ask`. */
  hasRoom(nowMs: number, bytes: number): boolean {
    if (nowMs >= this.#periodEndMs()) this.#beginPeriod(nowMs);
    this.#nextTally = this.#period;
    if (this.#lacksMemory(bytes)) return false;
    return (
      this.#totalWeight < this.limit.weight && this.#room() > 0 && this.#waiting.count === 0 && this.#turn === null
    );
  }

  /** `isUrgent`: the request renews or releases a lock. */
  ask(client: Applicant, isUrgent: boolean, bytes: number): Verdict {
    const turn = this.#turn?.client === client ? this.#turn : null;
    // A request that has waited for memory does not wait for a turn as well.
    if (turn !== null && (turn.isRefusal || turn.queue === this.#waitingForMemory)) {
      this.#turn = null;
      if (turn.isRefusal) this.refusedCount++;
      return turn.isRefusal ? 'refused' : 'now';
    }
    if (this.#lacksMemory(bytes)) return this.#enqueue(this.#waitingForMemory, client);
    const passedWeight = this.#period.passed.weight + this.#lastPeriod.passed.weight;
    if (passedWeight < this.#reserveFor(client, isUrgent)) {
      this.#nextTally = this.#period.passed;
      return 'now';
    }
    const isOverdue = client.pendingSinceMs < this.#lastPeriod.startMs;
    // Without a leader, requests are slow whatever the load is, and their clients should get their errors soon.
    if (isOverdue && this.#hasLeaders && this.#totalWeight - this.#recentWeight() - passedWeight >= LIMIT_MIN)
      return 'afterReplies';
    if (turn !== null && (turn.weight === 0 || (turn.weight < turn.weightMax && this.#room() > 0))) {
      turn.weight++;
      return 'now';
    }
    return this.#enqueue(this.#waiting, client);
  }

  #lacksMemory(bytes: number): boolean {
    if (!isLarge(bytes)) return false;
    return this.#waitingForMemory.count > 0 || !this.#memory.hasRoom(this.#nowMs());
  }

  #enqueue(queue: Queue, client: Applicant): 'later' {
    if (this.#turn?.client !== client || this.#turn.queue !== queue) this.delayedCount++;
    queue.add(client, this.#nowMs());
    this.#host.tickQueue.mark(this);
    return 'later';
  }

  /** This request may pass the waiting clients while those that have done so weigh less than the result. */
  #reserveFor(client: Applicant, isUrgent: boolean): number {
    // A lease is protected only once its renewal has reached the leader. So there is room for one renewal of each
    // connection, and pipelines of renewals must not take that room.
    if (isUrgent)
      return client.pendingSinceMs === Infinity ? LIMIT_MIN + this.#host.settings.values.maxclients : LIMIT_MIN / 2;
    // A single request passes pipelines, but no other single request.
    const mayPass = this.#turn === null && client.hasOnlyOneRequest && this.#waiting.first?.hasOnlyOneRequest === false;
    return mayPass ? LIMIT_MIN / 4 : 0;
  }

  /** The request that was admitted last has gone to the cluster. */
  started(request: Admitted): void {
    const weight = weightOf(request);
    request.tally = this.#nextTally;
    request.tally.weight += weight;
    this.#totalWeight += weight;
    if (isLarge(request.bytes)) this.#memory.started(request.bytes);
    this.#period.peakWeight = Math.max(this.#period.peakWeight, this.#recentWeight());
    if (this.#turn !== null) this.#turn.weight += weight - 1;
  }

  answered(request: Admitted, latencyMs: number, reply: Reply): void {
    if (request.tally === null) return;
    const weight = weightOf(request);
    this.#period.answeredWeight += weight;
    if (this.waitingCount > 0 && !UNSERVED.test(errorOf(reply)?.text ?? '')) {
      const nowMs = this.#nowMs();
      this.#waiting.noteProgress(nowMs);
      if (isLarge(request.bytes)) this.#waitingForMemory.noteProgress(nowMs);
    }
    this.limit.answered(weight, latencyMs, this.limit.weight < 3 * this.#recentWeight());
    this.#uncount(request, isLarge(request.bytes) && errorOf(reply)?.text.startsWith('TRYAGAIN') === true);
    this.ended(request);
  }

  /**
   * The client has left. Its request keeps its room until it has `ended` or is overdue, because the cluster may still
   * work on it. Otherwise clients that time out and reconnect would get around the limit.
   */
  abandoned(request: Admitted): void {
    if (request.tally !== null) this.#uncount(request, true);
  }

  /** These counts cannot wait for `ended`, because cancelled work may never end. */
  #uncount(request: Admitted, mustBackOff: boolean): void {
    this.#totalWeight -= weightOf(request);
    if (!isLarge(request.bytes)) return;
    this.#memory.ended(request.bytes, this.#nowMs(), mustBackOff);
    if (this.#waitingForMemory.count > 0) this.#host.tickQueue.mark(this);
  }

  ended(request: Admitted): void {
    if (request.tally === null) return;
    request.tally.weight -= weightOf(request);
    request.tally = null;
    if (this.#waiting.count > 0) this.#host.tickQueue.mark(this);
  }

  /** The client's connection has ended. */
  forget(client: Applicant): void {
    this.#waiting.delete(client);
    this.#waitingForMemory.delete(client);
    if (this.waitingCount === 0) this.#alarm.cancel();
  }

  /** Gives out turns while there is room. */
  endOfTick(): boolean {
    const nowMs = this.#nowMs();
    if (nowMs >= this.#periodEndMs()) this.#beginPeriod(nowMs);
    const large = this.#waitingForMemory;
    for (let client = large.next(nowMs); client && this.#memory.hasRoom(nowMs); client = large.next(nowMs))
      this.#giveTurn(large, client, false);
    for (const queue of [large, this.#waiting])
      for (const client of queue.toRefuse(nowMs)) this.#giveTurn(queue, client, true);
    // Reads that are answered at once take no room, so the room alone would not end this tick.
    for (let left = this.limit.weight; left > 0 && this.#room() > 0 && this.#nowMs() - nowMs < TURNS_SLICE_MS;) {
      const client = this.#waiting.next(nowMs);
      if (client === undefined) break;
      left -= this.#giveTurn(this.#waiting, client, false);
    }
    return this.#wakeLater(nowMs);
  }

  /** True if a client can have its turn in the next tick. A turn may have moved its client to the other queue. */
  #wakeLater(nowMs: number): boolean {
    const [short, large] = [this.#waiting, this.#waitingForMemory];
    if ((short.count > 0 && this.#room() > 0) || (large.count > 0 && this.#memory.hasRoom(nowMs))) return true;
    if (short.count > 0) this.#alarm.at(this.#periodEndMs());
    if (large.count > 0) this.#alarm.at(Math.min(large.refusalMs + 1, this.#memory.backoffEndMs));
    return false;
  }

  /** Returns the weight that the client has started. */
  #giveTurn(queue: Queue, client: Applicant, isRefusal: boolean): number {
    const answered = Math.max(this.#period.answeredWeight, this.#lastPeriod.answeredWeight);
    // All waiting clients should get a turn within one period. Only a reply shows that one of them has left.
    const weightMax = Math.min(TURN_MAX, answered / queue.count);
    const turn = { queue, client, isRefusal, weight: 0, weightMax };
    this.#turn = turn;
    queue.serve(client, () => {
      const bytesBefore = this.#memory.bytes;
      client.takeTurn();
      return queue === this.#waiting ? turn.weight : Math.max(0, this.#memory.bytes - bytesBefore);
    });
    this.#turn = null;
    return turn.weight;
  }

  /** The requests in flight that are not overdue, and have passed no waiting client. */
  #recentWeight(): number {
    return this.#period.weight + this.#lastPeriod.weight;
  }

  #room(): number {
    return this.limit.weight - this.#recentWeight();
  }

  #nowMs(): number {
    return this.#host.platform.clock.monotonicMs();
  }

  #periodEndMs(): number {
    return this.#period.startMs + PERIOD_TARGETS * this.limit.targetMs;
  }

  #beginPeriod(nowMs: number): void {
    const { cluster, live } = this.#host;
    cluster.load.report(this.#waiting.count > 0);
    const { batchCount, baseLatencyMs } = cluster.load;
    this.limit.setMinimum(batchCount, baseLatencyMs);
    this.limit.setBaseLatency(baseLatencyMs, live.commandTimeoutMs / PERIOD_TARGETS);
    this.limit.lowerTo(2 * Math.max(this.#period.peakWeight, this.#lastPeriod.peakWeight));
    this.limit.isOverloaded = this.#waiting.olderThan(nowMs - OVERLOADED_TARGETS * this.limit.targetMs).length > 0;
    if (Math.max(this.#period.peakWeight, this.#totalWeight) >= LIMIT_MIN) this.#hasLeaders = cluster.isReady;
    this.#lastPeriod = this.#period;
    this.#period = new Period(nowMs);
  }
}

interface Turn {
  readonly queue: Queue;
  readonly client: Applicant;
  /** The client has waited for too long, and its request gets an error. */
  readonly isRefusal: boolean;
  readonly weightMax: number;
  weight: number;
}

/** As a tally, it counts the requests that were admitted within it. */
class Period implements Tally {
  readonly startMs: number;
  weight = 0;
  /** Requests that have passed the waiting clients. They are not part of `weight`. */
  readonly passed: Tally = { weight: 0 };
  answeredWeight = 0;
  /** The most that was in flight at once, without overdue requests. */
  peakWeight = 0;

  constructor(startMs: number) {
    this.startMs = startMs;
  }
}

function weightOf({ bytes }: Admitted): number {
  return bytes < BYTES_PER_WEIGHT ? 1 : Math.min(WEIGHT_MAX, 1 + Math.floor(bytes / BYTES_PER_WEIGHT));
}
