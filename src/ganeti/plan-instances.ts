/**
 * Plans the import of instances in batches of limited size, and lists the guests that an administrator must
 * then move by hand.
 */
import { isTakenInPlace } from '../config/disk-templates.ts';
import { hypervisor_names } from '../config/hypervisors/index.ts';
import { keptProfile } from '../config/hypervisors/kvm-profile.ts';
import type { Node, Params } from '../config/model.ts';
import { fillHvParams } from '../config/params.ts';
import { type TakenDisks, takeDisks } from './disks.ts';
import type { GanetiDocument, GanetiInstance } from './document.ts';
import { takePrivateParams } from './parameters.ts';
import type { Fate, Planning, WaitingGuest } from './planning.ts';
import { takeInstance } from './take-instance.ts';
import type { InstanceAddition } from './trial.ts';

/**
 * The limits for one job: the number of instances and their size as JSON. Both are far below what a request
 * and a Raft log entry may carry.
 */
const max_instances = 50;
const max_chars = 256 * 1024;

export function planInstances(
  planning: Planning,
  all: readonly GanetiInstance[],
  extent_mib: number,
): { readonly guests: readonly WaitingGuest[]; readonly instances: Fate } {
  const { document, present, members, trial, notes, step } = planning;
  const ours = new Map(present.instances.map((instance) => [instance.uuid, instance]));
  const leftOut = new Set<string>();
  const leaveOut = ({ uuid, name }: Pick<GanetiInstance, 'uuid' | 'name'>, why: string): void => {
    leftOut.add(uuid);
    notes.add(`instance ${name}`, `not imported: ${why}`);
  };
  const wanted: InstanceAddition[] = [];
  const hidden = new Map<string, Params>();
  const waiting: (WaitingGuest & { readonly uuid: string })[] = [];
  for (const given of all) {
    const node = members.get(given.primary_node ?? '');
    const disks = takeDisks(document, given, present.cluster, extent_mib);
    const here = ours.get(given.uuid);
    if (here === undefined) {
      const found = additionOf(planning, given, node, disks);
      if (typeof found === 'string') {
        leaveOut(given, found);
        continue;
      }
      wanted.push(found);
      const set = takePrivateParams(given.osparams_private, `instance ${given.name}`, notes);
      if (Object.keys(set).length > 0) hidden.set(given.uuid, set);
    }
    if (here?.forthcoming && !given.forthcoming)
      notes.add(
        `instance ${given.name}`,
        'it was imported as a reservation and has since been created in Ganeti; run skein instance remove, then import again',
      );
    // A forthcoming instance is only a reservation. There is no guest to move from it or into it.
    if (given.forthcoming || here?.forthcoming) continue;
    const started = here !== undefined && (here.admin_state === 'up' || here.owner.epoch > 1);
    if (here !== undefined && isTakenInPlace(here.disk_template)) continue;
    if (started || node === undefined || typeof disks === 'string') continue;
    const { uuid, name, admin_state } = given;
    const { bring, was_mirrored } = disks;
    waiting.push({ uuid, name, node: node.name, admin_state, bring, was_mirrored });
  }
  const additions = pieces(wanted, hidden).flatMap((piece) => {
    const refusals = trial.addAll(piece);
    return piece.filter(({ instance }, at) => {
      const refusal = refusals[at] ?? null;
      if (refusal !== null) leaveOut(instance, refusal);
      return refusal === null;
    });
  });
  for (const objects of pieces(additions, hidden)) {
    const theirs = objects.flatMap(({ instance: { uuid } }) =>
      hidden.has(uuid) ? [[uuid, hidden.get(uuid)!] as const] : [],
    );
    const secrets = theirs.length === 0 ? {} : { osparams_private: Object.fromEntries(theirs) };
    step(`${objects.length} instances`, [{ OP_ID: 'OP_CLUSTER_IMPORT', objects, ...secrets }]);
  }
  const there = all.filter(({ uuid }) => ours.has(uuid)).length;
  return {
    guests: waiting.filter(({ uuid }) => !leftOut.has(uuid)).map(({ uuid: _, ...guest }) => guest),
    instances: { taken: additions.length, there, left_out: leftOut.size },
  };
}

/** Sorts the instances by node and then by name, so that each batch involves few nodes. */
export function inOrder({ instances, nodes }: GanetiDocument): readonly GanetiInstance[] {
  const keyOf = ({ primary_node, name }: GanetiInstance): string =>
    `${nodes[primary_node ?? '']?.name ?? ''} ${name}`;
  return Object.values(instances)
    .map((instance) => [keyOf(instance), instance] as const)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, instance]) => instance);
}

/** Returns the command that adds the instance, or a message that says why the instance cannot be imported. */
export function additionOf(
  { document, present, notes }: Planning,
  given: GanetiInstance,
  node: Node | undefined,
  disks: TakenDisks | string,
): InstanceAddition | string {
  if (given.primary_node == null) return 'it has no primary node';
  if (!hypervisor_names.includes(given.hypervisor))
    return `it uses the hypervisor ${given.hypervisor}, which is not supported`;
  if (node === undefined)
    return `its node ${document.nodes[given.primary_node]?.name ?? ''} has not joined this cluster yet`;
  if (typeof disks === 'string') return disks;
  const { instance, ...addition } = takeInstance(document, given, node, disks, notes);
  const hvparams = { ...instance.hvparams, ...keptProfile({}, fillHvParams(present.cluster, instance)) };
  return { ...addition, instance: { ...instance, hvparams } };
}

/**
 * Splits the additions into batches that each fit into one job.
 * @param hidden The private OS parameters by instance UUID. They are sent in the same job, so they count
 * towards its size.
 */
function pieces(
  additions: readonly InstanceAddition[],
  hidden: ReadonlyMap<string, Params>,
): readonly (readonly InstanceAddition[])[] {
  const found: InstanceAddition[][] = [];
  let chars = 0;
  for (const addition of additions) {
    const more = JSON.stringify([addition, hidden.get(addition.instance.uuid)]).length;
    const last = found.at(-1);
    if (last === undefined || last.length === max_instances || chars + more > max_chars) {
      found.push([addition]);
      chars = more;
    } else {
      last.push(addition);
      chars += more;
    }
  }
  return found;
}
