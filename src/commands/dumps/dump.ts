/** DUMP (cluster.c, rdb.c rdbSaveObject, Redis 7.2): a value in Redis's own format, which RESTORE accepts. */
import type { InSteps } from '../../base/in-steps.ts';
import { WRONG_TYPE, fail } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { isCollection } from '../../values/codec.ts';
import { FORMS } from '../../values/rdb/format.ts';
import { DumpWriter } from '../../values/rdb/writer.ts';
import type { StringValue } from '../../values/value.ts';
import { findElements, type KeyRef, readKeyRef } from '../collections/elements.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import { defineCommand } from '../framework/define.ts';
import { key } from '../framework/grammar.ts';
import { isString } from '../framework/lookup.ts';
import { takeSteps } from '../framework/steps.ts';
import type { KeyObject, View } from '../framework/view.ts';
import { REDIS_FORMS } from './forms.ts';
import type { Writing } from './redis-form.ts';

/** Pages of a string per step. */
const PAGES_PER_STEP = 256;

const dump = defineCommand({
  name: 'DUMP',
  group: 'generic',
  since: '2.6.0',
  summary: "Returns a value in Redis's format, for RESTORE.",
  complexity: 'O(N) where N is the number of bytes of the value.',
  flags: ['readonly'],
  args: [key()],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const object = view.find(keyRef.namespace, keyRef.key);
    return object === undefined ? null : takeSteps(view, dumpSteps(view, keyRef, object));
  },
});

function* dumpSteps(view: View, keyRef: KeyRef, { value }: KeyObject): InSteps<Reply> {
  const writer = yield* isString(value) ? writeString(value) : writeCollection(view, keyRef, value);
  return yield* writer.finish();
}

function* writeString(value: StringValue): Writing {
  if (typeof value === 'string') {
    const writer = new DumpWriter(FORMS.string, value.length);
    writer.text(value);
    return writer;
  }
  const writer = new DumpWriter(FORMS.string, value.byteLength);
  writer.length(value.byteLength);
  for (const [at, page] of value.pages.entries()) {
    if (at % PAGES_PER_STEP === 0) yield;
    writer.bytes(page);
  }
  return writer;
}

function writeCollection(view: View, keyRef: KeyRef, value: KeyObject['value']): Writing {
  const type = isCollection(value) ? value.type : fail(WRONG_TYPE);
  // The key is looked up for the second time here, which must not count.
  view.countsLookups = false;
  const elements = findElements(view, keyRef, type) ?? fail(WRONG_TYPE);
  const size = new AnswerSize(view);
  const { namespace, key: name } = keyRef;
  return REDIS_FORMS[type].dump(elements, size, view.wallAheadOf(namespace, name), view.nowOf(namespace, name));
}

export const dumpCommands = [dump];
