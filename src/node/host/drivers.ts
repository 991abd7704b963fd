/**
 * The drivers of this host, by name: what the rest of node/ asks for an implementation.
 */
import type {
  BackupDriver,
  CommandDriver,
  HealthDriver,
  HookDriver,
  HypervisorDriver,
  MasterIpDriver,
  MirrorDriver,
  NetworkDriver,
  OsDriver,
  PowerDriver,
  ProcessKeeper,
  StorageDriver,
  TransferDriver,
} from '../../drivers/types.ts';
import { DriverError } from '../../drivers/types.ts';

export interface Drivers {
  readonly hypervisors: ReadonlyMap<string, HypervisorDriver>;
  readonly storage: ReadonlyMap<string, StorageDriver>;
  /** By NIC mode. Taps are made by the hypervisor's driver. */
  readonly network: ReadonlyMap<string, Pick<NetworkDriver, 'check'>>;
  readonly mirror: MirrorDriver;
  readonly backup: BackupDriver;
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
    `hypervisor "${name}" is not known here`,
    `known: ${[...drivers.hypervisors.keys()].join(', ')}`,
  );
}

export function storageOf(drivers: Pick<Drivers, 'storage'>, template: string): StorageDriver {
  const driver = drivers.storage.get(template);
  if (driver) return driver;
  throw new DriverError(
    'unsupported',
    `disk template "${template}" is not known here`,
    `known: ${[...drivers.storage.keys()].join(', ')}`,
  );
}
