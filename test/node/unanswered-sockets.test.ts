import assert from 'node:assert/strict';
import { unansweredInodeIn } from '../../src/node/platform/unanswered-sockets.ts';

describe("a row of the kernel's table of sockets", () => {
  const row = (timer: string, retransmissions: string, probes: number): string =>
    `   1: 0100000A:18EB 0200000A:D2F0 01 00000004:00000000 ${timer}:000004D2 ${retransmissions}   999 ` +
    `       ${probes} 4711 2 0000000040a99e7f 1280 4 30 1 7`;

  it('shows a peer that has answered neither retransmissions nor window probes', () => {
    const rows = [row('01', '00000006', 0), row('01', '0000000A', 0), row('04', '00000000', 6)];
    assert.deepEqual(rows.map(unansweredInodeIn), [4711, 4711, 4711]);
  });

  it('shows none after a short loss, during keepalive probes, or in the heading', () => {
    const heading = '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode';
    const rows = [row('01', '00000005', 0), row('04', '00000000', 1), row('02', '00000000', 9), heading];
    assert.deepEqual(rows.map(unansweredInodeIn), [null, null, null, null]);
  });
});
