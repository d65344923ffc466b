import { deletingCommands } from './deleting.ts';
import { entryCommands } from './entries.ts';
import { groupCommands } from './xgroup.ts';
import { idempotenceCommands } from './idempotence.ts';
import { infoCommands } from './info.ts';
import { pendingCommands } from './pending.ts';
import { readingCommands } from './reading.ts';
import { releasingCommands } from './releasing.ts';

export const streamCommands = [
  ...entryCommands,
  ...deletingCommands,
  ...idempotenceCommands,
  ...readingCommands,
  ...groupCommands,
  ...pendingCommands,
  ...releasingCommands,
  ...infoCommands,
];
