/**
 * What this host is and has: read when a lease is renewed, so it must be cheap.
 */
import type { BackupDriver, HypervisorDriver, OsDefinition, OsDriver } from '../drivers/types.ts';
import type { LiveNode } from '../ops/types.ts';
import type { EndedGuests } from './ended-guests.ts';
import type { Measures, Space } from './host.ts';
import type { Env } from './real-env.ts';
import { within } from './within.ts';

/** How long the lists may be old. */
const os_max_age_ms = 30_000;
const backups_max_age_ms = 2_000;
/** How long storage is waited for. An agent that has just started renews its lease only once it has facts. */
const storage_patience_ms = 3_000;

type FactsEnv = Pick<Env, 'now_ms' | 'after' | 'log'>;

export interface Facts {
  collect(storage_dir: string): Promise<Omit<LiveNode, 'age_ms' | 'boot'>>;
}

/** Of the valid ones: `debian`, or `debian+small` for each of its variants. */
export function usableNames(definitions: readonly OsDefinition[]): readonly string[] {
  return definitions
    .filter(({ valid }) => valid)
    .flatMap(({ name, variants }) =>
      variants.length > 0 ? variants.map((variant) => `${name}+${variant}`) : [name],
    );
}

/**
 * A value that is read from storage, which may hang or fail. The last one stands until there is a new one, and only the
 * caller that starts a reading waits for it.
 */
function lastKnown<T>(env: FactsEnv, what: string, first: T, max_age_ms: number) {
  let value = first;
  let read_at_ms = Number.NEGATIVE_INFINITY;
  let reading = false;
  let failed = false;
  return async (read: () => Promise<T>): Promise<T> => {
    if (reading || env.now_ms() - read_at_ms < max_age_ms) return value;
    read_at_ms = env.now_ms();
    reading = true;
    const done = read()
      .then((found) => {
        value = found;
        failed = false;
      })
      .finally(() => {
        reading = false;
      });
    await within(env.after, done, storage_patience_ms, 'it').catch((error: Error) => {
      if (!failed) env.log('warn', `cannot read ${what}`, { error: error.message });
      failed = true;
    });
    return value;
  };
}

export function createFacts(
  env: FactsEnv,
  measures: Measures,
  hypervisors: ReadonlyMap<string, HypervisorDriver>,
  os: OsDriver,
  backup: Pick<BackupDriver, 'list'>,
  ailing: () => string,
  lookForEnded: EndedGuests['look'],
): Facts {
  const osNames = lastKnown<readonly string[]>(env, 'the OS definitions', [], os_max_age_ms);
  const backupNames = lastKnown<readonly string[]>(env, 'the list of backups', [], backups_max_age_ms);
  const space = lastKnown<Space>(env, 'the free disk space', { total: 0, free: 0 }, 0);
  return {
    async collect(storage_dir) {
      const [backups, names, disk] = await Promise.all([
        backupNames(() => backup.list()),
        osNames(async () => usableNames(await os.list())),
        space(() => measures.disk(storage_dir)),
      ]);
      const ended = lookForEnded();
      const guests = [];
      for (const driver of hypervisors.values()) guests.push(...(await driver.list()));
      const memory = measures.memory();
      const wrong = ailing();
      // After the guests were listed: what is missing there has told of its end by now.
      const gone = ended(new Set(guests.map(({ uuid }) => uuid)));
      return {
        total_memory_mib: memory.total,
        free_memory_mib: memory.free,
        cpus: measures.cpus,
        ...measures.topology,
        total_disk_mib: disk.total,
        free_disk_mib: disk.free,
        os: names,
        ...(backups.length === 0 ? {} : { backups }),
        ...(wrong === '' ? {} : { ailing: wrong }),
        ...(gone.length === 0 ? {} : { ended: gone }),
        guests: guests.map((guest) => ({
          name: guest.name,
          uuid: guest.uuid,
          epoch: guest.epoch,
          state: guest.state,
          memory_mib: guest.memory_mib,
          vcpus: guest.vcpus,
          ...(guest.screen_port === undefined ? {} : { screen_port: guest.screen_port }),
          ...(guest.full_disks === undefined ? {} : { full_disks: guest.full_disks }),
        })),
      };
    },
  };
}
