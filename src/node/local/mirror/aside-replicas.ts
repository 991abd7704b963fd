/**
 * Renames and deletes the replicas that this host sets aside while it builds their successors
 * (docs/internals/deletion.md, "Setting a replica aside"). Every step can be repeated after a crash.
 */

import { lossOfAside } from '../../../config/copies/aside.ts';
import { aside_slots, asideVolume, isAsideReleased } from '../../../config/disks/aside-replicas.ts';
import type { AsideReplica } from '../../../config/disks/tables.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { obtainPermit } from '../../base/host/permits.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';

export class AsideReplicas {
  readonly #deps: Omit<MirrorLoopDeps, 'boot'>;
  /** For each disk, the `log_index` of the record whose volume this agent has seen. */
  readonly #seen = new Map<string, number>();

  constructor(deps: Omit<MirrorLoopDeps, 'boot'>) {
    this.#deps = deps;
  }

  /** Returns the records for which {@link advance} has something to do. */
  pending(): readonly AsideReplica[] {
    const { state, node_uuid } = this.#deps;
    const isAtRest = ({ disk, log_index, status }: AsideReplica): boolean =>
      status === 'returned' || (status === 'kept' && this.#seen.get(disk) === log_index);
    return state
      .list('aside_replicas')
      .filter((record) => record.node === node_uuid && (isAsideReleased(state, record) || !isAtRest(record)));
  }

  async advance(record: AsideReplica): Promise<void> {
    const { env, state, propose } = this.#deps;
    const { disk, node, log_index, status, volume } = record;
    const kept = asideVolume(volume, 'kept');
    const report = (type: 'aside-gone' | 'aside-returned'): Promise<void> =>
      propose({ type, time: env.wall_s(), disk, log_index });
    if (isAsideReleased(state, record)) {
      await this.#delete(record);
      this.#seen.delete(disk);
      await report('aside-gone');
    } else if (status === 'leaving') {
      if (!(await this.#exists(record, kept))) await this.#rename(record, volume, kept);
      await propose({ type: 'mirror-copy-gone', time: env.wall_s(), disk, node });
    } else if (status === 'returning') {
      if (await this.#exists(record, kept))
        await this.#rename(record, volume, asideVolume(volume, 'partial'));
      await this.#rename(record, kept, volume);
      await report('aside-returned');
    } else if (await this.#exists(record, kept)) this.#seen.set(disk, log_index);
    else {
      // The replica was missing already, or a recovered Raft log has forgotten its deletion.
      this.#needCurrent(record);
      await report('aside-gone');
    }
  }

  /** It rejects while the pool is not mounted. */
  async #exists({ dev_type }: AsideReplica, volume: DiskSpec): Promise<boolean> {
    return (await storageOf(this.#deps.drivers, dev_type).info(volume)).exists;
  }

  #needCurrent(record: AsideReplica): void {
    const { state } = this.#deps;
    const { disk, log_index, status } = record;
    const now = state.get('aside_replicas', disk);
    const is_same = now?.log_index === log_index && now.status === status && !isAsideReleased(state, record);
    if (this.#deps.mayStart() !== null || !is_same)
      throw new Error(`the former replica of disk ${disk} waits until this node has the current state`);
  }

  /** Does nothing if `from` does not exist. */
  #rename(record: AsideReplica, from: DiskSpec, to: DiskSpec): Promise<void> {
    const { state, drivers, volumes } = this.#deps;
    return volumes.inTurn(record.disk, async () => {
      this.#needCurrent(record);
      // An export would go on writing to the volume under its new name.
      await drivers.mirror.forget(record.disk, (uuid) => state.get('disks', uuid)?.mirror?.epoch);
      if (!(await this.#exists(record, from))) return;
      this.#needCurrent(record);
      await storageOf(drivers, record.dev_type).rename!(from, to);
    });
  }

  async #delete(record: AsideReplica): Promise<void> {
    const deps = this.#deps;
    const describe = () => lossOfAside(deps.state, record);
    const permit = await obtainPermit(deps, describe, () => deps.mayStart() === null);
    if (permit.kind === 'refusal') throw new Error(permit.message);
    for (const slot of aside_slots) {
      const volume = { template: record.dev_type, spec: asideVolume(record.volume, slot) };
      if (!(await deps.volumes.inTurn(record.disk, () => deps.volumes.delete(volume, permit))))
        throw new Error(`${describe().text} is kept for now, because the cluster has changed meanwhile`);
    }
  }
}
