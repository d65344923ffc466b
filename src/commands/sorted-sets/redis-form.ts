import { formatDouble } from '../../resp/double.ts';
import { ELEMENTS_PER_STEP } from '../../base/in-steps.ts';
import { FORMS } from '../../values/rdb/format.ts';
import { ListpackWriter } from '../../values/rdb/listpack.ts';
import { DumpWriter } from '../../values/rdb/writer.ts';
import { openElements } from '../collections/elements.ts';
import { addEach, packedDump, type RedisForm } from '../dumps/redis-form.ts';
import { membersInOrder, setScore, sortedSetEncoding } from './sorted-set.ts';

const SCORE_BYTES = 8;

export const sortedSetForm: RedisForm<'zset'> = {
  encoding: sortedSetEncoding,
  *dump(zset, size) {
    const members = yield* membersInOrder(zset);
    if (sortedSetEncoding(zset) === 'listpack') {
      const packed = new ListpackWriter();
      for (let at = 0; at < members.size; at++) {
        packed.add(members.textAt(at));
        packed.add(formatDouble(members.numberAt(at)));
      }
      return packedDump(FORMS.zsetListpack, packed);
    }
    const writer = new DumpWriter(FORMS.zset, 0);
    writer.length(members.size);
    // Starts with the last one, since Redis adds each at the head of its list.
    for (let at = members.size - 1; at >= 0; at--) {
      if (at % ELEMENTS_PER_STEP === 0) yield;
      const member = members.textAt(at);
      size.add(member.length + SCORE_BYTES);
      writer.text(member);
      writer.double(members.numberAt(at));
    }
    return writer;
  },
  restore(view, keyRef, { members }) {
    const zset = openElements(view, keyRef, 'zset');
    return addEach(members, ([member, score]) => setScore(zset, member, score));
  },
};
