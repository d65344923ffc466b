/** Preloaded into a server, it drops the V8 flags whose names contain the text in WITHOUT_FLAG. */
const v8 = require('node:v8');

const { setFlagsFromString } = v8;
v8.setFlagsFromString = (flag) => flag.includes(process.env.WITHOUT_FLAG) || setFlagsFromString(flag);
// The server would fail when it calls `gc`.
if (process.env.WITHOUT_FLAG === 'expose-gc') require('node:vm').runInNewContext = () => undefined;
require('node:module').syncBuiltinESMExports();
