/** The server program: handles arguments, exit codes and signals. */
import { readFileSync } from 'node:fs';
import { isatty } from 'node:tty';
import { createThreadRunner } from '../backup/thread-runner.ts';
import { assert } from '../base/assert.ts';
import { codeOf, KahunaError } from '../base/errors.ts';
import { FATAL_EXIT_CODES } from '../base/platform.ts';
import { helpText } from '../config/describe.ts';
import { Settings } from '../config/live.ts';
import { readStartRequest, type StartRequest } from '../config/parse.ts';
import { openAuditFile, reopenAuditFile } from '../node/logging/audit-file.ts';
import { type RunningNode, startNode } from '../node/compose.ts';
import { readConsoleFiles } from '../node/console-files.ts';
import { boundBufferGarbage } from '../node/memory/buffer-garbage.ts';
import { boundHeapGrowth } from '../node/memory/heap-growth.ts';
import { watchMemory } from '../node/memory/memory-ceiling.ts';
import { storeDirectoryOf } from '../node/open-stores.ts';
import { findOwnAddresses } from '../node/own-name.ts';
import { openParentLink } from '../node/parent-link.ts';
import { createLogger } from '../node/logging/pino-log.ts';
import { addressesOf } from '../node/platform/platform-network.ts';
import { createNodePlatform } from '../node/platform/platform-node.ts';
import { storeOpener } from '../node/platform/platform-store.ts';
import { readProcessFacts } from '../node/process-facts.ts';
import { consoleLine, READY_AS_IN_REDIS, readyLine } from '../node/logging/ready-line.ts';
import { noticeDataOfRedis, noticeSettings, noticeUnknownVariables } from '../node/logging/setting-notices.ts';
import { openThreadProbes, watchStalls } from '../node/stalls/watch-stalls.ts';
import { PlatformTls } from '../node/tls/platform-tls.ts';
import { readVersion } from '../node/version.ts';
import { warmUp } from '../node/warm-up/warm-up.ts';
import { interruptibly, onSignal } from './server-thread.ts';
import { withBoundedClock } from '../node/platform/bounded-clock.ts';

/** `isEmbedded`: a test waits for the node, and may never run a script or take a lock, so it prepares for neither. */
export async function runServer({ isEmbedded }: { readonly isEmbedded: boolean }): Promise<void> {
  const request = orRefuse(readRequest);
  if (request.kind === 'help') {
    process.stdout.write(helpText());
    return;
  }
  if (request.kind === 'version') {
    process.stdout.write(`kahuna-server ${readVersion()}\n`);
    return;
  }
  await serve(request, isEmbedded);
}

function readRequest(): StartRequest {
  return readStartRequest({
    arguments: process.argv.slice(2),
    environment: process.env,
    readFile: (path) => interruptibly(() => readFileSync(path)),
  });
}

function rereadSettings(): Settings {
  const request = readRequest();
  assert(request.kind === 'start', 'the arguments of a process do not change');
  return new Settings(request.values, request.given);
}

/** A KahunaError of `prepare` exits the process with the code for an invalid configuration. */
function orRefuse<T>(prepare: () => T): T {
  try {
    return prepare();
  } catch (error) {
    return refuse(error, FATAL_EXIT_CODES.configuration);
  }
}

