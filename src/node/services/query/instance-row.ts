/**
 * The query row of an instance, which joins its configuration with the latest reports of the nodes. Expensive
 * values are computed on first use and cached.
 */

import { keptReplicas } from '../../../config/disks/kept-replicas.ts';
import { dataDisks } from '../../../config/disks/state-disks.ts';
import { hypervisorHas } from '../../../config/hypervisors/index.ts';
import type { Disk, Instance, Node, Params } from '../../../config/model.ts';
import { fillBeParams, fillNicParams } from '../../../config/params.ts';
import { primaryHangs } from '../../../ops/opcodes/disk/stalled-storage.ts';
import { consoleData } from '../../../ops/opcodes/instance/console-data.ts';
import type { LiveNode, WritePath } from '../../../ops/types.ts';
import { leftText } from '../../../text/resync-progress.ts';
import { absenceText, replicaState } from '../problems/replica-state.ts';
import { type LiveGuest, type QueryContext, secondNodes } from './context.ts';
import { offline } from './field.ts';
import { guestCondition } from './guest-condition.ts';

export class InstanceRow {
  readonly context: QueryContext;
  readonly instance: Instance;
  #disks: readonly Disk[] | undefined;
  #beparams: Params | undefined;
  #hvparams: Params | undefined;
  #nicparams: readonly Params[] | undefined;

  constructor(context: QueryContext, instance: Instance) {
    this.context = context;
    this.instance = instance;
  }

  get node(): Node | undefined {
    return this.context.state.get('nodes', this.instance.primary_node);
  }

  get second(): readonly Node[] {
    const { state } = this.context;
    return secondNodes(this.context, this.instance).flatMap((uuid) => state.get('nodes', uuid) ?? []);
  }

  /** The data disks, without the disks that hold UEFI variables or TPM state. */
  get disks(): readonly Disk[] {
    return dataDisks(this.all_disks);
  }

  get all_disks(): readonly Disk[] {
    const { state } = this.context;
    this.#disks ??= this.instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
    return this.#disks;
  }

  get beparams(): Params {
    this.#beparams ??= { ...fillBeParams(this.context.cluster, this.instance) };
    return this.#beparams;
  }

  get hvparams(): Params {
    this.#hvparams ??= this.context.hvparamsOf(this.instance);
    return this.#hvparams;
  }

  /** The effective parameters of each NIC. */
  get nicparams(): readonly Params[] {
    const { cluster, state } = this.context;
    const group = this.node && state.get('groups', this.node.group);
    this.#nicparams ??= this.instance.nics.map((nic) => ({ ...fillNicParams(cluster, nic, group) }));
    return this.#nicparams;
  }

  get network_names(): readonly (string | null)[] {
    const { state } = this.context;
    return this.instance.nics.map(({ network }) => (network && state.get('networks', network)?.name) ?? null);
  }

  get status(): string {
    const { context, instance, node } = this;
    const guests = context.guestsOf(instance.uuid);
    const here = guests.find((found) => found.node === instance.primary_node)?.guest;
    return instanceStatus(instance, node, context.heard(node), here, here === undefined && guests.length > 0);
  }

  get condition(): unknown {
    const { context, instance } = this;
    const of = (guest?: LiveGuest) => guestCondition(instance, guest, context.instanceJobs);
    const found = this.ofGuest(of);
    return found === null ? of() : found;
  }

  /**
   * Applies `read` to the instance's guest. Returns null if the guest is not running, undefined if its node
   * has no current report, and `offline` if its node is marked offline.
   */
  ofGuest(read: (guest: LiveGuest) => unknown): unknown {
    const { context, instance, node } = this;
    if (node?.offline) return offline;
    if (context.heard(node) === undefined) return undefined;
    const guests = context.guestsOf(instance.uuid);
    const found = guests.find((one) => one.node === instance.primary_node) ?? guests[0];
    return found === undefined ? null : read(found.guest);
  }

