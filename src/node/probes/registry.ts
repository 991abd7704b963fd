/** All probes. */
import type { ProbeFactory } from './probe.ts';

export const probe_factories: readonly ProbeFactory[] = [];
