/**
 * The layers of src/, and what each of them may use. docs/internals/architecture.md explains the design.
 *
 * `npm run layers` checks imports between layers, cycles, npm packages and `node:` modules against the table below.
 * .oxlintrc.jsonc forbids globals such as `Date`, and tsconfig.raft.json compiles raft/ without the types of Node.js.
 */

/**
 * @typedef {object} Layer
 * @property {string[]} imports The layers that it may import, besides itself and base/.
 * @property {string[] | null} node The `node:` modules that it may import. Null allows all modules.
 * @property {string[]} npm The npm packages that it may import.
 * @property {string[]} [sublayers] Its folders, from the top. Each may import those below it, and the files that are
 *   directly in the layer.
 * @property {string} advice What to do instead. It is shown when a rule is broken.
 */

/** @type {Readonly<Record<string, Layer>>} */
export const LAYERS = {
  base: {
    imports: [],
    node: ['node:buffer', 'node:zlib'],
    npm: ['hash-wasm'],
    advice: 'base/ holds what every layer may use and knows none of them: move the code up, or pass in what it needs.',
  },
  config: {
    imports: [],
    node: ['node:buffer'],
    npm: [],
    advice: 'config/ turns text into values and knows nothing of their use: react to them where they are used.',
  },
  resp: {
    imports: [],
    node: ['node:buffer'],
    npm: ['redis-parser'],
    advice: 'resp/ is bytes and replies. What needs a command or a session belongs in commands/ or server/.',
  },
  values: {
    imports: [],
    node: [],
    npm: [],
    advice: 'values/ is what keys hold, in memory and as bytes. What answers a client belongs in commands/.',
  },
  scripting: {
    imports: ['resp'],
    node: ['node:buffer', 'node:crypto', 'node:fs/promises', 'node:module'],
    npm: ['wasmoon-lua5.1'],
    advice: 'scripting/ runs Lua and calls commands through the callback that it is given; it reads its engine, once.',
  },
  commands: {
    imports: ['resp', 'values', 'scripting'],
    node: [],
    npm: [],
    advice:
      'commands/ are pure functions of arguments and view. What needs a connection or the cluster: server/session-commands/.',
  },
  raft: {
    imports: [],
    node: [],
    npm: [],
    advice: 'raft/ is a pure core: hand in messages and ticks, carry out what ready() returns, in partition/.',
  },
  storage: {
    imports: [],
    node: ['node:buffer', 'node:crypto'],
    npm: ['abstract-level', 'sorted-btree'],
    advice: 'storage/ keeps bytes and knows neither Raft nor commands; files come from Disk in base/platform.ts.',
  },
  transport: {
    imports: [],
    node: ['node:buffer', 'node:crypto'],
    npm: [],
    advice: 'transport/ carries bytes between nodes and knows no Raft; sockets come from Network in base/platform.ts.',
  },
  partition: {
    imports: ['config', 'resp', 'values', 'scripting', 'commands', 'raft', 'storage'],
    node: ['node:buffer'],
    npm: [],
    sublayers: ['replica', 'leader', 'evaluate', 'records'],
    advice: 'partition/ is one replica. What needs other nodes or partitions belongs in cluster/ or txn/.',
  },
  txn: {
    imports: ['config', 'resp', 'values', 'commands', 'partition'],
    node: ['node:buffer'],
    npm: [],
    advice: 'txn/ reaches participants through its own interface, which cluster/ implements.',
  },
  cluster: {
    imports: ['config', 'resp', 'values', 'commands', 'raft', 'storage', 'transport', 'partition', 'txn'],
    node: ['node:buffer', 'node:crypto'],
    npm: [],
    sublayers: [
      'node',
      'ephemeral',
      'rebalancing',
      'snapshots',
      'members',
      'eviction',
      'scrub',
      'pubsub',
      'changes',
      'order',
      'requests',
      'metadata',
    ],
    advice: 'cluster/ routes work to partitions. What needs a client’s connection belongs in server/.',
  },
  server: {
    imports: ['config', 'resp', 'values', 'scripting', 'commands', 'txn', 'cluster'],
    node: ['node:buffer', 'node:crypto'],
    npm: [],
    advice: 'server/ serves clients and reaches data through cluster/api.ts only.',
  },
  node: {
    imports: [
      'config',
      'resp',
      'values',
      'scripting',
      'commands',
      'raft',
      'storage',
      'transport',
      'partition',
      'txn',
      'cluster',
      'server',
    ],
    node: null,
    npm: ['level', 'abstract-level', 'pino'],
    advice:
      'node/ builds a node from configuration and platform; only bin/, embed/, backup/ and recovery/ may import it.',
  },
  migrate: {
    imports: ['values'],
    node: null,
    npm: ['ioredis'],
    advice: 'migrate/ moves data from and to Redis as a client of a running Kahuna; only bin/ may import it.',
  },
  backup: {
    imports: ['config', 'resp', 'values', 'partition', 'cluster', 'server', 'node'],
    node: null,
    npm: ['aws4fetch', 'fast-xml-parser', 'ioredis', 'cli-table3'],
    advice: 'backup/ stores and restores backups, for bin/ and recovery/. The server has server/backups/runner.ts.',
  },
  recovery: {
    imports: ['values', 'raft', 'storage', 'partition', 'cluster', 'node', 'backup'],
    node: null,
    npm: [],
    advice: 'recovery/ makes a new node from the directories of stopped ones; only bin/ may import it.',
  },
  client: {
    imports: [],
    node: null,
    npm: ['ioredis'],
    advice: 'client/ runs in the programs of users: it loads nothing of the server, and loads ioredis only on demand.',
  },
  embed: {
    imports: ['node'],
    node: null,
    npm: [],
    advice: 'embed/ runs in the programs of users: it starts nodes as child processes, and loads no server itself.',
  },
  bin: {
    imports: ['config', 'resp', 'server', 'node', 'migrate', 'backup', 'recovery', 'client'],
    node: null,
    npm: ['commander', 'cli-table3', 'ioredis'],
    advice: 'bin/ is argv and exit codes. What a test wants to call belongs in node/ or below.',
  },
};

