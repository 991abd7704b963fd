/**
 * The probes that detect stalled work. They do not run in simulations, which are recognized by having no
 * `paths` driver.
 */
import type { ProbeFactory } from '../probe.ts';
import { createScheduleProbe } from './schedule-probe.ts';
import { createTransferProbe } from './transfer-probe.ts';

export const stall_probes: readonly ProbeFactory[] = [createTransferProbe, createScheduleProbe].map(
  (create) => (world) => (world.drivers.paths ? create(world) : null),
);
