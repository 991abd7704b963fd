/**
 * Plays the administrator who chooses between copies where Skein leaves that to a person: between replicas
 * that differ, and between former disks and their successors on a host that stays down.
 */
import type { StateView } from '../../../src/config/api.ts';
import { formerDisksOf, isCompleteOn } from '../../../src/config/copies/former-disks.ts';
import { recordedDifference } from '../../../src/config/disks/comparisons.ts';
import type { Instance, Node, OpInput } from '../../../src/config/model.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { FaultScene } from '../faults/fault-scene.ts';
import { op } from '../recipes/recipe.ts';

const tend_every_ms = 10_000;
/** While there are faults, a choice stays open for some time, so that they meet it. */
const choice_chance = 0.3;

export class CopyOperator {
  readonly #scene: FaultScene;
  readonly #knobs: Knobs;

  constructor(scene: FaultScene, knobs: Knobs) {
    this.#scene = scene;
    this.#knobs = knobs;
  }

  start(): void {
    const { acts, cluster } = this.#scene;
    acts.after(tend_every_ms, () => this.start());
    const state = cluster.leader()?.member.state;
    if (state === undefined || (!acts.idle && !this.#scene.on)) return;
    for (const instance of state.list('instances')) {
      const prefix = `client-choice-${instance.name}-`;
      if (state.find('jobs', 'open').some(({ request_id }) => request_id.startsWith(prefix))) continue;
      if (this.#scene.on && !this.#knobs.chance(choice_chance)) continue;
      const choice =
        this.#returnToFormer(state, instance) ??
        this.#chooseReplica(state, instance) ??
        addSecondary(state, instance);
      if (choice !== null) acts.perform({ do: 'submit', request: `${prefix}${acts.now_ms}`, ops: [choice] });
    }
  }

  #returnToFormer(state: StateView, instance: Instance): OpInput | null {
    const { acts, cluster } = this.#scene;
    const owner = state.get('nodes', instance.owner.node)!;
    const is_off = cluster.hosts.some(({ name, power }) => name === owner.name && !power);
    if (!is_off || !['lost', 'fenced'].includes(owner.health)) return null;
    const [record] = formerDisksOf(state.list('former_disks'), instance.uuid);
    const node = state
      .list('nodes')
      .find((each) => record && isUsable(each) && isCompleteOn(record, each.uuid));
    if (node === undefined) return null;
    // A guest with local disks is not HA-managed, so only this confirmation proves that it has stopped.
    if (owner.word === undefined) acts.perform({ do: 'vouch', host: node.name, node: owner.name });
    cluster.marks.hit('operator returned to former disks');
    return continueOn(instance, node);
  }

  #chooseReplica(state: StateView, instance: Instance): OpInput | null {
    if (recordedDifference(state, instance) === null) return null;
    const { data, marks } = this.#scene.cluster;
    const disk = instance.disks[0]!;
    const { nodes, in_sync } = state.get('disks', disk)!.mirror!;
    const owner = state.get('nodes', instance.owner.node)!;
    const second = state.get('nodes', nodes.find((uuid) => uuid !== owner.uuid) ?? '');
    if (second?.drained && !this.#scene.on)
      return op('NODE_SET_PARAMS', { node_name: second.name, drained: false });
    if (second === undefined || !isUsable(second)) return null;
    const [own, other] = [owner, second].map(({ name }) => data.contentOf(data.find(name, disk)));
    // The operator has checked the data in the guest, and sometimes prefers its latest writes to the damage.
    if (other!.write > 0 && own!.damage > other!.damage && this.#knobs.chance(0.6)) {
      marks.hit('operator chose the secondary replica');
      if (!in_sync.includes(second.uuid)) return continueOn(instance, second);
      return op('INSTANCE_FAILOVER', { instance_name: instance.name, shutdown_timeout: 2 });
    }
    marks.hit('operator chose the primary replica');
    return op('INSTANCE_REPLACE_DISKS', { instance_name: instance.name, mode: 'replace_on_secondary' });
  }
}

const isUsable = ({ health, offline, drained }: Node): boolean => health === 'member' && !offline && !drained;

const continueOn = ({ name }: Instance, node: Node): OpInput =>
  op('INSTANCE_FAILOVER', {
    instance_name: name,
    target_node: node.name,
    skein_from_kept: true,
    shutdown_timeout: 2,
  });

/** Repair adds no secondary to an instance that has continued from a kept replica. */
function addSecondary(state: StateView, { name, disks, owner }: Instance): OpInput | null {
  const { nodes, kept } = state.get('disks', disks[0] ?? '')?.mirror ?? {};
  if (nodes?.length !== 1 || kept === undefined || !isUsable(state.get('nodes', owner.node)!)) return null;
  return op('INSTANCE_REPLACE_DISKS', { instance_name: name, mode: 'replace_new_secondary' });
}
