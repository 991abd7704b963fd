/**
 * Keeps the agent's heap close to what it uses. By default V8 lets the young generation grow to more than 100
 * MiB and the old one to four times its live data, which suits a program that has its host to itself.
 *
 * The flags are set here and not on the command line, because a keeper that has outlived an upgrade starts
 * the agent with the old command line. Import this file first, so that they apply while the other modules
 * load.
 */
import { setFlagsFromString } from 'node:v8';

setFlagsFromString('--semi-space-growth-factor=1');
setFlagsFromString('--heap-growing-percent=25');
// With a heap this small, waking helper threads costs more than they save.
for (const phase of ['scavenge', 'compaction', 'pointer-update'])
  setFlagsFromString(`--no-parallel-${phase}`);
// After every burst of work, V8 would collect the whole heap twice more.
setFlagsFromString('--memory-reducer-gc-count=1');
