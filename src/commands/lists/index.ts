import { blockingCommands } from './blocking.ts';
import { pushPopCommands } from './push-pop.ts';
import { indexCommands } from './indexes.ts';
import { moveCommands } from './moves.ts';
import { valueCommands } from './values.ts';

export const listCommands = [
  ...pushPopCommands,
  ...moveCommands,
  ...indexCommands,
  ...valueCommands,
  ...blockingCommands,
];
