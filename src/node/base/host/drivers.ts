/**
 * The drivers of this host. The rest of src/node looks up its hypervisor, storage and network implementations
 * here. Simulations, which test whole clusters in one process, omit some drivers.
 */

import type { BackupFilesDriver } from '../../../drivers/backup-files/types.ts';
import type { BackupStoreDriver, TemporaryDirectories } from '../../../drivers/backup-store/types.ts';
import type { CommandDriver } from '../../../drivers/commands/types.ts';
import type { DeviceDriver } from '../../../drivers/devices/types.ts';
import type { BackupDriver } from '../../../drivers/export/types.ts';
import type { HealthDriver } from '../../../drivers/health/types.ts';
import type { HookDriver } from '../../../drivers/hooks/types.ts';
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { ImageDriver } from '../../../drivers/image/types.ts';
import type { MasterIpDriver } from '../../../drivers/master-ip/types.ts';
import type { MirrorDriver } from '../../../drivers/mirror/types.ts';
import type { GuestNetworks } from '../../../drivers/network/guest-networks.ts';
import type { BridgeFrames, NetworkDriver, SwitchDriver } from '../../../drivers/network/types.ts';
import type { OsDriver } from '../../../drivers/os/types.ts';
import type { PathDrivers } from '../../../drivers/paths/types.ts';
import type { PowerDriver } from '../../../drivers/power/types.ts';
import type { ProcessKeeper } from '../../../drivers/process/types.ts';
import type { SiteLinkDriver } from '../../../drivers/site-link/types.ts';
import type { Takeover } from '../../../drivers/storage/takeover/types.ts';
import type { StorageDriver } from '../../../drivers/storage/types.ts';
import type { TransferDriver } from '../../../drivers/transfer/types.ts';
import { DriverError } from '../../../drivers/types.ts';

export interface Drivers {
  readonly hypervisors: ReadonlyMap<string, HypervisorDriver>;
  readonly storage: ReadonlyMap<string, StorageDriver>;
  /** Absent in simulations. */
  readonly takeover?: Takeover;
  /** Absent in simulations. */
  readonly images?: ImageDriver;
  /** The network drivers by NIC mode. Tap devices are created by the hypervisor driver. */
  readonly network: ReadonlyMap<string, Pick<NetworkDriver, 'check' | 'mtuOf' | 'bridges' | 'lastBridges'>>;
  /** Absent in simulations. */
  readonly guest_networks?: GuestNetworks;
  /** Absent in simulations. */
  readonly switches?: SwitchDriver;
  /** Absent in simulations. */
  readonly paths?: PathDrivers;
  /** Absent in most simulations. */
  readonly bridge_frames?: BridgeFrames;
  readonly devices: DeviceDriver;
  readonly mirror: MirrorDriver;
  readonly backup: BackupDriver;
  /** Absent in simulations. */
  readonly backup_stores?: BackupStoreDriver;
  /** Absent in simulations. */
  readonly burnin_directories?: TemporaryDirectories;
  /** Absent in simulations. */
  readonly backup_files?: BackupFilesDriver;
  /** Absent in simulations of one cluster. */
  readonly site_link?: SiteLinkDriver;
  readonly transfer: TransferDriver;
  readonly os: OsDriver;
  readonly master_ip: MasterIpDriver;
  readonly power: PowerDriver;
  readonly health: HealthDriver;
  readonly hooks: HookDriver;
  readonly commands: CommandDriver;
  readonly keeper: ProcessKeeper;
}

export function hypervisorOf(drivers: Drivers, name: string): HypervisorDriver {
  const driver = drivers.hypervisors.get(name);
  if (driver) return driver;
  throw new DriverError(
    'unsupported',
    `hypervisor "${name}" is not available on this node`,
    `known: ${[...drivers.hypervisors.keys()].join(', ')}`,
  );
}

export function storageOf(drivers: Pick<Drivers, 'storage'>, template: string): StorageDriver {
  const driver = drivers.storage.get(template);
  if (driver) return driver;
  throw new DriverError(
    'unsupported',
    `disk template "${template}" is not available on this node`,
    `known: ${[...drivers.storage.keys()].join(', ')}`,
  );
}
