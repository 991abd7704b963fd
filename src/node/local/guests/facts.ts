/**
 * Collects the facts that this host reports: its resources, guests, OS definitions and exports. The guests
 * are listed for every lease renewal, so that part must be cheap.
 */

import type { ExportDoubt } from '../../../config/copies/doubt-marks.ts';
import { sameData } from '../../../config/store/canonical.ts';
import type { BackupDriver } from '../../../drivers/export/types.ts';
import type { GuestInfo, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { OsDefinition, OsDriver } from '../../../drivers/os/types.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Measures, Space } from '../../base/host/host.ts';
import { lastKnown } from '../../base/host/last-known.ts';
import type { EndedGuests } from './ended-guests.ts';
import { hostAccelerator, hostResources } from './host-resources.ts';

/**
 * The maximum age of the cached lists of OS definitions and of exports. Reading the OS definitions takes
 * hundreds of calls, and an outdated list is harmless because jobs do not use this cache.
 */
const os_max_age_ms = 120_000;
const backups_max_age_ms = 2_000;

export interface Facts {
  /** @param thorough If false, the host's resources are read again only if the guests have changed. */
  collect(hypervisor: string, thorough?: boolean): Promise<Omit<LiveNode, 'age_ms' | 'boot'>>;
}

/**
 * Returns the names of the valid OS definitions: `debian` for one without variants, or a name like
 * `debian+small` for each variant.
 */
export function usableNames(definitions: readonly OsDefinition[]): readonly string[] {
  return definitions
    .filter(({ valid }) => valid)
    .flatMap(({ name, variants }) =>
      variants.length > 0 ? variants.map((variant) => `${name}+${variant}`) : [name],
    );
}

export function createFacts(
  env: Pick<Env, 'now_ms' | 'after' | 'log'>,
  measures: Measures,
  hypervisors: ReadonlyMap<string, HypervisorDriver>,
  os: OsDriver,
  backup: Pick<BackupDriver, 'list' | 'changes' | 'doubts'>,
  ailing: () => string,
  pollEnded: EndedGuests['look'],
  diskSpace: () => Promise<Space>,
  endingsOf: (lingering: readonly GuestInfo[]) => NonNullable<LiveNode['endings']> = () => [],
): Facts {
  const { now_ms } = env;
  const timeout_ms = measures.storage_patience_ms;
  const listBackups = lastKnown(env, timeout_ms, 'the list of backups', [], () => backup.list());
  const listDoubts = lastKnown(
    env,
    timeout_ms,
    'the marks of exports',
    [],
    async () => (await backup.doubts?.()) ?? [],
  );
  const listOs = lastKnown(env, timeout_ms, 'the OS definitions', [], () => os.list());
  const lastDiskSpace = lastKnown(env, timeout_ms, 'the free disk space', { total: 0, free: 0 }, diskSpace);
  let names: readonly string[] = [];
  let backups: readonly string[] = [];
  let export_doubts: readonly ExportDoubt[] = [];
  let backups_at_ms = Number.NEGATIVE_INFINITY;
  let backup_changes = 0;
  let names_at_ms = Number.NEGATIVE_INFINITY;
  let host: Awaited<ReturnType<typeof readHost>> | null = null;

  let guests: LiveNode['guests'] = [];

  async function readLists(): Promise<void> {
    if (now_ms() - backups_at_ms > backups_max_age_ms || backup.changes() !== backup_changes) {
      backup_changes = backup.changes();
      backups_at_ms = now_ms();
      const listed = await listBackups();
      export_doubts = listed.length > 0 && backup.doubts ? await listDoubts() : [];
      backups = listed;
    }
    if (now_ms() - names_at_ms > os_max_age_ms) {
      names_at_ms = now_ms();
      names = usableNames(await listOs());
    }
  }

  async function readHost(hypervisor: string) {
    const { topology, ...resources } = await hostResources(hypervisors, hypervisor);
    const disk = await lastDiskSpace();
    return { ...resources, ...topology, total_disk_mib: disk.total, free_disk_mib: disk.free };
  }

  return {
    async collect(hypervisor, thorough = true) {
      if (thorough || backup.changes() !== backup_changes) await readLists();
      const ended = pollEnded();
      const lists = await Promise.all([...hypervisors.values()].map((driver) => driver.list()));
      const listed = lists
        .flat()
        .filter(({ state }) => state !== 'killed')
        .map(reportedGuest);
      const stuck_guests = lists.flat().flatMap(({ state, uuid }) => (state === 'killed' ? uuid : []));
      // Free memory is only meaningful together with the guests that ran when it was read.
      if (thorough || host === null || !sameData(listed, guests)) {
        host = await readHost(hypervisor);
        guests = listed;
      }
      const wrong = ailing();
      const accelerator = hostAccelerator(hypervisors);
      // Collect the guests that have powered off but whose process still exists, so that they are reported as
      // shut down in this same report. Automatic repair would otherwise restart them.
      const lingering = [...hypervisors.values()]
        .flatMap((driver, at) => (driver.mirror ? lists[at]! : []))
        .filter(({ state }) => state === 'shutdown');
      // This runs after the guests were listed, so the exit of every guest that is missing from the list has
      // been reported by now.
      const gone = ended(
        new Set(guests.map(({ uuid }) => uuid)),
        lingering.filter(({ crash }) => !crash),
      );
      const endings = endingsOf(lingering);
      return {
        ...host,
        os: names,
        ...(accelerator && { accelerator }),
        ...(backups.length === 0 ? {} : { backups }),
        ...(export_doubts.length > 0 && { export_doubts }),
        ...(wrong === '' ? {} : { ailing: wrong }),
        ...(gone.length === 0 ? {} : { ended: gone }),
        ...(endings.length > 0 && { endings }),
        ...(stuck_guests.length > 0 && { stuck_guests }),
        guests,
      };
    },
  };
}

function reportedGuest(guest: GuestInfo): LiveNode['guests'][number] {
  return {
    name: guest.name,
    uuid: guest.uuid,
    epoch: guest.epoch,
    state: guest.state,
    memory_mib: guest.memory_mib,
    vcpus: guest.vcpus,
    ...(guest.assignment && { assignment: guest.assignment }),
    ...(guest.devices && { devices: guest.devices.map(({ member, pool }) => ({ member, pool })) }),
    ...(guest.storage_hang && { storage_hang: guest.storage_hang }),
    ...(guest.halt && { halt: guest.halt }),
    ...(guest.accel && { accel: guest.accel }),
    ...(guest.screen_port === undefined ? {} : { screen_port: guest.screen_port }),
    ...(guest.state_disk_failed && { state_disk_failed: guest.state_disk_failed }),
    ...(guest.full_disks === undefined ? {} : { full_disks: guest.full_disks }),
  };
}
