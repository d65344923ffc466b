/** The options of a server without TLS, scripts, backups or a configuration file. */
import { watchVersions } from '../../src/commands/keys/versions.ts';
import { SettingsRecord } from '../../src/config/settings-record.ts';
import { genericError } from '../../src/resp/errors.ts';
import type { ServerOptions } from '../../src/server/server.ts';
import { noTls } from '../../src/server/tls.ts';
import { unknownProcess } from '../doubles/unknown-process.ts';

export function bareOptions(): Omit<ServerOptions, 'platform' | 'settings' | 'cluster' | 'dataCommands' | 'log'> {
  return {
    tls: noTls,
    settingsRecord: new SettingsRecord(),
    watchVersions,
    compileScript: () => null,
    loadLibrary: () => genericError('there are no functions here'),
    pausedScripts: new Set(),
    auditOutput: null,
    backupRunner: null,
    version: '0.1.0',
    facts: unknownProcess,
    configPath: '',
    onShutdown: () => undefined,
  };
}
