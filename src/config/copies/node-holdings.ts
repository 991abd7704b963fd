/**
 * Describes the copies that the cluster loses with a node, for the rule in rule.ts. Instances and their
 * current replicas are not among them, because a node that has any cannot be removed at all.
 */

import { targetsOn } from '../backups/lost-targets.ts';
import { diskLabel } from '../disks/apply-detached.ts';
import { recordedDifference } from '../disks/comparisons.ts';
import type { Disk, Image, Instance, Node } from '../model.ts';
import { isOnSharedStorage, nodesWith } from '../snapshots/snapshots.ts';
import type { TableReader } from '../store/table-reader.ts';
import { type Basis, type Loss, type Place, refusal, type Survivor } from './rule.ts';
import { currentCopies, disksOf, nodeName } from './survivors.ts';

type Reader = Pick<TableReader, 'get' | 'list' | 'find'>;

/** The kinds of copies whose loss the user can ask for when a node is removed. */
export const holding_kinds = [
  'backups',
  'recovery-points',
  'exports',
  'images',
  'snapshots',
  'kept-replicas',
  'former-disks',
] as const;
export type HoldingKind = (typeof holding_kinds)[number];

export interface Holding {
  /** Null if the loss has a command of its own, which the remedy names. */
  readonly kind: HoldingKind | null;
  readonly loss: Loss;
}

interface Held {
  readonly kind: Holding['kind'];
  readonly id: string;
  /** Names the copy without its node. */
  readonly what: string;
  readonly parts: readonly (readonly Survivor[])[];
  readonly remedy: string;
  readonly instance?: Instance | undefined;
}

const no_other: Held['parts'] = [[]];

const copiesOn = (state: Reader, id: string, nodes: readonly string[], place: Place): readonly Survivor[] =>
  nodes
    .filter((node) => state.get('nodes', node) !== undefined)
    .map((node) => ({
      id,
      node,
      generation: 0,
      text: `its copy on node ${nodeName(state, node)}`,
      place,
      defect: null,
    }));

/** Only the target itself knows what it holds, and it may have the last backups of removed instances. */
function* targets(state: Reader, node: Node): Iterable<Held> {
  for (const { name, location } of targetsOn(state, node.uuid)) {
    const site = state.list('sites').find(({ target }) => target === name);
    const held = { id: name, parts: no_other };
    if (site === undefined)
      yield {
        ...held,
        kind: 'backups',
        what: `the directory ${location} of backup target ${name}`,
        remedy: `to keep its backups, copy it to another node, and run skein backup target remove ${name} and skein backup target add ${name} DIRECTORY --node NODE`,
      };
    else
      yield {
        ...held,
        kind: 'recovery-points',
        what: `the directory ${location} with the recovery points from site ${site.name}`,
        remedy: `to store new points elsewhere, run skein site modify ${site.name} --target TARGET, and then skein backup target remove ${name}`,
      };
  }
}

export const imagesOn = (state: Reader, node: string): readonly Image[] =>
  state.list('images').filter(({ nodes }) => nodes.includes(node));

function* images(state: Reader, node: Node): Iterable<Held> {
  for (const { uuid, name, nodes } of imagesOn(state, node.uuid))
    yield {
      kind: 'images',
      id: uuid,
      what: `image ${name}`,
      parts: [copiesOn(state, uuid, nodes, { kind: 'image' })],
      remedy: `run skein image remove ${name}, and add it again on another node`,
    };
}

function* snapshots(state: Reader, node: Node): Iterable<Held> {
  for (const snapshot of state.find('snapshots', `copy ${node.uuid}`)) {
    const holders = nodesWith(snapshot, 'complete');
    if (!holders.includes(node.uuid) || isOnSharedStorage(snapshot)) continue;
    const instance = state.get('instances', snapshot.instance);
    yield {
      kind: holders.length > 1 ? 'snapshots' : null,
      id: snapshot.uuid,
      what: `snapshot ${snapshot.name} of ${instance?.name}`,
      parts: [copiesOn(state, snapshot.uuid, holders, { kind: 'snapshot' })],
      remedy: `copy it with skein instance replace-disks --auto ${instance?.name}, or delete it: skein snapshot remove ${instance?.name} ${snapshot.name}`,
      instance,
    };
  }
}