const USE_PLATFORM = 'Clocks, timers, randomness, the process, disks and the network come from src/base/platform.ts.';

/** The layers that reach the operating system only through src/base/platform.ts. */
const restrictedLayers = Object.entries(LAYERS).filter(([, { node }]) => node !== null);

function describeNodeModules(layer, node) {
  return `${layer}/ may import ${node.length === 0 ? 'no node: module' : node.join(', ')}.`;
}

const names = Object.keys(LAYERS);
const layersByPackage = new Map();
for (const [layer, { npm }] of Object.entries(LAYERS)) {
  for (const name of npm) layersByPackage.set(name, [...(layersByPackage.get(name) ?? []), layer]);
}

const directions = Object.entries(LAYERS).map(([layer, { imports, advice }]) => ({
  name: `layer-${layer}`,
  severity: 'error',
  comment: `${layer}/ may import ${['base', ...imports].join(', ')} and itself. ${advice}`,
  from: { path: `^src/${layer}/` },
  to: { path: '^src/', pathNot: [layer, 'base', ...imports].map((name) => `^src/${name}/`) },
}));

const sublayers = Object.entries(LAYERS).flatMap(([layer, { sublayers = [] }]) =>
  [...sublayers, null].map((sublayer, i) => ({
    name: `sublayer-${layer}-${sublayer ?? 'files'}`,
    severity: 'error',
    comment:
      sublayer === null
        ? `Files directly in ${layer}/ import none of its folders: every folder uses them.`
        : `${layer}/${sublayer}/ may import ${[...sublayers.slice(i + 1), `the files directly in ${layer}`].join(', ')}.`,
    from: { path: sublayer === null ? `^src/${layer}/[^/]+$` : `^src/${layer}/${sublayer}/` },
    to: { path: `^src/${layer}/(${sublayers.slice(0, i).join('|')})/` },
  })),
);

const packages = [...layersByPackage].map(([name, layers]) => ({
  name: `package-${name}`,
  severity: 'error',
  comment: `${name} is used in ${layers.map((layer) => `${layer}/`).join(' and ')} only, so that it can be replaced there.`,
  from: { path: '^src/', pathNot: layers.map((layer) => `^src/${layer}/`) },
  to: { path: `node_modules/${RegExp.escape(name)}/` },
}));

const nodeModules = restrictedLayers.map(([layer, { node }]) => ({
  name: `node-modules-${layer}`,
  severity: 'error',
  comment: `${describeNodeModules(layer, node)} ${USE_PLATFORM}`,
  from: { path: `^src/${layer}/` },
  to: {
    dependencyTypes: ['core'],
    pathNot: node.map((name) => `^(node:)?${RegExp.escape(name.replace('node:', ''))}$`),
  },
}));

/** The configuration of dependency-cruiser. Type imports count as imports. */
export default {
  forbidden: [
    ...directions,
    ...sublayers,
    ...packages,
    ...nodeModules,
    {
      name: 'no-cycle',
      severity: 'error',
      comment: 'These files import each other, perhaps only as types. Move what they share into a file below them.',
      from: { path: '^(src|compat)/' },
      to: { circular: true },
    },
    {
      name: 'src-without-test',
      severity: 'error',
      comment: 'src/ never imports test/ or compat/: what both need belongs in src/.',
      from: { path: '^src/' },
      to: { path: '^(test|compat)/' },
    },
    {
      name: 'known-layer',
      severity: 'error',
      comment: 'Each file of src/ must be in a layer: add it to tools/layers.js and docs/internals/architecture.md.',
      from: { path: '^src/', pathNot: names.map((name) => `^src/${name}/`) },
      to: {},
    },
    {
      name: 'known-package',
      severity: 'error',
      comment: 'src/ may use only packages that are listed in tools/layers.js and in "dependencies".',
      from: { path: '^src/' },
      to: {
        dependencyTypes: ['npm', 'npm-dev', 'npm-no-pkg', 'npm-optional', 'npm-peer', 'npm-unknown'],
        pathNot: [...layersByPackage.keys()].map((name) => `node_modules/${RegExp.escape(name)}/`),
      },
    },
    {
      name: 'not-found',
      severity: 'error',
      comment: 'The import cannot be resolved.',
      from: {},
      // The node serves the console's chart library under this name (src/node/console-files.ts).
      to: { couldNotResolve: true, pathNot: '^\\./uplot\\.js$' },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '^compat/comparisons/clients/' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'require', 'node', 'default', 'types'],
    },
    reporterOptions: {
      mermaid: { minify: false },
      archi: { collapsePattern: '^src/[^/]+' },
    },
  },
};
