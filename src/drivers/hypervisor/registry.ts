/**
 * Creates the driver of each hypervisor that src/config/hypervisors defines. A hypervisor without a driver
 * here is a compile error.
 */
import { join } from 'node:path';
import type { HypervisorName } from '../../config/hypervisors/index.ts';
import type { NetworkDriver } from '../network/types.ts';
import type { ProcessKeeper } from '../process/types.ts';
import { createFakeDriver } from './fake/fake-driver.ts';
import { createKvmDriver } from './kvm/kvm-driver.ts';
import type { HypervisorDriver } from './types.ts';
import { createXenDriver } from './xen/xen-driver.ts';

/** What the agent gives to a hypervisor driver. */
export interface HypervisorHost {
  /**
   * The directory for state that does not survive a reboot of the host. Each driver gets its own
   * subdirectory.
   */
  readonly run_dir: string;
  readonly data_dir: string;
  readonly boot_id: string;
  /**
   * Starts and kills the guests' processes. It refuses to start a guest that the node's lease does not allow.
   */
  readonly keeper: ProcessKeeper;
  /** The network drivers by NIC mode. */
  readonly network: ReadonlyMap<string, NetworkDriver>;
  readonly emulation_allowed: boolean;
  readonly live_emulated?: boolean;
  readonly onWarning: (text: string) => void;
}

const hypervisor_drivers: Readonly<Record<HypervisorName, (host: HypervisorHost) => HypervisorDriver>> = {
  kvm: (host) =>
    createKvmDriver({ ...host, spice_dir: host.data_dir, scratch_dir: join(host.data_dir, 'scratch') }),
  fake: ({ run_dir, boot_id }) => createFakeDriver({ dir: run_dir, boot_id }),
  'xen-pvm': (host) => createXenDriver('xen-pvm', host),
  'xen-hvm': (host) => createXenDriver('xen-hvm', host),
};

/** All drivers, by name. Creating one does no I/O, so it works on a host that lacks the hypervisor. */
export function createHypervisorDrivers(host: HypervisorHost): ReadonlyMap<string, HypervisorDriver> {
  return new Map(
    Object.entries(hypervisor_drivers).map(([name, create]) => [
      name,
      create({ ...host, run_dir: join(host.run_dir, name) }),
    ]),
  );
}
