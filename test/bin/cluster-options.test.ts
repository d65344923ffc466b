/**
 * The command line of kahuna-cluster: its own options, the options that it passes on to the nodes, and refused ones.
 */
import assert from 'node:assert/strict';
import { readClusterArguments } from '../../src/bin/cluster-options.ts';

describe('kahuna-cluster arguments', () => {
  it('are ports and a directory; all others go to the nodes', () => {
    assert.deepEqual(readClusterArguments([]), {
      ports: [7001, 7002, 7003],
      adminPorts: null,
      directory: 'data/cluster',
      flags: [],
    });
    assert.deepEqual(readClusterArguments(['--ports', '8001,8002', '--dir=x=y', '--loglevel', 'debug']), {
      ports: [8001, 8002],
      adminPorts: null,
      directory: 'x=y',
      flags: ['--loglevel', 'debug'],
    });
  });

  it('give each node an admin port of its own, or none', () => {
    const environment = { KAHUNA_ADMIN_PORT: '8000' };
    assert.deepEqual(readClusterArguments([], environment).adminPorts, [8000, 8001, 8002]);
    assert.deepEqual(readClusterArguments(['--admin-port', '9100'], environment).adminPorts, [9100, 9101, 9102]);
    assert.deepEqual(readClusterArguments(['--admin-port=0']).adminPorts, [0, 0, 0]);
    for (const port of ['x', '-1', '65534'])
      assert.throws(() => readClusterArguments([`--admin-port=${port}`]), { code: 'USAGE' }, port);
  });

  it('are refused if a port is no whole number, too large, or taken twice', () => {
    for (const ports of [
      '',
      'x',
      '0',
      '65436',
      '7001,',
      '0x1b59',
      '7001.0',
      ' 7001',
      '1e3',
      '-1',
      '7001,7101',
      '7001,7001',
    ]) {
      assert.throws(() => readClusterArguments([`--ports=${ports}`]), { code: 'USAGE' }, ports);
    }
    assert.throws(() => readClusterArguments(['--dir']), { code: 'USAGE' });
    assert.throws(() => readClusterArguments(['--dir', '--ports', '8001']), { code: 'USAGE' });
    assert.throws(() => readClusterArguments(['8001']), { code: 'USAGE' });
    assert.throws(() => readClusterArguments(['--dir', 'x', '8001']), { code: 'USAGE' });
    assert.equal(readClusterArguments(['--dir=--odd']).directory, '--odd');
  });

  it('are refused with a suggestion if no node would accept them', () => {
    assert.throws(() => readClusterArguments(['--prots', '8001']), /did you mean --ports\?/);
    assert.throws(() => readClusterArguments(['--partitons=3']), /did you mean --partitions\?/);
  });

  it('are refused if they are what each node has for itself', () => {
    for (const flag of ['--port', '--node-id=x', '--initial-cluster', '--cluster-port']) {
      assert.throws(() => readClusterArguments([flag, '1']), { code: 'USAGE' }, flag);
    }
  });
});
