import assert from 'node:assert/strict';
import { createTestHost, ScriptClient } from './script-client.ts';

describe('the strings of scripts', () => {
  it('reach a command unchanged after the collector has reused the memory of earlier ones', async () => {
    const client = new ScriptClient(await createTestHost());
    // Lua hashes every other byte of such a string, so all of them compete for one pair of entries.
    const script = `
      for i = 1, 50 do
        local ok = (function()
          local text = string.rep('x', 38) .. string.char(64 + i) .. 'x'
          return redis.call('ECHO', text) == text
        end)()
        if not ok then return i end
        collectgarbage()
      end
      return 0`;
    assert.equal(client.eval(script), 0);
  });

  it('reach a command unchanged when they compete for the cache, and so do numbers', async () => {
    const client = new ScriptClient(await createTestHost());
    // These numbers have the same low bits, and these strings the same hash.
    const script = `
      local values = { 1, 65, 1.5, -63, 2 ^ 32 + 1 }
      for i = 1, 3 do values[#values + 1] = string.rep('x', 38) .. string.char(64 + i) .. 'x' end
      for _, first in ipairs(values) do
        for _, second in ipairs(values) do
          for _, value in ipairs({ first, second, first, first }) do
            if redis.call('ECHO', value) ~= tostring(value) then return tostring(value) end
          end
        end
      end
      return 0`;
    assert.equal(client.eval(script), 0);
  });

  it('become the same numbers as through the C library, and the reverse', async () => {
    const client = new ScriptClient(await createTestHost());
    const texts = ['0', '007', '42', '99999999999999', '100000000000000', '999999999999999', '9007199254740993'];
    // Arithmetic and concatenation convert without the guards.
    const script = `
      for i, text in ipairs(ARGV) do
        local number = text + 0
        if tonumber(text) ~= number or tostring(number) ~= number .. '' or tostring(-number) ~= -number .. '' then
          return i
        end
      end
      return (tonumber('') or tonumber('1:') or tonumber('/1')) and -1 or 0`;
    assert.equal(client.eval(script, [], [...texts, '123456789012345', '1e3', ' 12 ', '0x10', '1.5']), 0);
  });
});