function* detachedDisks(state: Reader, node: Node): Iterable<Held> {
  for (const disk of state.find('disks', `detached ${node.uuid}`))
    yield {
      kind: null,
      id: disk.uuid,
      what: `the detached disk ${diskLabel(disk)}`,
      parts: no_other,
      remedy: `attach it to an instance, or delete it and its data: skein disk remove ${disk.uuid}`,
    };
}

/** All disks are needed, because a guest could not be recovered from only some of them. */
function successorsOf(state: Reader, node: Node, disks: readonly Disk[], instance?: Instance): Held['parts'] {
  const others = state.list('nodes').filter(({ uuid }) => uuid !== node.uuid);
  const asker = others.find(({ offline, health }) => !offline && health === 'member') ?? node;
  const difference = instance && recordedDifference(state, instance);
  const defect = difference && refusal(`${difference.text} (instance ${instance.name})`);
  return disks.map((disk) =>
    currentCopies(state, disk, asker.uuid).map((copy) => ({
      ...copy,
      defect: copy.defect ?? defect ?? null,
    })),
  );
}

function* formerReplicas(state: Reader, node: Node): Iterable<Held> {
  const aside = state.list('aside_replicas').filter((record) => record.node === node.uuid);
  const stale = state.find('disks', `stale ${node.uuid}`);
  for (const uuid of new Set([...stale, ...aside].map(({ instance }) => instance))) {
    const instance = state.get('instances', uuid);
    if (instance !== undefined)
      yield {
        kind: 'kept-replicas',
        id: uuid,
        what: `the former replica of ${instance.name}`,
        parts: successorsOf(state, node, disksOf(state, instance), instance),
        remedy: `see skein instance why ${instance.name}`,
        instance,
      };
  }
}

function* formerDisks(state: Reader, node: Node): Iterable<Held> {
  for (const record of state.list('former_disks')) {
    if (!record.volumes.some((volume) => volume.node === node.uuid)) continue;
    const instance = state.get('instances', record.instance);
    const disks = disksOf(state, { disks: [...new Set([...record.successors, ...(instance?.disks ?? [])])] });
    yield {
      kind: 'former-disks',
      id: record.id,
      what: instance
        ? `the former data of ${instance.name}`
        : `the former disk ${diskLabel(record.disks[0]!)}`,
      parts: successorsOf(state, node, disks, instance),
      remedy: instance
        ? `if the present disks are lost for good, continue from these: skein instance failover --from-kept-replica -n ${node.name} ${instance.name}`
        : 'see skein disk list',
      instance,
    };
  }
}

/**
 * @param give_up The kinds whose loss the user has asked for.
 * @param exports The names in the node's last report. The replicated state does not list exports.
 */
export function holdingsOf(
  state: Reader,
  node: Node,
  give_up: readonly HoldingKind[],
  exports: readonly string[] = [],
): readonly Holding[] {
  const exported = exports.map(
    (name): Held => ({
      kind: 'exports',
      id: name,
      what: `the export of ${name}`,
      parts: no_other,
      remedy: `an export cannot be moved, so make another one with skein backup export -n NODE ${name}, and then give this one up`,
    }),
  );
  const recorded = [targets, images, snapshots, detachedDisks, formerReplicas, formerDisks];
  return [...recorded.flatMap((find) => [...find(state, node)]), ...exported].map(
    ({ kind, id, what, parts, remedy, instance }): Holding => {
      const elsewhere = parts.map((part) => part.filter((copy) => copy.node !== node.uuid));
      const is_asked = kind !== null && give_up.includes(kind);
      const basis: Basis = is_asked ? { kind: 'asked' } : { kind: 'survivors', parts: elsewhere };
      const loss: Loss = {
        copy: { id, node: node.uuid, generation: 0 },
        text: `${what} on node ${node.name}`,
        instance: instance?.uuid ?? '',
        owner_epoch: instance?.owner.epoch ?? 0,
        basis,
        remedy,
      };
      return { kind, loss };
    },
  );
}
