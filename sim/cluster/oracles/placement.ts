/**
 * Oracle O9: whenever the configuration assigns an instance to another node, that node accepts new instances
 * and has the memory for all guests that it is to run. This is checked on the leader's configuration right
 * after the assignment, and never for instances that stay where they are. The node need not be healthy,
 * because it may be lost while the job that chose it is running. An instance's "owner" is the node that it is
 * assigned to.
 */
import type { StateView } from '../../../src/config/api.ts';
import type { Instance, Node } from '../../../src/config/model.ts';
import { leastMemory } from '../../../src/ops/planning/ballooning.ts';

export class PlacementOracle {
  readonly #fail: (what: string) => void;
  readonly #total_memory_mib: number;
  /**
   * Identifies the agent whose configuration was checked last. Another agent's configuration may differ by
   * any number of entries, so its first check only records the owners.
   */
  #of: unknown = null;
  readonly #owners = new Map<string, string>();
  #state: StateView | null = null;
  /** The instances whose guests still ran while repair was moving them because they supposedly did not. */
  readonly #were_running = new Set<string>();

  /** @param total_memory_mib The memory of each host. */
  constructor(total_memory_mib: number, fail: (what: string) => void) {
    this.#total_memory_mib = total_memory_mib;
    this.#fail = fail;
  }

  /**
   * Checks the instances whose owner has changed since the last call.
   * @param of Identifies the agent that `state` belongs to.
   */
  look(of: unknown, state: StateView): void {
    const known = of === this.#of;
    if (!known) this.#owners.clear();
    this.#of = of;
    this.#state = state;
    for (const instance of state.list('instances')) {
      const before = this.#owners.get(instance.uuid);
      const { node } = instance.owner;
      if (before === node) continue;
      this.#owners.set(instance.uuid, node);
      if (known) this.#judge(state, instance, state.get('nodes', node));
    }
  }

  /** Call it whenever a guest begins to run or halts. */
  runs(uuid: string, runs: boolean): void {
    const instance = this.#state?.get('instances', uuid);
    if (runs) this.#were_running.delete(uuid);
    else if (instance && didNotStart(this.#state!, instance)) this.#were_running.add(uuid);
  }

  #judge(state: StateView, instance: Instance, node: Node | undefined): void {
    const may_be_drained =
      wentBack(instance) || hadNoOtherReplica(state, instance, this.#were_running.has(instance.uuid));
    const wrong = node === undefined ? 'a node that does not exist' : against(node, may_be_drained);
    if (wrong !== null) this.#fail(`O9: instance ${instance.name} is given to ${wrong}`);
    if (instance.admin_state !== 'up') return;
    let needed_mib = 0;
    for (const other of state.list('instances'))
      if (other.owner.node === instance.owner.node && other.admin_state === 'up')
        needed_mib += leastMemory(state, other, other.owner.node);
    if (needed_mib > this.#total_memory_mib)
      this.#fail(
        `O9: instance ${instance.name} is given to ${node?.name}, which is then to run ${needed_mib} MiB of ${this.#total_memory_mib}`,
      );
  }
}

/**
 * A failover whose guest did not start may return it to its former node, even if that is drained
 * (failover-start.ts).
 */
function wentBack({ owner, owner_log }: Instance): boolean {
  const first = owner_log.findLastIndex(({ evidence }) => !evidence.text.startsWith('did not start on node'));
  return first < owner_log.length - 1 && owner_log[first]?.from?.node === owner.node;
}

/**
 * Returns whether the instance has replicated disks and was already down, so that it had no other node to go
 * to. A planned move does not qualify.
 */
function hadNoOtherReplica(state: StateView, instance: Instance, was_running: boolean): boolean {
  const { disks, owner_log } = instance;
  const was_down =
    ['horizon', 'power', 'word', 'boot', 'released'].includes(owner_log.at(-1)?.evidence.kind ?? '') ||
    (!was_running && didNotStart(state, instance));
  return was_down && disks.some((uuid) => state.get('disks', uuid)?.mirror !== undefined);
}

/** Whether repair is moving the instance because its guest cannot start on a node that is otherwise up. */
function didNotStart(state: StateView, { name }: Instance): boolean {
  return state
    .list('jobs')
    .flatMap(({ ops }) => ops)
    .some(
      ({ status, input }) =>
        status === 'running' && input['skein_cause'] === 'does-not-start' && input['instance_name'] === name,
    );
}

function against(node: Node, may_be_drained: boolean): string | null {
  const what = [
    node.offline && 'offline',
    node.drained && !may_be_drained && 'drained',
    !node.vm_capable && 'not vm_capable',
  ].filter((text) => text !== false);
  return what.length === 0 ? null : `${node.name}, which is ${what.join(' and ')}`;
}
