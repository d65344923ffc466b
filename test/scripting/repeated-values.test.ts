/** A small value in Lua's heap can refer to one string or table so often that a copy of it would not fit anywhere. */
import assert from 'node:assert/strict';
import { createTestHost, encode, ScriptClient } from './script-client.ts';

const MEMORY_BYTES_MAX = 8_000_000;
const STRINGS = "local s, t = ('x'):rep(1e6), {} for i=1,50 do t[i] = s end";
const TABLES =
  'local e, t = {}, {} for i=1,1e4 do e[i] = 1 end for i=1,1e4 do e[i] = nil end for i=1,5e3 do t[i] = e end';

describe('a repeated value in a script', () => {
  let client: ScriptClient;

  // A call that copies everything before it fails exceeds the instructions, and so gets another error.
  before(async () => {
    const limits = { memoryBytesMax: MEMORY_BYTES_MAX, instructionsMax: 2 * MEMORY_BYTES_MAX };
    client = new ScriptClient(await createTestHost(limits));
  });

  for (const [where, script] of Object.entries({
    'the arguments of a command': `${STRINGS} return redis.pcall('exists', unpack(t))`,
    'an ACL check': `${STRINGS} return redis.acl_check_cmd('exists', unpack(t))`,
    'struct.pack': `${STRINGS} return struct.pack(('s'):rep(#t), unpack(t))`,
    'cmsgpack.pack': `${STRINGS} return cmsgpack.pack(t)`,
    'the reader of load': `${STRINGS} local n = 0 return load(function() n = n + 1 return t[n] end)`,
    'a replacement of gsub, before its invalid end': "return string.gsub(('x'):rep(1e6), '^.*$', ('%0'):rep(50)..'%2')",
    'a reply of statuses': `${STRINGS} for i=1,#t do t[i] = {ok=s} end return t`,
    'a reply of emptied maps': `${TABLES} for i=1,#t do t[i] = {map=e} end return t`,
    'a reply of emptied sets': `${TABLES} for i=1,#t do t[i] = {set=e} end return t`,
    'cjson.encode of emptied tables': `${TABLES} return cjson.encode(t)`,
    'cmsgpack.pack of emptied tables': `${TABLES} return cmsgpack.pack(t)`,
  })) {
    it(`counts each time in ${where}`, () => {
      assert.match(encode(client.eval(script)).slice(0, 100), /^-ERR script exceeded the memory limit/);
      assert.equal(encode(client.eval('return 1')), ':1\r\n');
    });
  }

  it('aborts a script whose reply is too large, without the help of a leader', () => {
    const script = `redis.call('set', 'k', 'v') ${STRINGS} for i=1,1e3 do t[i] = s end return t`;
    assert.match(client.eval(script).text, /^ERR the answer would take more than/);
    assert.equal(client.view.find(0, 'k'), undefined);
  });

  it('is shared by the bulk strings of a reply that is larger than the heap', () => {
    for (const letter of 'abc') {
      const reply = client.eval(`collectgarbage() ${STRINGS.replace('x', letter)} t[#t+1] = 'end' return t`);
      const long = Buffer.alloc(1e6, letter);
      assert.deepEqual([reply.filter((item) => long.equals(item)).length, String(reply[50])], [50, 'end']);
      assert.ok(reply[48] === reply[49]);
    }
  });
});
