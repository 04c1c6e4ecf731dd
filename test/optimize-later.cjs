// Each process of the tests loads this first (vitest.config.ts). Most live for seconds, and V8 spends a quarter of their
// processor time on optimizing. With this budget a function must run 15 times as long before V8 takes the trouble.
const budget = '--interrupt-budget=1000000'
/** V8 takes no cached code once a flag has changed, so the program and Node's own modules load first. ms */
const loadedMs = 2_000

// The V8 of later versions has other flags.
if (process.versions.node.startsWith('20.'))
  setTimeout(() => require('node:v8').setFlagsFromString(budget), loadedMs).unref()
