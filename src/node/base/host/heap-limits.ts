/**
 * Keeps the agent's heap close to the size of its live data. By default, V8 lets the young generation grow to
 * more than 100 MiB and the old generation to four times its live data. That suits only a program that has
 * the host to itself.
 *
 * The flags are set here and not on the command line, because a keeper (the supervisor process) from before
 * an upgrade starts the agent with the old command line. Import this file first, so that the flags apply
 * while the other modules load.
 */

import { subscribe } from 'node:diagnostics_channel';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { onBulkData } from '../../../drivers/storage/bulk-data.ts';
import { large_entries_channel } from '../store/large-entries.ts';

const usual_growth_percent = 25;
const setGrowth = (percent: number): void => setFlagsFromString(`--heap-growing-percent=${percent}`);
const setYoungGrowth = (factor: number): void => setFlagsFromString(`--semi-space-growth-factor=${factor}`);

setYoungGrowth(1);
setGrowth(usual_growth_percent);
// With a heap this small, waking helper threads costs more than they save.
for (const phase of ['scavenge', 'compaction', 'pointer-update'])
  setFlagsFromString(`--no-parallel-${phase}`);
// By default, V8 would run two more full collections after every burst of work.
setFlagsFromString('--memory-reducer-gc-count=1');

// The buffers of a copy count towards the limit. With the usual one, V8 would mark the whole heap after every
// few MiB, which takes more than half of the copy's CPU time.
const copy_room_bytes = 64 << 20;
const burst_over_ms = 5_000;
let copy_timer: NodeJS.Timeout | undefined;

onBulkData(() => {
  if (copy_timer !== undefined) return void copy_timer.refresh();
  const percent = Math.round((100 * copy_room_bytes) / getHeapStatistics().used_heap_size);
  setGrowth(Math.max(usual_growth_percent, percent));
  copy_timer = setTimeout(() => {
    copy_timer = undefined;
    setGrowth(usual_growth_percent);
  }, burst_over_ms).unref();
});

// With a small young generation, collections would take half of the time of applying a large entry.
let entries_timer: NodeJS.Timeout | undefined;

subscribe(large_entries_channel, () => {
  if (entries_timer !== undefined) return void entries_timer.refresh();
  setYoungGrowth(2);
  entries_timer = setTimeout(() => {
    entries_timer = undefined;
    setYoungGrowth(1);
  }, burst_over_ms).unref();
});
