/**
 * Loads the choices that forms offer. A list is empty until it has loaded, or if the user may not read it.
 */

import { templateOf } from '../../src/config/disk-templates.ts';
import type { InstanceChoices } from '../../src/node/services/api/choice-types.ts';
import { get, path, query } from '../api/client.ts';
import { jobSucceeded } from '../api/events.ts';
import { type Resource, useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { mib } from '../format.ts';

interface NodeRow {
  readonly name: string;
  readonly group: string;
  readonly health: string;
  readonly drained: boolean;
  readonly offline: boolean;
  readonly vm_capable: boolean;
  readonly mfree: number | null;
}

export type Choice = readonly [name: string, label: string];

const node_fields = ['name', 'group', 'health', 'drained', 'offline', 'vm_capable', 'mfree'] as const;

function useNodes(): readonly NodeRow[] | undefined {
  const load = async () => (may('node', 'read') ? query<NodeRow>('node', node_fields) : []);
  return useResource('node choices', load, { on: ['node'] }).data;
}

/** Whether the list of nodes is complete, so that an empty list really means that there is no node. */
export const useKnowsAllNodes = (): boolean => useNodes() !== undefined && may('node', 'read', '*');

/** The nodes that can take an instance. */
export function useUsableNodes(): readonly NodeRow[] {
  return (useNodes() ?? []).filter(
    (node) => node.health === 'member' && node.vm_capable && !node.drained && !node.offline,
  );
}

export const nodeOption = ({ name, mfree }: NodeRow): Choice => [
  name,
  `${name} (${mib(mfree)} of memory free)`,
];

export const useNodeOptions = (): readonly Choice[] => useUsableNodes().map(nodeOption);

/** @param with_os also asks all nodes for their OS definitions, which takes longer */
export function useChoices(project: string | null, with_os = false): Resource<InstanceChoices> {
  const url = `/skein/v1/instance-choices?os=${Number(with_os)}${project ? path`&project=${project}` : ''}`;
  return useResource(url, () => get<InstanceChoices>(url), {
    on: (event) => event.kind === 'node' || jobSucceeded(event, /^OP_(IMAGE|NETWORK|POOL|PROJECT)_/),
  });
}

/**
 * Returns the networks to offer. The default link is left out for an instance of a project, which cannot use
 * it.
 * @param group The node group of the instance, or null if it is not known.
 */
export const networkOptions = (
  networks: InstanceChoices['networks'],
  group: string | null,
  project: string | null,
): readonly Choice[] => [
  ...(project ? [] : [['', 'Default link of the cluster'] as const]),
  ...networks
    .filter(({ groups }) => group === null || groups.includes(group))
    .map(({ name, subnet }): Choice => [name, `${name} (${subnet})`]),
];

const localities = {
  none: 'no disks',
  local: 'on one node',
  replicated: 'replicated to a second node',
  shared: 'on shared storage',
};

export const templateOption = ({ name }: { readonly name: string }): Choice => [
  name,
  `${name} (${localities[templateOf(name).locality]})`,
];
