/**
 * Keeps the agent's heap close to the size of its live data. By default, V8 lets the young generation grow to
 * more than 100 MiB and the old generation to four times its live data. That suits only a program that has
 * the host to itself.
 *
 * The flags are set here and not on the command line, because a keeper (the supervisor process) from before
 * an upgrade starts the agent with the old command line. Import this file first, so that the flags apply
 * while the other modules load.
 */
import { setFlagsFromString } from 'node:v8';

setFlagsFromString('--semi-space-growth-factor=1');
setFlagsFromString('--heap-growing-percent=25');
// With a heap this small, waking helper threads costs more than they save.
for (const phase of ['scavenge', 'compaction', 'pointer-update'])
  setFlagsFromString(`--no-parallel-${phase}`);
// By default, V8 would run two more full collections after every burst of work.
setFlagsFromString('--memory-reducer-gc-count=1');
