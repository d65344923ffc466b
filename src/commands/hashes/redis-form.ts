import { FORMS, VERSION_OF_FIELD_TTL } from '../../values/rdb/format.ts';
import { ELEMENTS_PER_STEP } from '../../base/in-steps.ts';
import { ListpackWriter } from '../../values/rdb/listpack.ts';
import { DumpWriter } from '../../values/rdb/writer.ts';
import { openElements } from '../collections/elements.ts';
import { addEach, packedDump, type RedisForm } from '../dumps/redis-form.ts';
import { expiryOfField } from './field-arguments.ts';
import { hashEncoding, setExpiringField, setField } from './hash.ts';

export const hashForm: RedisForm<'hash'> = {
  encoding: hashEncoding,
  *dump(hash, size, wallAheadMs) {
    const fields = hash.all();
    const firstEndMs = hash.nextEndMs;
    if (firstEndMs === 0 && hashEncoding(hash) !== 'hashtable') {
      const packed = new ListpackWriter();
      for (let at = 0; at < fields.count; at++) {
        packed.add(fields.nameAt(at));
        packed.add(fields.payloadAt(at));
      }
      return packedDump(FORMS.hashListpack, packed);
    }
    const writer =
      firstEndMs === 0 ? new DumpWriter(FORMS.hash, 0) : new DumpWriter(FORMS.hashEnding, 0, VERSION_OF_FIELD_TTL);
    if (firstEndMs !== 0) writer.time(firstEndMs + wallAheadMs);
    writer.length(fields.count);
    for (let at = 0; at < fields.count; at++) {
      if (at % ELEMENTS_PER_STEP === 0) yield;
      const name = fields.nameAt(at);
      const payload = fields.payloadAt(at);
      size.add(name.length + payload.length);
      if (firstEndMs !== 0) {
        const fieldExpiresAtMs = hash.fieldExpiryOf(name) ?? 0;
        writer.length(fieldExpiresAtMs === 0 ? 0 : fieldExpiresAtMs - firstEndMs + 1);
      }
      writer.text(name);
      writer.text(payload);
    }
    return writer;
  },
  restore(view, keyRef, { fields }) {
    const hash = openElements(view, keyRef, 'hash');
    return addEach(fields, ([field, value, expiresAtMs = 0]) => {
      if (expiresAtMs === 0) return setField(hash, field, value);
      const fieldExpiresAtMs = expiryOfField(view, keyRef, { ms: expiresAtMs, isRelative: false });
      return fieldExpiresAtMs === null || setExpiringField(hash, field, { value, fieldExpiresAtMs });
    });
  },
};
