/**
 * The plan for the instances that are imported in place, without moving their disks. Each gets its own job
 * once it is offline in Ganeti.
 */
import { isShared } from '../config/disk-templates.ts';
import type { Node } from '../config/model.ts';
import type { GanetiInstance } from './document.ts';
import { keepDisks } from './in-place-disks.ts';
import { instanceRecord } from './instance-record.ts';
import { takePrivateParams } from './parameters.ts';
import { additionOf } from './plan-instances.ts';
import type { Fate, ImportStep, PendingGuest, Planning } from './planning.ts';
import { createTrial } from './trial.ts';

export interface Takeovers {
  readonly fate: Fate;
  readonly taken: readonly PendingGuest[];
  readonly pending: readonly PendingGuest[];
  /** Jobs that change nothing, and only check whether the selected instances would start in this cluster. */
  readonly checks: readonly ImportStep[];
}

/**
 * Returns the nodes that must confirm that they do not use an instance's shared disks. Returns an error
 * message if one of them has not joined this cluster.
 */
function sharingNodes({ document, members }: Planning): readonly Node[] | string {
  const hosts = Object.values(document.nodes).filter(({ vm_capable }) => vm_capable !== false);
  const absent = hosts.find(({ uuid }) => !members.has(uuid));
  if (absent === undefined) return hosts.map(({ uuid }) => members.get(uuid)!);
  return `its disks are shared, and node ${absent.name} must join this cluster to confirm that it does not use them`;
}

function takeoverOf(planning: Planning, given: GanetiInstance, present: Planning['present']) {
  const { document, members, notes } = planning;
  const node = members.get(given.primary_node ?? '');
  // The instance is imported as down. It is offline in Ganeti only to prevent Ganeti from starting it.
  const down = { ...given, admin_state: 'down' } as const;
  const object = additionOf(planning, down, node, keepDisks(document, given, members, present));
  if (typeof object === 'string') return object;
  const master = document.nodes[document.cluster.master_node ?? ''];
  if (master === undefined || !members.has(master.uuid))
    return "Ganeti's master has not joined this cluster yet";
  const others = isShared(object.instance.disk_template) ? sharingNodes(planning) : [];
  if (typeof others === 'string') return others;
  const hidden = takePrivateParams(given.osparams_private, `instance ${given.name}`, notes);
  return {
    OP_ID: 'OP_INSTANCE_TAKE_OVER',
    object,
    ...(Object.keys(hidden).length > 0 && { osparams_private: { [given.uuid]: hidden } }),
    master: members.get(master.uuid)!.uuid,
    master_name: master.name,
    record: instanceRecord(document, given.uuid)!.version,
    other_nodes: others.map(({ uuid }) => uuid),
  };
}

export function planTakeovers(planning: Planning, instances: readonly GanetiInstance[]): Takeovers {
  const { members, trial, notes, step } = planning;
  const present = trial.present();
  const known = new Set(present.instances.map(({ uuid }) => uuid));
  const missing = instances.filter(({ uuid }) => !known.has(uuid));
  // A second copy of the state, on which all instances are tried, including those that are not taken over
  // yet. A refusal is thus known before a guest is stopped.
  const later = createTrial(present);
  const taken: PendingGuest[] = [];
  const pending: PendingGuest[] = [];
  const checks: ImportStep[] = [];
  for (const given of missing) {
    const { name, admin_state } = given;
    const op = takeoverOf(planning, given, present);
    const refusal = typeof op === 'string' ? op : later.add(op.object);
    if (typeof op === 'string' || refusal !== null) {
      notes.add(`instance ${name}`, `not imported: ${refusal}`);
      continue;
    }
    const guest = { name, node: members.get(given.primary_node!)!.name, admin_state };
    const is_wanted = planning.in_place?.only?.includes(name) ?? true;
    const { osparams_private: _, ...shown } = op;
    if (is_wanted) checks.push({ title: `check instance ${name}`, ops: [{ ...shown, only_check: true }] });
    const is_due = is_wanted && admin_state === 'offline';
    (is_due ? taken : pending).push(guest);
    if (!is_due) continue;
    trial.add(op.object);
    step(`take over instance ${name}`, [op]);
  }
  const left_out = missing.length - taken.length - pending.length;
  return {
    fate: { taken: taken.length, there: instances.length - missing.length, left_out },
    taken,
    pending,
    checks,
  };
}
