import { parseInt64Text } from '../../values/integer.ts';
import { ELEMENTS_PER_STEP } from '../../base/in-steps.ts';
import { FORMS } from '../../values/rdb/format.ts';
import { intsetOf } from '../../values/rdb/intset.ts';
import { ListpackWriter } from '../../values/rdb/listpack.ts';
import { DumpWriter } from '../../values/rdb/writer.ts';
import { openElements } from '../collections/elements.ts';
import { addEach, packedDump, type RedisForm } from '../dumps/redis-form.ts';
import { addMember, membersOf, setEncoding } from './set.ts';

export const setForm: RedisForm<'set'> = {
  encoding: setEncoding,
  *dump(set, size) {
    const members = membersOf(set);
    const encoding = setEncoding(set);
    if (encoding === 'intset') {
      const numbers = Array.from({ length: members.count }, (_, at) => parseInt64Text(members.nameAt(at)) ?? 0);
      const packed = intsetOf(numbers);
      const writer = new DumpWriter(FORMS.setIntset, packed.length);
      writer.blob(packed);
      return writer;
    }
    if (encoding === 'listpack') {
      const packed = new ListpackWriter();
      for (let at = 0; at < members.count; at++) packed.add(members.nameAt(at));
      return packedDump(FORMS.setListpack, packed);
    }
    const writer = new DumpWriter(FORMS.set, 0);
    writer.length(members.count);
    for (let at = 0; at < members.count; at++) {
      if (at % ELEMENTS_PER_STEP === 0) yield;
      const member = members.nameAt(at);
      size.add(member.length);
      writer.text(member);
    }
    return writer;
  },
  restore(view, keyRef, { members }) {
    const set = openElements(view, keyRef, 'set');
    return addEach(members, (member) => addMember(set, member));
  },
};
