/**
 * Returns the request that an instance allocator would get for this cluster, or the answer that Ganeti's
 * allocator hail would give. Nothing is changed, and no capacity is reserved.
 */

import type { StateView } from '../../../config/api.ts';
import {
  fromGanetiTemplate,
  hasDisks,
  isReplicated,
  template_names,
} from '../../../config/disk-templates.ts';
import { limits } from '../../../config/limits.ts';
import { fillBeParams } from '../../../config/params.ts';
import { evacuation_modes, request_types } from '../../../placement/formats/iallocator-format.ts';
import { findNamedInstance } from '../../engine/full-names.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { integer, listOf, name, nullable, oneOf, optional, parser } from '../../params.ts';
import { built_in_allocator } from '../../planning/pick-node.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  cluster_shared,
  clusterOf,
  needGroup,
  needInstance,
  needNetwork,
  needNode,
} from '../common/lookup.ts';
import { dicts, max_disks, max_nics, readDisk, readNic } from '../instance/instance-spec.ts';

const amount = integer(0, limits.ipolicy_amount);
/** The result is limited because it is stored in a Raft log entry. */
const max_chars = limits.command_bytes / 2;

const parse = parser({
  direction: oneOf('in', 'out'),
  mode: oneOf(...request_types),
  name,
  nics: nullable(dicts(max_nics)),
  disks: nullable(dicts(max_disks)),
  disk_template: nullable(oneOf(...template_names)),
  tags: optional(listOf(name, 100), []),
  memory: nullable(amount),
  vcpus: nullable(amount),
  spindle_use: optional(amount, 1),
  count: optional(integer(0, 200), 1),
  group_name: nullable(name),
  instances: nullable(listOf(name, 1_000)),
  evac_mode: nullable(oneOf(...evacuation_modes)),
  target_groups: nullable(listOf(name, 1_000)),
  hypervisor: { ...nullable(name), unused: true },
  os: { ...nullable(name), unused: true },
  iallocator: { ...nullable(built_in_allocator), unused: true },
});

type Given = ReturnType<typeof parse>;

export const testAllocator: Opcode<Given> = {
  id: 'OP_TEST_ALLOCATOR',
  version: 1,
  rights: 'internal',
  parse,
  summary: (given) => summary('OP_TEST_ALLOCATOR', given.name),
  locks: () => [cluster_shared],
  async run({ state, ports }: RunContext, given) {
    const { cluster_name, enabled_hypervisors } = clusterOf(state);
    const text = await ports.placement.report({
      type: 'allocator',
      direction: given.direction,
      request: { type: given.mode, ...requestOf(state, given) },
      names: { cluster_name, enabled_hypervisors },
    });
    if (text.length <= max_chars) return text;
    throw new OpError(
      'OpExecError',
      `the result has ${text.length} characters; the maximum is ${max_chars}`,
      'insufficient_resources',
    );
  },
};

function requestOf(state: StateView, given: Given): object {
  const instanceOf = (word: string) => findNamedInstance(state, word) ?? needInstance(state, word);
  const instances = () => (given.instances ?? [given.name]).map((word) => instanceOf(word).name);
  switch (given.mode) {
    case 'allocate':
      return newInstance(state, given, given.name);
    case 'multi-allocate':
      return {
        instances: Array.from({ length: given.count }, (_, at) =>
          newInstance(state, given, `${given.name}${at}`),
        ),
      };
    case 'allocate-secondary':
      return { name: instanceOf(given.name).name };
    case 'relocate': {
      const { name, disks, owner } = instanceOf(given.name);
      // For mirrored disks, the secondary replica is the one that is relocated.
      const second = state.get('disks', disks[0] ?? '')?.mirror?.nodes.find((node) => node !== owner.node);
      return { name, required_nodes: 1, relocate_from: [needNode(state, second ?? owner.node).name] };
    }
    case 'node-evacuate':
      return { instances: instances(), evac_mode: given.evac_mode ?? 'all' };
    case 'change-group':
      return {
        instances: instances(),
        target_groups: (given.target_groups ?? []).map((group) => needGroup(state, group).uuid),
      };
  }
}

function newInstance(state: StateView, given: Given, name: string): object {
  if (state.find('instances', `name ${name}`).length > 0)
    throw new OpError('OpPrereqError', `instance ${name} already exists`, 'already_exists');
  const cluster = clusterOf(state);
  const { maxmem, vcpus } = fillBeParams(cluster, { beparams: {} });
  const template = fromGanetiTemplate(given.disk_template ?? cluster.enabled_disk_templates[0]!, cluster);
  const mirrored = isReplicated(template);
  const disks = hasDisks(template) ? (given.disks ?? []).map(readDisk) : [];
  return {
    name,
    tags: given.tags,
    memory: given.memory ?? maxmem,
    vcpus: given.vcpus ?? vcpus,
    spindle_use: given.spindle_use,
    disk_template: template,
    disks: disks.map(({ size_mib }) => ({ size: size_mib })),
    disk_space_total: disks.reduce((sum, { size_mib }) => sum + size_mib, 0),
    nics: (given.nics ?? [])
      .map(readNic)
      .map(({ network }) => (network === null ? {} : { network: needNetwork(state, network).uuid })),
    required_nodes: mirrored ? 2 : 1,
    ...(given.group_name === null ? {} : { group_name: needGroup(state, given.group_name).name }),
  };
}
