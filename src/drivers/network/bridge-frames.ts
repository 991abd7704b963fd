/**
 * Tests whether bridges reach each other, without an IP address and without a listener: one host broadcasts a
 * frame, and the bridges of the others learn its source address.
 */
import { hypervisorHas } from '../../config/hypervisors/index.ts';
import { readJson, writeDurableJson } from '../process/durable-file.ts';
import { requireProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { listed } from './host-commands.ts';
import { isSwitchVlan, SwitchFrames } from './ovs-frames.ts';
import type { BridgeFrames } from './types.ts';

/**
 * RFC 7600 reserves this address, so no host has it. The frame is an ARP probe, which changes no neighbour's
 * cache.
 */
const unused_address = '192.0.0.8';
const send_timeout_ms = 3_000;

interface ForwardingEntry {
  readonly mac: string;
  readonly ifname: string;
  /** The seconds since the last frame from that address. */
  readonly updated?: number;
}

/**
 * @param file The file that records, across reboots, which bridges have reached other hosts, and with which
 * MTU.
 */
export function createBridgeFrames(file: string): BridgeFrames {
  const switches = new SwitchFrames();
  return {
    switches: (names) => switches.list(names.filter(isSwitchVlan)),
    concerns: (hypervisor) => hypervisorHas(hypervisor, 'network'),
    async send(bridge) {
      if (isSwitchVlan(bridge)) return await switches.send(bridge);
      const argv = [await requireProgram('arping'), '-q', '-D', '-c', '1', '-I', bridge, unused_address];
      const { code, stderr } = await runCommand(argv, { timeout_ms: send_timeout_ms, allow_failure: true });
      // Exit status 1 is not a failure. It only means that a router with proxy ARP has answered.
      if (code > 1) throw new Error(`arping on ${bridge} failed: ${stderr.trim()}`);
    },
    async heard(bridge, uplinks, within_ms) {
      if (isSwitchVlan(bridge)) return await switches.heard(bridge, within_ms);
      const entries = await listed<ForwardingEntry>('bridge', '-s', 'fdb', 'show', 'br', bridge, 'dynamic');
      return entries
        .filter(({ ifname, updated = Infinity }) => uplinks.includes(ifname) && 1000 * updated <= within_ms)
        .map(({ mac }) => mac);
    },
    async recall() {
      // An unreadable record is harmless. The bridges are then treated as new.
      const stored = await readJson(file).catch(() => null);
      return Object.fromEntries(Object.entries(stored ?? {}).filter(([, mtu]) => typeof mtu === 'number'));
    },
    remember: (bridges) => writeDurableJson(file, bridges),
  };
}
