/** All probes. */

import { createDirectoryProbe } from './host/directories.ts';
import { createSettingsProbe } from './host/settings.ts';
import { createPortProbe } from './paths/port-probe.ts';
import { createTunnelProbe } from './paths/tunnel-probe.ts';
import type { ProbeFactory } from './probe.ts';
import { startProbe } from './starts/start-probe.ts';

export const probe_factories: readonly ProbeFactory[] = [
  createDirectoryProbe,
  createSettingsProbe,
  startProbe,
  createPortProbe,
  createTunnelProbe,
];
