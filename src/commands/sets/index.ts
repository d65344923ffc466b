import { combinationCommands } from './combinations.ts';
import { memberCommands } from './members.ts';
import { walkCommands } from './walks.ts';

export const setCommands = [...memberCommands, ...walkCommands, ...combinationCommands];
