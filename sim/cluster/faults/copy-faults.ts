/**
 * Faults in which replicas of mirrored disks fail writes. The replicas keep their earlier data. Together with
 * other faults, a replica that loses data could be the only one left (docs/internals/mirror.md, "Disk
 * errors"), and oracle O2 (no acknowledged write is lost) must hold without exceptions.
 */

import { switchedTo } from '../../../src/config/disks/switched.ts';
import { contestedCopy, openChoice, soundNodeIn } from '../../../src/config/ha/good-replica.ts';
import { nodesInSync } from '../../../src/config/ha/protected.ts';
import { Knobs } from '../../kit/knobs.ts';
import { hasDevicesFor } from '../oracles/device-supply.ts';
import { total_memory_mib } from '../world.ts';
import type { FaultScene } from './fault-scene.ts';

const tend_every_ms = 60_000;

export class CopyFaults {
  readonly #scene: FaultScene;
  #tended = false;

  constructor(scene: FaultScene) {
    this.#scene = scene;
  }

  /**
   * Makes all replicas on one host fail for a while, both the primary replicas of its guests and the
   * secondary replicas of others.
   */
  strike(knobs: Knobs): void {
    const { cluster, acts } = this.#scene;
    const holders = cluster.hosts.filter(
      ({ name, mirrors }) => mirrors.copies.size > 0 || cluster.drbd.hasVolumes(name),
    );
    if (holders.length === 0 || !this.#allGuestsFit()) return;
    const own = new Knobs(Math.floor(acts.now_ms));
    const any_holder = knobs.pick(holders).name;
    // Prefer hosts with a guest that could switch to its secondary replica, because the other faults leave
    // few of them.
    const primaries = cluster.options.drbd ? [] : this.#protectedPrimaries();
    const host = primaries.length > 0 && own.chance(0.7) ? own.pick(primaries) : any_holder;
    if (cluster.options.drbd && knobs.chance(0.5)) {
      acts.perform({ do: 'congest-drbd', host, ms: knobs.integer(1_000, 40_000) });
      return;
    }
    const pausing = !cluster.options.drbd &&
      own.chance(0.7) && { pauses: true, sync_ms: own.pick([0, 100, 1_000, 15_000]) };
    acts.perform({ do: 'copy-errors', host, on: true, keeps: true, ...pausing });
    this.#scene.later(knobs.exponential(10_000, 60_000), { do: 'copy-errors', host, on: false });
    cluster.marks.hit('fault: copies fail');
    if (!this.#tended) this.#tend();
    this.#tended = true;
  }

  /** The hosts that run a guest whose replicas are all in sync. */
  #protectedPrimaries(): readonly string[] {
    const { cluster } = this.#scene;
    const state = cluster.leader()?.member.state;
    return (state?.list('instances') ?? [])
      .filter(
        ({ disks }) => nodesInSync(disks.flatMap((uuid) => state?.get('disks', uuid) ?? []))?.size === 2,
      )
      .flatMap(({ uuid }) => [...cluster.oracles.hostsRunning(uuid)]);
  }

  /**
   * Returns whether all instances are small enough to fit on any host. No simulated operator would free
   * memory for a guest that can start on only one host.
   */
  #allGuestsFit(): boolean {
    const instances = this.#scene.cluster.leader()?.member.state.list('instances');
    return instances?.every(({ beparams }) => Number(beparams.maxmem) < total_memory_mib / 16) === true;
  }

  /**
   * Periodically does what an operator would do for guests that can start only from their secondary replica
   * and that automatic repair does not handle.
   */
  #tend(): void {
    const { cluster, acts } = this.#scene;
    acts.after(tend_every_ms, () => this.#tend());
    const state = cluster.leader()?.member.state;
    if (state === undefined) return;
    for (const instance of state.list('instances')) {
      const { name, uuid, admin_state } = instance;
      // After a cluster recovery, keep the primary replica. It has lost no data here, while the secondary may
      // have gone out of sync without the recovered Raft log knowing.
      if (openChoice(state, instance) !== null) {
        const keep = {
          OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
          instance_name: name,
          mode: 'replace_on_secondary',
        };
        const other = state.get(
          'nodes',
          contestedCopy(instance, (disk) => state.get('disks', disk)) ?? '',
        )?.name;
        // A replica cannot be replaced on a host that is gone for good. Marking that node offline gives it up
        // too. That needs `force` if guests of that node cannot fail over.
        const is_gone = cluster.hosts.some((host) => host.name === other && host.lost);
        const offline = { OP_ID: 'OP_NODE_SET_PARAMS', node_name: other ?? '', offline: true, force: true };
        // The last master candidate cannot be marked offline, so the guest's own node becomes one first.
        const has_candidate = state.list('nodes').some((one) => one.master_candidate && one.name !== other);
        const promote = {
          OP_ID: 'OP_NODE_SET_PARAMS',
          node_uuid: instance.owner.node,
          master_candidate: true,
        };
        acts.perform({
          do: 'submit',
          request: `own-copy-${name}-${acts.now_ms}`,
          ops: is_gone ? [...(has_candidate ? [] : [promote]), offline] : [keep],
        });
      }
      const sound = soundNodeIn(state, instance);
      if (sound === null || admin_state !== 'up') continue;
      // A guest that has switched to its secondary replica keeps running, but has only one replica until it
      // has moved.
      if (cluster.oracles.hostsRunning(uuid).size > 0 && switchedTo(state, instance) === null) continue;
      const undrain = { OP_ID: 'OP_NODE_SET_PARAMS', node_name: sound.name, drained: false };
      const failover = { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: name, target_node: sound.name };
      // The guest cannot leave while it is tied to a device, or needs one that the other node lacks.
      const skein_devices = (instance.devices ?? []).map(() => ['remove', -1]);
      const detach = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: name, skein_devices };
      const ops = [
        ...(sound.drained ? [undrain] : []),
        ...(hasDevicesFor(cluster, state, sound, instance, true) ? [] : [detach]),
        failover,
      ];
      acts.perform({ do: 'submit', request: `sound-copy-${name}-${acts.now_ms}`, ops });
    }
  }
}
