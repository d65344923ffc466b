/** MEMORY: the node's use of memory. */
import { DoubleReply, MapReply, OK, VerbatimReply } from '../../resp/reply.ts';
import { PACKED_KEY_BYTES } from '../../values/memory.ts';
import { memoryReport, percentage, ratio } from '../observe/memory-report.ts';
import { sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import { helpCommand } from './help.ts';

const MEMORY = { group: 'server', since: '4.0.0', flags: [] } as const;

const memoryDoctor = sessionCommand({
  ...MEMORY,
  name: 'MEMORY|DOCTOR',
  summary: 'Explains in words how memory is used.',
  complexity: 'O(1)',
  args: [],
  run: (session) => {
    const report = memoryReport(session.context);
    const isFull = report.maxBytes > 0 && report.cachedBytes > report.maxBytes;
    return new VerbatimReply(
      'txt',
      isFull
        ? `Resident values take ${report.cachedBytes} bytes, more than maxmemory (${report.maxBytes}): changed values ` +
            'cannot leave memory before they are on disk. Writes wait meanwhile.\n'
        : "Hi Sam, I can't find any memory issue in your instance. I can only account for what occurs on this base.\n",
    );
  },
});

const memoryStats = sessionCommand({
  ...MEMORY,
  name: 'MEMORY|STATS',
  summary: 'Shows what memory is used for.',
  complexity: 'O(1)',
  args: [],
  run: (session) => {
    const report = memoryReport(session.context);
    const { activeBytes, allocatedBytes, peakBytes, processBytes, residentKeys, scriptBytes, usedBytes } = report;
    return new MapReply([
      ['peak.allocated', peakBytes],
      ['total.allocated', usedBytes],
      ['startup.allocated', report.startupBytes],
      ['replication.backlog', report.logBytes],
      ['clients.slaves', 0],
      ['clients.normal', report.clientBytes],
      ['cluster.links', 0],
      ['aof.buffer', 0],
      ['lua.caches', scriptBytes],
      ['functions.caches', report.functionBytes],
      ...report.databases.map(
        ({ database, keys }) =>
          [
            `db.${database}`,
            new MapReply([
              ['overhead.hashtable.main', keys * PACKED_KEY_BYTES],
              ['overhead.hashtable.expires', 0],
              ['overhead.hashtable.slot-to-keys', 0],
            ]),
          ] as const,
      ),
      ['overhead.total', report.overheadBytes],
      ['keys.count', residentKeys],
      ['keys.bytes-per-key', residentKeys === 0 ? 0 : Math.floor(report.cachedBytes / residentKeys)],
      ['dataset.bytes', report.datasetBytes],
      ['dataset.percentage', new DoubleReply(percentage(report.datasetBytes, report.cachedBytes))],
      ['peak.percentage', new DoubleReply(percentage(usedBytes, peakBytes))],
      ['allocator.allocated', allocatedBytes],
      ['allocator.active', activeBytes],
      ['allocator.resident', processBytes],
      ['allocator-fragmentation.ratio', new DoubleReply(ratio(activeBytes, allocatedBytes))],
      ['allocator-fragmentation.bytes', activeBytes - allocatedBytes],
      ['allocator-rss.ratio', new DoubleReply(ratio(processBytes, activeBytes))],
      ['allocator-rss.bytes', processBytes - activeBytes],
      ['rss-overhead.ratio', new DoubleReply(1)],
      ['rss-overhead.bytes', 0],
      // The heap is compacted: see mem_fragmentation_ratio of INFO.
      ['fragmentation', new DoubleReply(1)],
      ['fragmentation.bytes', 0],
    ]);
  },
});

const memoryMallocStats = sessionCommand({
  ...MEMORY,
  name: 'MEMORY|MALLOC-STATS',
  summary: 'Returns the heap statistics of the JavaScript engine.',
  complexity: 'Depends on how much memory is allocated, could be slow',
  args: [],
  run: (session) => {
    const memory = session.context.facts.memory();
    return new VerbatimReply(
      'txt',
      `resident ${memory.residentBytes}\nheap used ${memory.heapUsedBytes}\nheap total ${memory.heapTotalBytes}\n` +
        `external ${memory.externalBytes}\n`,
    );
  },
});

const memoryPurge = sessionCommand({
  ...MEMORY,
  name: 'MEMORY|PURGE',
  summary: 'Gives unused memory back to the system.',
  complexity: 'Depends on how much memory is allocated, could be slow',
  args: [],
  run: () => OK,
});

const memoryHelp = helpCommand('MEMORY', { group: 'server', since: '4.0.0' });

export const memoryCommands = [
  sessionContainer({ name: 'MEMORY', group: 'server', since: '4.0.0', summary: 'Commands about the use of memory.' }, [
    memoryDoctor,
    memoryHelp,
    memoryMallocStats,
    memoryPurge,
    memoryStats,
  ]),
] as const;
