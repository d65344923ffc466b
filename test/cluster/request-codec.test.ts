/**
 * Requests and answers between nodes: decoding returns the encoded values, and invalid bytes are refused with a named
 * error.
 */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { ByteWriter } from '../../src/base/bytes.ts';
import { KahunaError } from '../../src/base/errors.ts';
import { readAnswer, readRequest, writeAnswer, writeRequest } from '../../src/cluster/requests/request-codec.ts';
import { acceptsArguments, type DataCommand } from '../../src/commands/framework/spec.ts';
import { dataCommands } from '../../src/commands/index.ts';
import { Job } from '../../src/partition/evaluate/job.ts';

const specs = new Map<string, DataCommand>();
for (const spec of dataCommands) for (const one of [spec, ...spec.subcommands]) specs.set(one.name, one);
const commandOf = (name: string): DataCommand | undefined => specs.get(name);

function spec(name: string): DataCommand {
  const found = specs.get(name);
  if (found === undefined) throw new Error(`no command ${name}`);
  return found;
}

const argument = fc.uint8Array({ maxLength: 30 }).map((bytes) => Buffer.from(bytes));
const call = fc
  .tuple(fc.constantFrom(...specs.values()), fc.integer({ min: 0, max: 15 }), fc.array(argument, { maxLength: 12 }))
  .map(([command, database, rest]) => {
    const least = Math.abs(command.arity);
    const argv = [...rest, ...Array.from({ length: least }, () => Buffer.from('x'))];
    return { command, database, argv: acceptsArguments(command, argv) ? argv : argv.slice(0, least) };
  });
const watch = fc.record(
  { database: fc.integer({ min: 0, max: 15 }), version: fc.maxSafeNat(), key: argument },
  { noNullPrototype: true },
);
const what = fc.oneof(
  call.map((one) => ({ call: one, transaction: null })),
  fc
    .tuple(fc.array(call, { maxLength: 4 }), fc.array(watch, { maxLength: 3 }))
    .map(([calls, watched]) => ({ call: null, transaction: { calls, watched } })),
);
const header = fc.record({
  group: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
  term: fc.maxSafeNat(),
  counter: fc.maxSafeNat(),
  sessionOrder: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
  protocol: fc.constantFrom(2 as const, 3 as const),
  isRetry: fc.boolean(),
  isUnblocked: fc.boolean(),
  isNoTouch: fc.boolean(),
  isSupported: fc.boolean(),
  waitedMs: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
  client: fc.string({ maxLength: 129 }),
  unansweredFrom: fc.maxSafeNat(),
  followsRead: fc.boolean(),
  pipeline: fc.oneof(fc.constant(0), fc.maxSafeNat()),
  remainingMs: fc.oneof(fc.integer({ min: 0, max: 2 ** 31 }), fc.constant(Number.POSITIVE_INFINITY)),
});

type Header = typeof header extends fc.Arbitrary<infer T> ? T : never;

const PLAIN: Header = {
  group: 1,
  term: 1,
  counter: 1,
  sessionOrder: 1,
  protocol: 2,
  isRetry: false,
  isUnblocked: false,
  isNoTouch: false,
  isSupported: false,
  waitedMs: 0,
  client: '',
  pipeline: 0,
  unansweredFrom: 0,
  followsRead: false,
  remainingMs: 5,
};

function encode(fields: { readonly header: Header; readonly what: Pick<Job, 'call' | 'transaction'> }): Uint8Array {
  const { group, term, counter, sessionOrder, protocol, isRetry, isUnblocked, isNoTouch, waitedMs, remainingMs } =
    fields.header;
  const { isSupported } = fields.header;
  const job = new Job({
    owner: { complete: () => undefined, retry: () => undefined },
    ...fields.what,
    protocol,
    deadlineMs: 1_000 + remainingMs,
    sessionOrder,
    node: 1,
    epoch: 1,
    counter,
  });
  job.isRetry = isRetry;
  job.isUnblocked = isUnblocked;
  job.isNoTouch = isNoTouch;
  job.waitedMs = waitedMs;
  job.client = fields.header.client;
  job.pipeline = fields.header.pipeline;
  job.unansweredFrom = fields.header.unansweredFrom;
  job.followsRead = fields.header.followsRead;
  const writer = new ByteWriter(64);
  writeRequest(writer, job, { group, term, isSupported, nowMs: 1_000 });
  return writer.finishCopy();
}

