import { counterCommands } from './counters.ts';
import { expiringFieldCommands } from './expiring-fields.ts';
import { fieldExpiryCommands } from './field-expiry.ts';
import { fieldCommands } from './fields.ts';
import { walkCommands } from './walks.ts';

export const hashCommands = [
  ...fieldCommands,
  ...counterCommands,
  ...walkCommands,
  ...fieldExpiryCommands,
  ...expiringFieldCommands,
];
