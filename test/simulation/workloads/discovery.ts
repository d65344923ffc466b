/**
 * Clients whose scripts compute their keys. A script visits all accounts in an order that depends on their balances,
 * reports them, and may move an amount; other clients move amounts with MULTI. The total never changes. There are
 * enough accounts for the coordinator to predict keys and to suspend the script.
 */
import { type BankMove, type BankRead, checkBank } from '../checkers/bank.ts';
import { Actor, mustRead, type Operation, type Workload } from '../workload.ts';
import { isScriptError, type Stage } from './stage.ts';

const ACCOUNT_COUNT = 36;
const ACCOUNTS = Array.from({ length: ACCOUNT_COUNT }, (_, i) => `found:${i + 1}`);
const MOVES_KEY = 'found:moves';

/**
 * ARGV[1] is the amount to move, or 0. If ARGV[2] is 'strict', an absent account is an error, so a run that guesses
 * gets no further than one key.
 */
const VISIT = `
local amount, isStrict = tonumber(ARGV[1]), ARGV[2] == 'strict'
if not redis.call('GET', 'found:ready') then
  if amount == 0 then return false end
  for i = 1, ${ACCOUNT_COUNT} do redis.call('INCRBY', 'found:' .. i, 0) end
  redis.call('SET', 'found:ready', 1)
end
local left, balances, balance, visited = {}, {}, 0, {}
for i = 1, ${ACCOUNT_COUNT} do left[i] = 'found:' .. i end
while #left > 0 do
  local key = table.remove(left, balance % #left + 1)
  balance = tonumber(redis.call('GET', key) or (not isStrict and 0)) + 0
  balances[#balances + 1], visited[#visited + 1] = balance, key
end
if amount == 0 then return {tonumber(redis.call('GET', '${MOVES_KEY}') or 0), unpack(balances)} end
redis.call('SET', visited[#visited], balances[#visited] - amount)
redis.call('SET', visited[#visited - 1], balances[#visited - 1] + amount)
return {redis.call('INCR', '${MOVES_KEY}') - 1, unpack(balances)}`;

export class DiscoveryWorkload implements Workload {
  readonly name = 'discovery';
  okCount = 0;
  readonly #stage: Stage;
  readonly #reads: BankRead[] = [];
  readonly #moves: BankMove[] = [];
  readonly #broken: string[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return Array.from({ length: 2 }, (_, i) => this.#run(new Actor(this.#stage, `discoverer${i}`)));
  }

  async #run(actor: Actor): Promise<void> {
    const { random } = actor;
    while (await actor.think()) {
      const kind = random.below(6);
      const amount = 1 + random.below(9);
      const mode = random.pick(['strict', 'lenient']);
      if (kind === 0) this.#read(await actor.call('EVAL_RO', VISIT, 0, 0, mode));
      else if (kind === 1) this.#read(this.#moved(await actor.call('EVAL', VISIT, 0, amount, mode)));
      else {
        const [from, to] = [random.pick(ACCOUNTS), random.pick(ACCOUNTS)];
        this.#moved(
          await actor.exec([
            ['DECRBY', from, amount],
            ['INCRBY', to, amount],
            ['INCR', MOVES_KEY],
          ]),
        );
      }
    }
  }

  #moved(operation: Operation): Operation {
    const { outcome, ...span } = operation;
    this.#moves.push({ ...span, outcome: outcome.kind });
    return operation;
  }

  #read({ outcome, ...span }: Operation): void {
    if (outcome.kind === 'failed' && isScriptError(outcome.error)) {
      this.#broken.push(`a script has seen a guessed value: ${outcome.error}`);
    }
    if (outcome.kind !== 'ok' || !Array.isArray(outcome.reply)) return;
    this.okCount++;
    const [moves = 0, ...balances] = outcome.reply.map(Number);
    this.#reads.push({ ...span, balances, moves });
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'discovery-final');
    const span = { client: actor.clientName, startMs: actor.nowMs };
    const outcome = await mustRead(actor, 'MGET', MOVES_KEY, ...ACCOUNTS);
    this.#read({ ...span, endMs: actor.nowMs, outcome });
  }

  check(): readonly string[] {
    return [...this.#broken, ...checkBank({ total: 0, reads: this.#reads, moves: this.#moves })];
  }
}
