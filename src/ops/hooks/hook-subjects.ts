/**
 * Finds the subject of an operation's hooks from its parameters. The subject is the existing or planned
 * object that the operation works on, with its environment variables and its nodes.
 */

import type { StateView } from '../../config/api.ts';
import type { OpInput } from '../../config/model.ts';
import { findGroup, findInstance, findNetwork, findNode } from '../opcodes/common/lookup.ts';
import {
  disksOf,
  instanceEnvironment,
  named,
  networkEnvironment,
  secondariesOf,
} from './hook-environment.ts';
import type { Scene, Subject } from './hook-spec.ts';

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

/**
 * As in Ganeti, the variables for memory, vCPUs and NICs have the new values. All others, including
 * `INSTANCE_BE_*`, have the current values.
 */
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

/**
 * The subject of a verification of one group or of the whole cluster. Its variables have the tags of the
 * cluster and of the verified nodes.
 */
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

/** The subject of a node removal. The hooks run on all other nodes. */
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

/**
 * The subject when a network is connected to a group or disconnected from it. The hooks run on the nodes of
 * that group, which may not be connected to the network yet.
 */
export function connection(scene: Scene): Subject | null {
  const found = network(scene);
  const there = group({ ...scene, object: null });
  const now = scene.state.get('groups', there?.uuid ?? '')?.networks?.[found?.uuid ?? ''];
  const how =
    now && named('GROUP_NETWORK_', { MODE: now['mode'], LINK: now['link'], VLAN: now['vlan'] ?? '' });
  return found && { ...found, env: { ...found.env, ...there?.env, ...how }, nodes: there?.nodes ?? [] };
}
