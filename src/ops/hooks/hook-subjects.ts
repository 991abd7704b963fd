/** What an operation with hooks is about, found from its parameters: as it is now, or is planned. */
import type { StateView } from '../../config/api.ts';
import type { Nic, OpInput, Params } from '../../config/model.ts';
import { findGroup, findInstance, findNetwork, findNode } from '../opcodes/common/lookup.ts';
import { networkSetParams } from '../opcodes/network/network-set-params.ts';
import type { InstanceBackup } from '../types.ts';
import {
  disksOf,
  type Environment,
  instanceEnvironment,
  type KnownDisk,
  type KnownInstance,
  named,
  networkEnvironment,
  secondariesOf,
} from './hook-environment.ts';

/** What an opcode has decided by itself before its first act. */
export interface Foretold {
  /** uuid of the node where its instance, or the second copy of that, is to be. */
  readonly target?: string;
  /** An instance that it is about to make. */
  readonly instance?: KnownInstance;
  readonly disks?: readonly KnownDisk[];
  /** The backup that it is made of: uuid of its node, and paths there. */
  readonly source?: { readonly node: string; readonly files?: InstanceBackup['files'] } | null;
  /** What an instance that is modified is to have. */
  readonly changed?: { readonly beparams: Params | undefined; readonly nics: readonly Nic[] | undefined };
}

export interface Scene {
  readonly state: StateView;
  readonly input: OpInput;
  /** uuid */
  readonly leader: string;
  readonly foretold: Foretold;
  /** uuid of the object that it is about, once that was found; its name may change on the way. */
  readonly object: string | null;
}

/** What an operation is about, as it is in this moment. */
export interface Subject {
  readonly uuid: string;
  readonly name: string;
  readonly env: Environment;
  /** uuids of the nodes that have to do with it. */
  readonly nodes: readonly string[];
}

export const text = (value: unknown): string | null =>
  typeof value === 'string' && value !== '' ? value : null;
const refIn = (input: OpInput, kind: string): string =>
  text(input[`${kind}_uuid`]) ?? text(input[`${kind}_name`]) ?? '';
export const nodeName = (state: StateView, ref: unknown): string =>
  text(ref) === null ? '' : (findNode(state, String(ref))?.name ?? String(ref));

export function cluster({ state }: Scene): Subject | null {
  const found = state.list('cluster')[0];
  if (found === undefined) return null;
  return { uuid: found.uuid, name: found.cluster_name, env: {}, nodes: [] };
}

export function instance({ state, input, object, foretold }: Scene): Subject | null {
  const found = findInstance(state, object ?? refIn(input, 'instance')) ?? foretold.instance;
  if (found === undefined) return null;
  const disks = found === foretold.instance ? (foretold.disks ?? []) : disksOf(state, found);
  const target = foretold.target === undefined ? [] : [foretold.target];
  const nodes = [found.primary_node, ...secondariesOf(found, disks), ...target];
  return { uuid: found.uuid, name: found.name, env: instanceEnvironment(state, found, disks), nodes };
}

/** As Ganeti tells of it: memory, processors and NICs as they are to be, all else (`INSTANCE_BE_*`, too) as it is. */
export function modifiedInstance(scene: Scene): Subject | null {
  const { state, object, foretold } = scene;
  const subject = instance(scene);
  const now = state.get('instances', subject?.uuid ?? '');
  if (subject === null || now === undefined || object !== null) return subject;
  const { beparams = now.beparams, nics = now.nics } = foretold.changed ?? {};
  const planned = instanceEnvironment(state, { ...now, beparams, nics }, disksOf(state, now));
  const kept = Object.entries(subject.env).filter(([name]) => name.startsWith('INSTANCE_BE_'));
  return { ...subject, env: { ...planned, ...Object.fromEntries(kept) } };
}

export function node({ state, input, object }: Scene): Subject | null {
  const found = findNode(state, object ?? refIn(input, 'node'));
  if (found === undefined) return null;
  return { uuid: found.uuid, name: found.name, env: { NODE_NAME: found.name }, nodes: [found.uuid] };
}

/** A group, or all of the cluster, with the tags of all that is looked at. */
export function verified({ state, input }: Scene): Subject | null {
  const found = state.list('cluster')[0];
  const only = text(input['group_name']);
  const uuid = only === null ? null : findGroup(state, only)?.uuid;
  if (found === undefined || uuid === undefined) return null;
  const nodes = state.list('nodes').filter((each) => uuid === null || each.group === uuid);
  const tags = named('NODE_TAGS_', Object.fromEntries(nodes.map((each) => [each.name, each.tags])));
  const env = { CLUSTER_TAGS: found.tags.join(' '), ...tags };
  return { uuid: found.uuid, name: found.cluster_name, env, nodes: nodes.map((each) => each.uuid) };
}

/** The node itself is on its way out: the others are told. */
export function removedNode(scene: Scene): Subject | null {
  const found = node(scene);
  const others = scene.state.list('nodes').flatMap(({ uuid }) => (uuid === found?.uuid ? [] : [uuid]));
  return found && { ...found, nodes: others };
}

export function group({ state, input, object }: Scene): Subject | null {
  const found = findGroup(state, object ?? refIn(input, 'group'));
  const group_name = found?.name ?? text(input['group_name']);
  if (group_name === null) return null;
  const nodes = state.list('nodes').flatMap((each) => (each.group === found?.uuid ? [each.uuid] : []));
  return { uuid: found?.uuid ?? '', name: group_name, env: { GROUP_NAME: group_name }, nodes };
}

export function network({ state, input, object }: Scene): Subject | null {
  const found = findNetwork(state, object ?? refIn(input, 'network'));
  const network_name = found?.name ?? text(input['network_name']);
  if (network_name === null) return null;
  const groups = state.list('groups').filter(({ networks }) => networks?.[found?.uuid ?? ''] !== undefined);
  const nodes = state.list('nodes').filter((each) => groups.some(({ uuid }) => uuid === each.group));
  const planned = {
    network: null,
    gateway: null,
    network6: null,
    gateway6: null,
    mac_prefix: null,
    tags: [],
  };
  const env = networkEnvironment(found ?? { ...planned, ...input, name: network_name });
  return { uuid: found?.uuid ?? '', name: network_name, env, nodes: nodes.map(({ uuid }) => uuid) };
}

/** As Ganeti tells of it: gateways and prefixes as they are to be. */
export function modifiedNetwork(scene: Scene): Subject | null {
  const subject = network(scene);
  const now = scene.state.get('networks', subject?.uuid ?? '');
  if (subject === null || now === undefined || scene.object !== null) return subject;
  return { ...subject, env: networkEnvironment({ ...now, ...networkSetParams.parse(scene.input).changes }) };
}

/** Run on the nodes of the group, which may have none yet of the network's. */
export function connection(scene: Scene): Subject | null {
  const found = network(scene);
  const there = group({ ...scene, object: null });
  const now = scene.state.get('groups', there?.uuid ?? '')?.networks?.[found?.uuid ?? ''];
  const how =
    now && named('GROUP_NETWORK_', { MODE: now['mode'], LINK: now['link'], VLAN: now['vlan'] ?? '' });
  return found && { ...found, env: { ...found.env, ...there?.env, ...how }, nodes: there?.nodes ?? [] };
}