  /** Whether the guest is running, or undefined if that is unknown. */
  get runs(): boolean | undefined {
    const runs = this.ofGuest(() => true);
    return runs === undefined || runs === offline ? undefined : runs === true;
  }

  /**
   * Describes the sync state of the replicas and the progress of a resync. Null if the instance has no
   * mirrored disks.
   */
  get mirror(): string | null {
    const { context, instance, node } = this;
    const found = replicaState(context.state, instance, (each) => context.heard(each) !== undefined);
    if (found === null) return null;
    if (found.is === 'single') return 'no second copy';
    if (found.is === 'differing') return 'replicas differ';
    if (found.is === 'unobserved') {
      const [absent] = found.nodes as [Node];
      const role = absent.uuid === instance.owner.node ? 'primary' : 'secondary';
      return context.stale ? 'unknown' : `${role} ${absent.name} is ${absenceText(absent)}`;
    }
    if (found.is !== 'behind')
      return primaryHangs(instance, context.heard(node)) ? `storage hangs on ${node?.name}` : 'in sync';
    const names = found.nodes.map((uuid) => context.state.get('nodes', uuid)?.name ?? uuid);
    const copied = this.resyncs;
    const [problem] = copied.flatMap((one) => one.problem ?? []);
    if (problem !== undefined) return `behind on ${names.join(' and ')}: ${problem}`;
    const progress = copied.length === 0 ? '' : `, ${leftText(copied)}`;
    return `behind on ${names.join(' and ')}${progress}`;
  }

  get resyncs(): NonNullable<LiveNode['mirrors']> {
    const reported = this.context.live.get(this.instance.primary_node)?.mirrors ?? [];
    return reported.filter(({ disk }) => this.all_disks.some(({ uuid }) => uuid === disk));
  }

  /**
   * For each data disk, whether its writes take the fast path to the secondary replica, and how they free
   * space there. An entry is undefined unless the disk is being mirrored.
   */
  get write_paths(): readonly (WritePath | undefined)[] {
    const reported = this.context.live.get(this.instance.primary_node)?.write_paths;
    return this.disks.map(({ uuid }) => reported?.[uuid]);
  }

  get kept_replicas(): readonly string[] {
    const { state } = this.context;
    return keptReplicas(state, this.instance).map(({ node }) => state.get('nodes', node)?.name ?? node);
  }

  /** How to reach the instance's console, in Ganeti's format. */
  get console(): unknown {
    const { instance, node } = this;
    const data = (port?: number) => consoleData(instance, this.hvparams, node?.name ?? '', port);
    // If the hypervisor has no console, the answer does not depend on whether the guest is running.
    return hypervisorHas(instance.hypervisor, 'console')
      ? this.ofGuest(({ screen_port }) => data(screen_port))
      : data();
  }
}

/**
 * Returns the instance's status as Ganeti names it.
 * @param report The current report of its primary node, if there is one.
 * @param guest Its guest on that node, if there is one.
 * @param elsewhere True if it runs on another node instead.
 */
export function instanceStatus(
  instance: Pick<Instance, 'admin_state' | 'admin_state_source'>,
  node: Pick<Node, 'offline'> | undefined,
  report: LiveNode | undefined,
  guest: Pick<LiveGuest, 'state' | 'storage_hang' | 'halt'> | undefined,
  elsewhere: boolean,
): string {
  const { admin_state } = instance;
  if (node?.offline) return 'ERROR_nodeoffline';
  if (report === undefined) return admin_state === 'up' ? 'ERROR_nodedown' : `ADMIN_${admin_state}`;
  if (elsewhere) return 'ERROR_wrongnode';
  if (guest) {
    if (admin_state !== 'up') return 'ERROR_up';
    if (guest.storage_hang) return 'ERROR_down';
    return guest.state === 'paused' || guest.halt === 'signal' ? 'paused' : 'running';
  }
  if (admin_state === 'up') return 'ERROR_down';
  return instance.admin_state_source === 'user' ? 'USER_down' : `ADMIN_${admin_state}`;
}
