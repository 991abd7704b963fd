/**
 * Tests whether bridges reach each other, without an IP address and without a listener: one host broadcasts a
 * frame, and the bridges of the others learn its source address.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { hypervisorHas } from '../../config/hypervisors/index.ts';
import { splitChecked } from '../../config/networks/bridge-checks.ts';
import { readJson, writeDurableJson } from '../process/durable-file.ts';
import { LinuxFrames } from './linux-frames.ts';
import { SwitchFrames } from './ovs-frames.ts';
import { arrival_ms } from './test-frames.ts';
import type { BridgeFrames } from './types.ts';

/**
 * @param file The file that records, across reboots, which bridges have reached other hosts, and with which
 * MTU.
 */
export function createBridgeFrames(file: string): BridgeFrames {
  const [linux, switches] = [new LinuxFrames(), new SwitchFrames()];
  const on_switch = new Map<string, boolean>();
  const driverOf = (name: string): LinuxFrames | SwitchFrames => (on_switch.get(name) ? switches : linux);
  return {
    concerns: (hypervisor) => hypervisorHas(hypervisor, 'network'),
    async describe(names, bridges) {
      // A VLAN of a Linux bridge is always named together with that bridge, which may be missing.
      for (const name of names) on_switch.set(name, !names.includes(splitChecked(name).link));
      const { on = [], off = [] } = Object.groupBy(names, (name) => (on_switch.get(name) ? 'on' : 'off'));
      return { ...(await linux.list(off, bridges)), ...(await switches.list(on)) };
    },
    async send(name) {
      await driverOf(name).send(name);
      await sleep(arrival_ms);
    },
    heard: (name, uplinks, within_ms) => driverOf(name).heard(name, within_ms, uplinks),
    async recall() {
      // An unreadable record is harmless. The bridges are then treated as new.
      const stored = await readJson(file).catch(() => null);
      return Object.fromEntries(Object.entries(stored ?? {}).filter(([, mtu]) => typeof mtu === 'number'));
    },
    remember: (bridges) => writeDurableJson(file, bridges),
  };
}
