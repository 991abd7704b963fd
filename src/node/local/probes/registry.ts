/** The list of all probes (background health checks) that a host runs. */

import { createBridgeProbe } from './bridges/bridge-probe.ts';
import { createBmcProbe } from './host/bmc-probe.ts';
import { createDirectoryProbe } from './host/directories.ts';
import { createFirewallProbe } from './host/firewall-probe.ts';
import { createSettingsProbe } from './host/settings.ts';
import { createSyncProbe } from './host/sync-probe.ts';
import { createNetworkProbe } from './paths/network-probe.ts';
import { createPortProbe } from './paths/port-probe.ts';
import { createShareProbe } from './paths/share-probe.ts';
import { createTargetProbe } from './paths/target-probe.ts';
import { createTunnelProbe } from './paths/tunnel-probe.ts';
import type { ProbeFactory } from './probe.ts';
import { stall_probes } from './stalls/index.ts';
import { startProbe } from './starts/start-probe.ts';

export const probe_factories: readonly ProbeFactory[] = [
  createDirectoryProbe,
  createSettingsProbe,
  createFirewallProbe,
  createSyncProbe,
  createBmcProbe,
  startProbe,
  createBridgeProbe,
  createPortProbe,
  createNetworkProbe,
  createTunnelProbe,
  createShareProbe,
  createTargetProbe,
  ...stall_probes,
];
