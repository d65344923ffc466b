/** The file with which kahuna-server starts a thread for KAHUNA.BACKUP. */
import { workInThread } from '../backup/thread.ts';

await workInThread();
