/**
 * Keeps this host's results for the storage that it shares with other hosts, and how long each has lasted.
 * By comparing the hosts, repair tells a broken path from storage that has failed for all of them.
 */
import type { StateView } from '../../../config/api.ts';
import { templateOf } from '../../../config/disk-templates.ts';
import type { StorageVerdict } from '../../../drivers/storage/types.ts';
import { ceph_key } from '../../../ops/opcodes/disk/shared-storage.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Drivers } from '../../base/host/drivers.ts';

/** It is twice the pause between probes, so that every host notices an outage before any result lasts. */
const lasting_ms = 60_000;
const probe_ms = 30_000;
const in_trouble_ms = 5_000;
/** After a longer gap between two results, as when the host was frozen, nothing is known to have lasted. */
const max_gap_ms = 75_000;

export interface SharedStorageWatch {
  /** @param verdict Null if the storage neither works nor hangs. */
  note(key: string, verdict: StorageVerdict | null): void;
  /** Returns the latest results, and probes Ceph in the background if that is due. */
  report(guests: LiveNode['guests']): LiveNode['shared_storage'];
}

export interface SharedStorageDeps {
  readonly env: Pick<Env, 'now_ms'>;
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'storage'>;
  readonly node_uuid: string;
}

interface Result {
  readonly verdict: StorageVerdict;
  readonly first_ms: number;
  readonly last_ms: number;
}

export function watchSharedStorage({
  env,
  state,
  drivers,
  node_uuid,
}: SharedStorageDeps): SharedStorageWatch {
  const results = new Map<string, Result>();
  let probed_ms = Number.NEGATIVE_INFINITY;

  function dropOld(): void {
    for (const [key, { last_ms }] of results) if (env.now_ms() - last_ms > max_gap_ms) results.delete(key);
  }

  function note(key: string, verdict: StorageVerdict | null): void {
    if (verdict === null) return void results.delete(key);
    dropOld();
    const [before, last_ms] = [results.get(key), env.now_ms()];
    const is_same = before !== undefined && !before.verdict.problem === !verdict.problem;
    results.set(key, { verdict, first_ms: is_same ? before.first_ms : last_ms, last_ms });
  }

  async function probeCeph(): Promise<void> {
    probed_ms = Number.POSITIVE_INFINITY;
    const groupOf = (node = ''): string | undefined => state.get('nodes', node)?.group;
    // The hosts of a group without guests on Ceph need no path to it.
    const disk = state
      .list('disks')
      .find(
        ({ dev_type, instance }) =>
          templateOf(dev_type).evicts_clients &&
          groupOf(state.get('instances', instance)?.owner.node) === groupOf(node_uuid),
      );
    const clients = disk && drivers.storage.get(disk.dev_type)?.clients;
    if (clients && state.get('nodes', node_uuid)?.vm_capable) note(ceph_key, await clients.probe());
    else results.delete(ceph_key);
    probed_ms = env.now_ms();
  }

  return {
    note,
    report(guests) {
      dropOld();
      const in_trouble = results.get(ceph_key)?.verdict.problem || guests.some((one) => one.storage_hang);
      if (env.now_ms() - probed_ms >= (in_trouble ? in_trouble_ms : probe_ms)) void probeCeph();
      const entries = [...results].map(([key, { verdict, first_ms, last_ms }]) => [
        key,
        { ...verdict, ...(last_ms - first_ms >= lasting_ms && { is_lasting: true }) },
      ]);
      return entries.length === 0 ? undefined : Object.fromEntries(entries);
    },
  };
}