describe('request between nodes', () => {
  it('comes out as it went in', async () => {
    await fc.assert(
      fc.property(header, what, (fields, work) => {
        const decoded = readRequest(encode({ header: fields, what: work }), commandOf);
        const { call: one, transaction, ...rest } = decoded;
        assert.deepEqual(rest, {
          ...fields,
          unansweredFrom: fields.pipeline === 0 ? 0 : fields.unansweredFrom,
          unknownCommand: null,
        });
        assert.deepEqual(one, work.call);
        assert.deepEqual(transaction, work.transaction);
      }),
    );
  });

  it('has these bytes if it names its client', () => {
    const bytes = encode({
      header: { ...PLAIN, client: 'a b' },
      what: { call: null, transaction: { calls: [], watched: [] } },
    });
    assert.equal(Buffer.from(bytes).toString('hex', 24), '4202' + '05000000' + '03612062' + '0000000000000000');
  });

  it('has these bytes if it names its pipeline', () => {
    const bytes = encode({
      header: { ...PLAIN, pipeline: 7, unansweredFrom: 3 },
      what: { call: null, transaction: { calls: [], watched: [] } },
    });
    assert.equal(
      Buffer.from(bytes).toString('hex', 24),
      '8202' + '05000000' + '0700000000000000' + '0300000000000000' + '0000000000000000',
    );
  });

  it('has these bytes if it follows a read', () => {
    const bytes = encode({
      header: { ...PLAIN, pipeline: 7, followsRead: true },
      what: { call: null, transaction: { calls: [], watched: [] } },
    });
    assert.equal(Buffer.from(bytes).toString('hex', 24, 26), '8282');
  });

  it('keeps nothing of the memory that it is read from', () => {
    const bytes = encode({
      header: PLAIN,
      what: {
        call: { command: spec('GET'), database: 0, argv: [Buffer.from('GET'), Buffer.from('k')] },
        transaction: null,
      },
    });
    const decoded = readRequest(bytes, commandOf);
    bytes.fill(0xdd);
    assert.equal(decoded.call?.argv[1]?.toString(), 'k');
  });

  it('is refused by name wherever it is cut or changed, if it is refused', async () => {
    await fc.assert(
      fc.property(
        header,
        what,
        fc.nat(),
        fc.integer({ min: 1, max: 255 }),
        fc.boolean(),
        (fields, work, at, mask, isCut) => {
          const bytes = encode({ header: fields, what: work });
          const where = at % bytes.length;
          const damaged = isCut
            ? bytes.slice(0, where)
            : Uint8Array.from(bytes, (byte, i) => (i === where ? byte ^ mask : byte));
          try {
            const { call: one, transaction, unknownCommand } = readRequest(damaged, commandOf);
            const parts = [one, transaction, unknownCommand].filter((part) => part !== null);
            assert.equal(parts.length, 1, 'one call, one transaction, or the name of what is unknown');
          } catch (error) {
            assert.ok(error instanceof KahunaError, String(error));
          }
        },
      ),
      { numRuns: 1_000 },
    );
  });

  it('is refused if its entry node cannot have checked it', () => {
    const refused = (one: {
      readonly command: DataCommand;
      readonly database: number;
      readonly argv: readonly Buffer[];
    }): void => {
      assert.throws(() => readRequest(encode({ header: PLAIN, what: { call: one, transaction: null } }), commandOf), {
        code: 'REQUEST_MALFORMED',
      });
    };
    refused({ command: spec('GET'), database: 0, argv: [Buffer.from('GET')] });
    refused({ command: spec('GET'), database: 0, argv: [] });
    refused({ command: spec('GET'), database: 16, argv: [Buffer.from('GET'), Buffer.from('k')] });
    const bytes = encode({ header: PLAIN, what: { call: null, transaction: { calls: [], watched: [] } } });
    bytes[24] = 0;
    assert.throws(() => readRequest(bytes.slice(0, -4), commandOf), { code: 'REQUEST_MALFORMED' });
    const waited = encode({
      header: { ...PLAIN, waitedMs: 1 },
      what: { call: null, transaction: { calls: [], watched: [] } },
    });
    waited[30] = 0;
    assert.throws(() => readRequest(waited, commandOf), { code: 'REQUEST_MALFORMED' }, 'waited for 0 ms');
  });

  it('tells the name of a command that this version does not know, and who asked', () => {
    const get = { command: spec('GET'), database: 0, argv: [Buffer.from('GET'), Buffer.from('k')] };
    const set = { command: spec('SET'), database: 0, argv: [Buffer.from('SET'), Buffer.from('k'), Buffer.from('v')] };
    const withoutSet = (name: string): DataCommand | undefined => (name === 'SET' ? undefined : commandOf(name));
    for (const what of [
      { call: set, transaction: null },
      { call: null, transaction: { calls: [get, set], watched: [] } },
    ]) {
      const bytes = encode({ header: { ...PLAIN, counter: 77 }, what });
      const { unknownCommand, counter, call, transaction } = readRequest(bytes, withoutSet);
      assert.deepEqual([unknownCommand, counter, call, transaction], ['SET', 77, null, null]);
      assert.equal(readRequest(bytes, commandOf).unknownCommand, null);
    }
  });
});

describe('answer between nodes', () => {
  it('has outcome 2 if its pipeline is stopped', () => {
    const writer = new ByteWriter(64);
    writeAnswer(writer, { counter: 1, outcome: 'stopped', group: 1, term: 1, index: 0, reply: new Uint8Array(0) });
    assert.equal(writer.finishCopy()[8], 2);
  });

  it('comes out as it went in, and is refused by name wherever it is cut', async () => {
    const answer = fc.record(
      {
        counter: fc.maxSafeNat(),
        outcome: fc.constantFrom('reply', 'repeat', 'stopped'),
        group: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
        term: fc.maxSafeNat(),
        index: fc.maxSafeNat(),
        reply: fc.uint8Array({ maxLength: 50 }),
      },
      { noNullPrototype: true },
    );
    await fc.assert(
      fc.property(answer, (given) => {
        const writer = new ByteWriter(64);
        writeAnswer(writer, given);
        const bytes = writer.finishCopy();
        const { reply, ...rest } = readAnswer(bytes);
        assert.deepEqual({ ...rest, reply: [...reply] }, { ...given, reply: [...given.reply] });
        for (let length = 0; length < bytes.length - given.reply.length; length++) {
          assert.throws(() => readAnswer(bytes.slice(0, length)), KahunaError);
        }
      }),
    );
  });
});
