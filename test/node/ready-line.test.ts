import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { defaultValues } from '../../src/config/live.ts';
import type { SettingValues } from '../../src/config/settings.ts';
import { consoleLine, readyLine } from '../../src/node/logging/ready-line.ts';

describe('the line at a terminal', () => {
  const line = (changed: Partial<SettingValues>): string => readyLine({ ...defaultValues(), ...changed }, 6380);

  it('says how to connect, and where the data are', () => {
    const data = resolve('data');
    assert.equal(line({}), `Kahuna is ready. Connect with: redis-cli -p 6380   Data: ${data}`);
    assert.match(line({ bind: ['10.0.0.1', '-::1'], dir: '/var/x' }), /: redis-cli -p 6380 {3}Data: \/var\/x$/);
    assert.match(line({ bind: ['10.0.0.1'] }), /: redis-cli -h 10\.0\.0\.1 -p 6380 /);
    assert.match(line({ requirepass: 'geheim' }), /: redis-cli -p 6380 --askpass /);
  });

  it('names the steps that are missing to open the console', () => {
    const hint = (changed: Partial<SettingValues>, hasLogin = false): string =>
      consoleLine({ ...defaultValues(), ...changed }, 'npm start --', hasLogin);
    assert.match(
      hint({}),
      /off\. .* http:\/\/127\.0\.0\.1:9100\/, .*: npm start -- --admin-port 9100 --requirepass \w+$/,
    );
    assert.match(hint({}, true), /--admin-port 9100$/);
    assert.match(hint({ 'admin-port': 80 }), /127\.0\.0\.1:80\/ .* ACL SETUSER /);
    assert.match(
      hint({ 'admin-port': 80, 'admin-bind': ['::'], 'admin-tls': true }, true),
      /https:\/\/\[::1\]:80\/ and log in/,
    );
  });
});
