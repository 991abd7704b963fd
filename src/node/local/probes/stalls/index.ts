/** The probes for stalled work. Simulations, which have no drivers for paths, run none. */
import type { ProbeFactory } from '../probe.ts';
import { createScheduleProbe } from './schedule-probe.ts';
import { createTransferProbe } from './transfer-probe.ts';

export const stall_probes: readonly ProbeFactory[] = [createTransferProbe, createScheduleProbe].map(
  (create) => (world) => (world.drivers.paths ? create(world) : null),
);
