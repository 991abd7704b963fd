/**
 * Keeps this host's DRBD devices in line with the Raft log, whether or not their guests run
 * (docs/internals/drbd.md).
 */

import { templatesWhere, usesDrbd } from '../../../config/disk-templates.ts';
import { isKeptOn } from '../../../config/disks/kept-replicas.ts';
import type { Disk } from '../../../config/model.ts';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { startTask } from '../../../runtime/task.ts';
import type { RemovalTurn } from '../../base/host/volume-guard.ts';
import type { MirrorLeft } from '../mirror/disk-memory.ts';
import type { DrbdLoopDeps, ReplicaDeps } from './deps.ts';
import { DrbdDevice } from './device.ts';
import { freezesPeer } from './owner-wait.ts';
import { localSpec } from './records.ts';

export interface DrbdLoop {
  /** The host's storage drivers. The one for DRBD activates a disk only if the Raft log allows it. */
  readonly storage: ReadonlyMap<string, StorageDriver>;
  /** The `remove` method of the DRBD driver may be called only within this turn. */
  readonly removalTurn: RemovalTurn;
  progress(): readonly MirrorLeft[];
  /** The UUIDs of the disks that are primary here, and are connected, connecting or frozen. */
  replicating(): Promise<readonly string[]>;
  /** Call it whenever Raft log entries were applied. */
  wake(): void;
  stop(): void;
}

const tick_ms = 500;

export function createDrbdLoop(given: DrbdLoopDeps): DrbdLoop {
  const { env, state, node_uuid, drivers } = given;
  const [template = ''] = templatesWhere(usesDrbd);
  const storage = drivers.storage.get(template);
  if (storage?.replication === undefined)
    return {
      storage: drivers.storage,
      removalTurn: (_volume, remove) => remove(),
      progress: () => [],
      replicating: async () => [],
      wake: () => undefined,
      stop: () => undefined,
    };
  const task = startTask(env, 'drbd-devices', { run: tick });
  let unregister: (() => void) | null = null;
  const deps: ReplicaDeps = {
    ...given,
    template,
    storage,
    replication: storage.replication,
    isStopped: () => task.signal.aborted,
  };
  const devices = new Map<string, DrbdDevice>();
  const localDisks = (): readonly Disk[] =>
    [
      ...state.find('disks', `copy ${node_uuid}`),
      ...state.find('disks', `stale ${node_uuid}`).filter(({ mirror }) => isKeptOn(mirror, node_uuid)),
    ].filter(({ dev_type }) => usesDrbd(dev_type));

  function deviceOf(uuid: string): DrbdDevice {
    // The listener for DRBD's fence-peer handler starts with the first device, so a host without DRBD disks
    // has none.
    if (!task.signal.aborted)
      unregister ??= deps.replication.onPeerLost((disk) => deviceOf(disk).mayWriteAlone());
    const device = devices.get(uuid) ?? new DrbdDevice(deps, uuid);
    devices.set(uuid, device);
    return device;
  }

  function tick(): number | null {
    const uuids = new Set(localDisks().map(({ uuid }) => uuid));
    for (const [uuid, device] of devices) if (!uuids.has(uuid) && device.is_idle) devices.delete(uuid);
    for (const uuid of uuids) deviceOf(uuid).check();
    return uuids.size === 0 ? null : tick_ms;
  }

  return {
    storage: new Map([...drivers.storage, [template, guardedDriver(deps, storage, deviceOf)]]),
    removalTurn({ template: own_template, spec }, remove) {
      if (own_template !== template) return remove();
      return deviceOf(spec.uuid).inTurn(async () => {
        // A disk that is still in the configuration may be in use, and only this replica is going away.
        const is_stale = state.get('disks', spec.uuid)?.mirror?.stale?.includes(node_uuid);
        if (is_stale && freezesPeer(await deps.replication.anyStatus(localSpec(spec, node_uuid))))
          throw new Error('the primary node has not disconnected from this replica yet');
        return remove();
      });
    },
    progress: () => [...devices.values()].flatMap((device) => device.progress() ?? []),
    async replicating() {
      const found = localDisks().map(async ({ uuid }) =>
        (await deviceOf(uuid).isReplicating()) ? [uuid] : [],
      );
      return (await Promise.all(found)).flat();
    },
    wake() {
      if (task.signal.aborted) return;
      if (task.isIdle()) task.wake();
      // Disks of migrating instances are checked without waiting for the next tick, because the destination
      // node waits until the source node allows two primaries.
      else
        for (const { uuid, instance } of localDisks())
          if (state.get('instances', instance)?.migration) deviceOf(uuid).check();
    },
    stop() {
      task.stop();
      unregister?.();
    },
  };
}

/**
 * Wraps the storage driver for job steps, so that they never change a device at the same time as the loop.
 */
function guardedDriver(
  deps: ReplicaDeps,
  storage: StorageDriver,
  deviceOf: (uuid: string) => DrbdDevice,
): StorageDriver {
  const local = (spec: DiskSpec): DiskSpec => localSpec(spec, deps.node_uuid);
  const inTurn = (spec: DiskSpec, act: (spec: DiskSpec) => Promise<void>): Promise<void> =>
    deviceOf(spec.uuid).inTurn(() => act(local(spec)));
  const make = async (spec: DiskSpec, act: (spec: DiskSpec) => Promise<void>): Promise<void> => {
    const device = deviceOf(spec.uuid);
    await device.inTurn(() => act(local(spec)));
    device.reset(spec);
    device.check();
  };
  const { fenced } = storage;
  return {
    ...storage,
    info: (spec) => storage.info(local(spec)),
    create: (spec) => make(spec, (own) => storage.create(own)),
    copy: (spec, source, options) => make(spec, (own) => storage.copy(own, source, options)),
    grow: (spec) =>
      inTurn(spec, (own) => {
        deviceOf(spec.uuid).forgetFencing();
        return storage.grow(own);
      }),
    deactivate: (spec) => inTurn(spec, (own) => storage.deactivate(own)),
    remove(spec) {
      deviceOf(spec.uuid).reset(null);
      return storage.remove(local(spec));
    },
    async activate(spec, use) {
      const device = deviceOf(spec.uuid);
      await device.activate(spec, use);
      return device.inTurn(() => storage.activate(spec, use));
    },
    ...(fenced && {
      fenced: (fence, use) => storage.fenced!(fence, (inner) => use(guardedDriver(deps, inner, deviceOf))),
    }),
  };
}
