/** The file with which kahuna-server starts a thread that reads its data store. */
import { serveReads } from '../node/leveldb/reader.ts';

await serveReads();
