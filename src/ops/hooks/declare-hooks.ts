/** Builders for the `hooks` of an opcode. The names of directories and variables are Ganeti's. */
import { findGroup } from '../opcodes/common/lookup.ts';
import { type Environment, named } from './hook-environment.ts';
import type { HookSpec, Places, Scene, Subject } from './hook-spec.ts';
import { cluster, group, instance, network, node, nodeName } from './hook-subjects.ts';

const hooksOf =
  (type: HookSpec['type'], subject: HookSpec['subject'], places: Places) =>
  (hook: string, overrides: Partial<Omit<HookSpec, 'hook' | 'type'>> = {}): HookSpec => ({
    hook,
    type,
    subject,
    pre: places,
    post: places,
    ...overrides,
  });

export const clusterHooks = hooksOf('CLUSTER', cluster, 'leader');
export const groupHooks = hooksOf('GROUP', group, 'leader');
export const networkHooks = hooksOf('NETWORK', network, 'leader');
export const nodeHooks = hooksOf('NODE', node, 'leader-and-nodes');
export const instanceHooks = hooksOf('INSTANCE', instance, 'leader-and-nodes');

/** Maps variable names to parameters of the job as it was submitted. */
export const paramEnv =
  (names: Readonly<Record<string, string>>, defaults: Readonly<Record<string, unknown>> = {}) =>
  ({ input }: Scene): Environment =>
    named(
      '',
      Object.fromEntries(Object.entries(names).map(([name, key]) => [name, input[key] ?? defaults[key]])),
    );

/** The old and new nodes of an instance that moves. */
export function moveEnv(scene: Scene, { env }: Subject): Environment {
  const { INSTANCE_PRIMARY: from = '', INSTANCE_SECONDARIES: second = '' } = env;
  return {
    OLD_PRIMARY: from,
    OLD_SECONDARY: second,
    NEW_PRIMARY: targetName(scene),
    NEW_SECONDARY: second === '' ? '' : from,
  };
}

/**
 * The UUIDs of the groups that a group's instances, or one instance, may go to: all others if none was named.
 */
export function targetGroupsEnv({ state, input }: Scene, { uuid, nodes: [node = ''] }: Subject): Environment {
  const own = state.get('nodes', node)?.group ?? uuid;
  const refs: readonly unknown[] = Array.isArray(input['target_groups']) ? input['target_groups'] : [];
  const groups =
    refs.length === 0
      ? state.list('groups').filter((each) => each.uuid !== own)
      : refs.flatMap((ref) => findGroup(state, String(ref)) ?? []);
  return { TARGET_GROUPS: groups.map((each) => each.uuid).join(' ') };
}

/** The name of the node that the opcode chose, or else of the one in the parameter `key`. */
export function targetName({ state, foretold, input }: Scene, key = 'target_node'): string {
  return nodeName(state, foretold.target ?? input[key]);
}

/** Returns the variables that describe the backup from which a new instance is imported. */
export function backupEnv({ state, input, foretold: { source } }: Scene): Environment {
  if (!source) return {};
  const { dir = input['src_path'], images = [] } = source.files ?? {};
  // Ganeti's scripts get the images in the syntax of a Python list.
  const list = `[${images.map((path) => `'${path}'`).join(', ')}]`;
  return named('SRC_', { NODE: nodeName(state, source.node), PATH: dir, IMAGES: list });
}
