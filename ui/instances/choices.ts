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
  readonly mfree: number | null;
}

export type Choice = readonly [name: string, label: string];

/** Returns all nodes. Whether one of them suits an action is for the cluster to say. */
export function useNodeOptions(): readonly Choice[] {
  const load = async () => (may('node', 'read') ? query<NodeRow>('node', ['name', 'mfree']) : []);
  return (useResource('node choices', load, { on: ['node'] }).data ?? []).map(({ name, mfree }) => [
    name,
    mfree === null ? name : `${name} (${mib(mfree)} of memory free)`,
  ]);
}

/** @param with_os also asks all nodes for their OS definitions, which takes longer */
export function useChoices(project: string | null, with_os = false): Resource<InstanceChoices> {
  const url = `/skein/v1/instance-choices?os=${Number(with_os)}${project ? path`&project=${project}` : ''}`;
  return useResource(url, () => get<InstanceChoices>(url), {
    on: (event) => event.kind === 'node' || jobSucceeded(event, /^OP_(IMAGE|NETWORK|POOL|PROJECT)_/),
  });
}

const unavailable = (names: readonly string[] = []): readonly Choice[] =>
  names.map((name) => [name, `${name} (not available now)`]);

/** The default link is not a choice for an instance of a project, which has only its networks. */
export const networkOptions = (
  choices: InstanceChoices | undefined,
  project: string | null,
): readonly Choice[] => [
  ...(project ? [] : [['', 'Default link of the cluster'] as const]),
  ...(choices?.networks ?? []).map(({ name, subnet }): Choice => [name, `${name} (${subnet})`]),
  ...unavailable(choices?.unavailable?.networks),
];

const localities = {
  none: 'no disks',
  local: 'on one node',
  replicated: 'replicated to a second node',
  shared: 'on shared storage',
};

export const templateOptions = (choices: InstanceChoices | undefined): readonly Choice[] => [
  ...(choices?.disk_templates ?? []).map(
    ({ name }): Choice => [name, `${name} (${localities[templateOf(name).locality]})`],
  ),
  ...unavailable(choices?.unavailable?.disk_templates),
];
