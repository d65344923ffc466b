/** Preloaded into a server, it drops the V8 flags whose names contain the text in WITHOUT_FLAG. */
const v8 = require('node:v8');

const { setFlagsFromString } = v8;
v8.setFlagsFromString = (flag) => flag.includes(process.env.WITHOUT_FLAG) || setFlagsFromString(flag);
// The server would fail when it calls `gc`.
if (process.env.WITHOUT_FLAG === 'expose-gc') require('node:vm').runInNewContext = () => undefined;
if (process.env.WITHOUT_FLAG === 'young-generation') {
  const threads = require('node:worker_threads');
  // This limit is an option of the server's thread, which is the only one that the main thread starts.
  if (threads.isMainThread) {
    threads.Worker = class extends threads.Worker {
      constructor(entry, options) {
        delete options.resourceLimits.maxYoungGenerationSizeMb;
        super(entry, options);
      }
    };
  }
}
require('node:module').syncBuiltinESMExports();