async function serve(request: StartRequest & { readonly kind: 'start' }, isEmbedded: boolean): Promise<void> {
  const parent = openParentLink();
  const settings = new Settings(request.values, request.given);
  const { values } = settings;
  const isForPeople = isatty(1);
  const { logger, internals, setLevel, reopen } = createLogger(values.loglevel, { isForPeople });
  settings.onChange('loglevel', (changed) => {
    setLevel(changed.loglevel);
  });
  noticeSettings(settings, request, logger);
  noticeUnknownVariables(request.unknownVariables, logger);
  noticeDataOfRedis(values, logger);
  const platform = withBoundedClock(createNodePlatform(logger), logger);
  process.on('uncaughtException', (error) => platform.process.fatal('invariant', error.message, error));
  process.on('unhandledRejection', (error) =>
    platform.process.fatal('invariant', 'a rejection was not handled', error),
  );

  let node: RunningNode | null = null;
  let isClosing = false;
  const stop = (handOverMs: number): void => {
    if (isClosing) return;
    isClosing = true;
    logger.info('shutting down');
    // Startup may wait for other nodes indefinitely. Until it completes, the node has served nobody, and is safe
    // against a crash at any point.
    const closed = node === null ? Promise.resolve() : node.close(handOverMs);
    closed.then(
      () => {
        logger.info('bye');
        // The exit waits for the work of LevelDB, which may be compacting a whole database during the start.
        if (node === null) interruptibly(() => process.exit(0));
        else process.exit(0);
      },
      (error: unknown) => platform.process.fatal('invariant', 'the shutdown failed', error),
    );
  };
  const tls = new PlatformTls(logger);
  const [version, facts] = [readVersion(), readProcessFacts(values['node-memory'])];
  boundHeapGrowth(facts.totalMemoryBytes);
  boundBufferGarbage(facts.totalMemoryBytes);
  const running = startNode({
    isLuaLazy: isEmbedded,
    platform,
    tls,
    settings,
    auditOutput: orRefuse(() => openAuditFile(values, logger)),
    backupRunner: orRefuse(() =>
      createThreadRunner(new URL('backup-thread.js', import.meta.url), values['backup-place']),
    ),
    consoleFiles: readConsoleFiles(),
    log: internals,
    scriptLog: logger,
    version,
    facts,
    configPath: request.configFile ?? '',
    rereadSettings,
    openStore: storeOpener(platform, values, internals, new URL('reader-thread.js', import.meta.url)),
    memoryCeiling: watchMemory(settings, facts.totalMemoryBytes, logger),
    findOwnAddresses: (name) => findOwnAddresses(name, { ...platform, addressesOf, log: logger }),
    onShutdown: ({ isImmediate }) => {
      stop(isImmediate ? 0 : settings.values['shutdown-timeout'] * 1_000);
    },
  });
  onSignal((signal) => {
    if (signal !== 'SIGHUP') {
      stop(settings.values['shutdown-timeout'] * 1_000);
      return;
    }
    reopen();
    logger.info('SIGHUP: reopening logs and reloading certificates');
    reopenAuditFile(settings.values, logger);
    tls.reload(settings.values);
  });
  try {
    node = await running;
    watchStalls(node.server.context.stalls, openThreadProbes(storeDirectoryOf(values.dir)));
    const { port } = node.server;
    internals.info('waiting for a leader of each partition', { port });
    parent?.report('listening', settings.values, port);
    whenReady(node, (ready) => {
      logger.info(READY_AS_IN_REDIS);
      if (isForPeople) logger.info(readyLine(settings.values, ready.server.port));
      else logger.info('ready', { port: ready.server.port });
      parent?.report('ready', settings.values, ready.server.port);
      const isNpmStart = process.env['npm_lifecycle_event'] === 'start';
      if (isForPeople || isNpmStart) {
        const hasLogin = ready.server.context.users.all().some(({ rules }) => rules.isOn && rules.passwords.length > 0);
        logger.info(consoleLine(settings.values, isNpmStart ? 'npm start --' : 'kahuna-server', hasLogin));
      }
      if (isEmbedded || isClosing) return;
      void warmUp({ platform, version, facts }, ready.cluster.nodes().length === 1, logger);
    });
  } catch (error) {
    refuse(error, START_EXIT_CODES.get(codeOf(error)) ?? FATAL_EXIT_CODES.configuration);
  }
}

/** Exit codes for a refused start, by error code; all other reasons count as configuration errors. */
const START_EXIT_CODES: ReadonlyMap<unknown, number> = new Map([
  ['LISTEN', FATAL_EXIT_CODES.listen],
  ['NO_SPACE', FATAL_EXIT_CODES.dataWrite],
  ['LOCKED', FATAL_EXIT_CODES.wrongDirectory],
]);

const READY_CHECK_MS = 5;

/**
 * Calls back when all partitions have a leader. Clients are accepted earlier: their commands wait for the leader,
 * within their deadlines.
 */
function whenReady(node: RunningNode, say: (node: RunningNode) => void): void {
  const timer = setInterval(() => {
    if (!node.cluster.isReady) return;
    clearInterval(timer);
    // A node that has said that it is ready must not answer LOADING if an election follows at once.
    node.server.context.gate.maybeEndLoading();
    say(node);
  }, READY_CHECK_MS);
  timer.unref();
}

/** Prints the reason in one line and exits. */
function refuse(error: unknown, code: number): never {
  if (!(error instanceof KahunaError)) throw error;
  process.stderr.write(`kahuna-server: ${error.message}\n`);
  process.exit(code);
}
