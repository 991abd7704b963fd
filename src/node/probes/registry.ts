/** All probes. */

import type { ProbeFactory } from './probe.ts';
import { startProbe } from './starts/start-probe.ts';

export const probe_factories: readonly ProbeFactory[] = [startProbe];
