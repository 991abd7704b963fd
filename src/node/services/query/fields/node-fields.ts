/** The query fields of nodes. */

import { timeOnlyReason } from '../../../../config/ha/fencing.ts';
import { first_level } from '../../../../config/levels.ts';
import type { Node, Params } from '../../../../config/model.ts';
import { bmcUrl } from '../../../../config/nodes/bmc.ts';
import { unreported_version } from '../../../../config/nodes/node-versions.ts';
import { fillNdParams, oobProgram } from '../../../../config/params.ts';
import { inheritedState } from '../../../../ops/opcodes/common/static-state.ts';
import { startChecksAge } from '../../../../ops/planning/obstacles.ts';
import { mainLocalTemplate, spaceFor } from '../../../../ops/planning/pool-space.ts';
import type { LiveNode } from '../../../../ops/types.ts';
import { nodeCondition } from '../condition.ts';
import type { QueryContext } from '../context.ts';
import { type Field, field, itemFields, naturalOrder, offline } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';
import type { FieldKind, QueryWorld } from '../types.ts';
import { node_cpu_fields } from './cpu-fields.ts';
import { parameterFields } from './parameter-fields.ts';

export interface NodeRow {
  readonly context: QueryContext;
  readonly node: Node;
}

/**
 * Returns Ganeti's letter for the node's role. The leader is shown as the master, and the other voters as
 * master candidates.
 */
export function nodeRole(
  node: Pick<Node, 'member' | 'offline' | 'drained'>,
  { leader, voters }: Pick<QueryWorld, 'leader' | 'voters'>,
): string {
  if (node.member === leader) return 'M';
  if (node.offline) return 'O';
  if (node.drained) return 'D';
  return voters.includes(node.member) ? 'C' : 'R';
}

function ndparams({ context, node }: NodeRow): Params {
  const group = context.state.get('groups', node.group);
  return group ? fillNdParams(context.cluster, group, node) : node.ndparams;
}

const stateOf = ({ context, node }: NodeRow) =>
  inheritedState(context.cluster, context.state.get('groups', node.group) ?? {}, node);

/** As in Ganeti, the power state of a node without an out-of-band program is unknown. */
function powered(row: NodeRow): boolean | null {
  return row.node.powered ?? (oobProgram(ndparams(row), row.node) === '' ? null : true);
}

/** A field that the node itself reports. */
function reported(
  name: string,
  title: string,
  kind: FieldKind,
  doc: string,
  read: (report: LiveNode, context: QueryContext) => unknown,
): Field<NodeRow> {
  const get = ({ context, node }: NodeRow): unknown => {
    if (node.offline) return offline;
    const report = context.heard(node);
    return report && read(report, context);
  };
  return field(name, title, kind, doc, get, { live: true });
}

const names = (instances: readonly { readonly name: string }[]): readonly string[] =>
  naturalOrder(
    instances.map(({ name }) => name),
    (name) => name,
  );

const configured: readonly Field<NodeRow>[] = [
  field('name', 'Node', 'text', 'Node name', ({ node }) => node.name, { compared: 'hostname' }),
  ...itemFields<NodeRow>('Node', ({ node }) => node),
  field('pip', 'PrimaryIP', 'text', 'Primary IP address', ({ node }) => node.primary_ip),
  field('sip', 'SecondaryIP', 'text', 'Secondary IP address', ({ node }) => node.secondary_ip),
  field(
    'group',
    'Group',
    'text',
    'Node group',
    ({ context, node }) => context.state.get('groups', node.group)?.name,
  ),
  field('group.uuid', 'GroupUUID', 'text', 'UUID of node group', ({ node }) => node.group),
  field(
    'role',
    'Role',
    'text',
    'Node role; "M" for master, "C" for master candidate, "R" for regular, "D" for drained, "O" for offline',
    ({ context, node }) => nodeRole(node, context),
  ),
  field(
    'master',
    'IsMaster',
    'bool',
    'Whether node is master',
    ({ context, node }) => node.member === context.leader,
  ),
  field('master_candidate', 'MasterC', 'bool', 'Whether node is a master candidate', ({ context, node }) =>
    context.voters.includes(node.member),
  ),
  field(
    'master_capable',
    'MasterCapable',
    'bool',
    'Whether node can become a master candidate',
    ({ node }) => node.master_capable,
  ),
  field('vm_capable', 'VMCapable', 'bool', 'Whether node can host instances', ({ node }) => node.vm_capable),
  field('offline', 'Offline', 'bool', 'Whether node is marked offline', ({ node }) => node.offline),
  field('drained', 'Drained', 'bool', 'Whether node is drained', ({ node }) => node.drained),
  field('powered', 'Powered', 'bool', 'Whether node is thought to be powered on', powered),
  field('bmc', 'BMC', 'text', 'Address of the node’s BMC', ({ node }) => (node.bmc ? bmcUrl(node.bmc) : '')),
  field('ndparams', 'NodeParameters', 'other', 'Merged node parameters', ndparams),
  field(
    'custom_ndparams',
    'CustomNodeParameters',
    'other',
    'Custom node parameters',
    ({ node }) => node.ndparams,
  ),
  ...parameterFields('ndp', ndparams),
  field(
    'hv_state',
    'HypervisorState',
    'other',
    'Hypervisor state',
    (row) => stateOf(row).hv_state_static ?? null,
  ),
  field('disk_state', 'DiskState', 'other', 'Disk state', (row) => stateOf(row).disk_state_static ?? null),
];

const instances: readonly Field<NodeRow>[] = [
  field(
    'pinst_cnt',
    'Pinst',
    'number',
    'Number of instances with this node as primary',
    ({ context, node }) => context.primariesOf(node.uuid).length,
  ),
  field(
    'pinst_list',
    'PriInstances',
    'other',
    'List of instances with this node as primary',
    ({ context, node }) => names(context.primariesOf(node.uuid)),
  ),
  field(
    'sinst_cnt',
    'Sinst',
    'number',
    'Number of instances with this node as secondary',
    ({ context, node }) => context.secondariesOf(node.uuid).length,
  ),
  field(
    'sinst_list',
    'SecInstances',
    'other',
    'List of instances with this node as secondary',
    ({ context, node }) => names(context.secondariesOf(node.uuid)),
  ),
];

const reports: readonly Field<NodeRow>[] = [
  reported(
    'bootid',
    'BootID',
    'text',
    'Random UUID renewed for each system reboot, can be used for detecting reboots by tracking changes',
    ({ boot }) => String(boot),
  ),
  reported(
    'cnodes',
    'CNodes',
    'number',
    'Number of NUMA domains on node (if exported by hypervisor)',
    ({ numa_nodes }) => numa_nodes,
  ),
  reported(
    'csockets',
    'CSockets',
    'number',
    'Number of physical CPU sockets (if exported by hypervisor)',
    ({ sockets }) => sockets,
  ),
  reported(
    'accelerator',
    'Accelerator',
    'text',
    'Accelerator for new instances: kvm, or tcg (emulation)',
    ({ accelerator }) => accelerator?.accel ?? null,
  ),
  reported(
    'accelerator_reason',
    'AcceleratorReason',
    'text',
    'Why the node uses this accelerator',
    ({ accelerator }) => accelerator?.reason ?? null,
  ),
  reported('ctotal', 'CTotal', 'number', 'Number of logical processors', ({ cpus }) => cpus),
  // Always 0, because no CPU is reserved for the host.
  reported(
    'cnos',
    'CNOs',
    'number',
    'Number of logical processors used by the node OS (dom0 for Xen)',
    () => 0,
  ),
  reported(
    'dtotal',
    'DTotal',
    'unit',
    'Total storage space on storage unit for instance disk allocation',
    (report, { cluster }) => spaceFor(report, mainLocalTemplate(cluster))?.total_disk_mib,
  ),
  reported(
    'dfree',
    'DFree',
    'unit',
    'Available storage space on storage unit',
    (report, { cluster }) => spaceFor(report, mainLocalTemplate(cluster))?.free_disk_mib,
  ),
  reported(
    'sptotal',
    'SpTotal',
    'number',
    'Total spindles in volume group (exclusive storage only)',
    (report) => report.volume_group?.spindles?.total,
  ),
  reported(
    'spfree',
    'SpFree',
    'number',
    'Available spindles in volume group (exclusive storage only)',
    (report) => report.volume_group?.spindles?.free,
  ),
  reported(
    'mtotal',
    'MTotal',
    'unit',
    'Total amount of memory of physical machine',
    ({ total_memory_mib }) => total_memory_mib,
  ),
  reported(
    'mfree',
    'MFree',
    'unit',
    'Memory available for instance allocations',
    ({ free_memory_mib }) => free_memory_mib,
  ),
  reported('mnode', 'MNode', 'unit', 'Amount of memory used by node (dom0 for Xen)', (report) => {
    const guests_mib = report.guests.reduce((sum, { memory_mib }) => sum + memory_mib, 0);
    return Math.max(0, report.total_memory_mib - report.free_memory_mib - guests_mib);
  }),
];

/**
 * Returns the node's fault if it is degraded. A degraded node has the health `member`, like a healthy one.
 */
const ailing = ({ node }: NodeRow) => (node.health === 'member' ? node.ailing : undefined);

const skeins_own: readonly Field<NodeRow>[] = [
  field('member', 'Member', 'number', 'Member ID in the Raft group', ({ node }) => node.member),
  field(
    'peer_id',
    'PeerID',
    'text',
    'Peer ID that identifies the node to other nodes',
    ({ node }) => node.peer_id,
  ),
  field(
    'addresses',
    'Addresses',
    'other',
    'Addresses at which other nodes connect to it',
    ({ node }) => node.addresses,
  ),
  field('voter', 'Voter', 'bool', 'Whether the node is a Raft voter', ({ context, node }) =>
    context.voters.includes(node.member),
  ),
  field(
    'health',
    'Health',
    'text',
    'Node health: member (healthy), ailing (degraded), lost (down), fenced or returning',
    (row) => (ailing(row) ? 'ailing' : row.node.health),
  ),
  field(
    'condition',
    'Condition',
    'text',
    'Node health, or suspect if heartbeats are late; may be followed by repaired or flapping',
    (row) => nodeCondition(row.context, row.node, ailing(row) ? 'ailing' : row.node.health),
    { live: true },
  ),
  field(
    'flags',
    'Flags',
    'text',
    'Flags that are set: leader, drained, offline',
    ({ context, node }) =>
      Object.entries({ leader: node.member === context.leader, drained: node.drained, offline: node.offline })
        .flatMap(([flag, applies]) => (applies ? [flag] : []))
        .join(',') || '-',
  ),
  field(
    'health_since',
    'HealthSince',
    'timestamp',
    'Time of the last health change',
    (row) => ailing(row)?.since ?? row.node.health_since,
  ),
  field('health_reason', 'HealthReason', 'text', 'Why', (row) => ailing(row)?.text ?? row.node.health_reason),
  field(
    'noted',
    'Noted',
    'text',
    'Last recorded event (suspect, repaired or heard), with its time and reason',
    ({ node: { noted } }) =>
      noted ? `${new Date(noted.time * 1000).toISOString()} ${noted.condition}: ${noted.reason}` : '',
  ),
  reported(
    'mspare',
    'MSpare',
    'unit',
    'With automatic ballooning: memory that a new guest can have without shrinking others',
    ({ ballooning }) => (ballooning ? Math.max(0, ballooning.spare_mib) : null),
  ),
  reported(
    'mballooned',
    'MBallooned',
    'unit',
    'With automatic ballooning: memory that guests have given up',
    ({ ballooning }) => ballooning?.withheld_mib ?? null,
  ),
  field(
    'suspect_cnt',
    'Suspect',
    'number',
    'Number of times the node was recorded as suspect',
    ({ node }) => node.noted?.suspect_count ?? 0,
  ),
  field(
    'repaired_cnt',
    'Repaired',
    'number',
    'Number of node failures that were repaired',
    ({ node }) => node.noted?.repaired_count ?? 0,
  ),
  field(
    'hooks',
    'Hooks',
    'other',
    'Operations for which the node has hook scripts',
    ({ node }) => node.hooks ?? [],
  ),
  reported(
    'version',
    'Version',
    'text',
    'Version of Skein that the node runs',
    ({ version }) => version ?? unreported_version,
  ),
  reported(
    'problems',
    'Problems',
    'other',
    'Kinds of the problems that the probes of the node have found, one for each problem',
    ({ probes }) => (probes?.problems ?? []).flatMap(({ kind, is_hint }) => (is_hint ? [] : kind)),
  ),
  reported(
    'start_checks_age',
    'StartChecksAge',
    'number',
    'Seconds since the node checked which guests it could start, or -1 if it has no current result',
    (report) => startChecksAge(report) ?? -1,
  ),
  reported(
    'max_feature_level',
    'MaxFeatureLevel',
    'number',
    'Highest feature level that the version of the node supports',
    ({ levels }) => (levels ?? first_level).newest,
  ),
  field('boot', 'Boot', 'number', 'Latest boot number', ({ node }) => node.boot),
  field(
    'lag',
    'Lag',
    'number',
    'Number of committed Raft log entries that the node does not have yet',
    ({ context, node }) => context.lags?.get(node.member),
    { live: true },
  ),
  field(
    'heard_ms',
    'Heard',
    'number',
    'Milliseconds since the last heartbeat',
    ({ context, node }) => {
      const report = context.live.get(node.uuid);
      return report && Math.round(report.age_ms);
    },
    { live: true },
  ),
  field(
    'os',
    'OS',
    'other',
    'OS definitions installed on the node',
    ({ context, node }) => context.heard(node)?.os,
    {
      live: true,
    },
  ),
  field('word', 'Word', 'text', 'Who confirmed manually that the node is powered off', ({ node }) =>
    node.word === undefined ? null : `off, says ${node.word.by}`,
  ),
  field('watchdog', 'Watchdog', 'text', 'Whether a watchdog resets the node if it hangs', ({ node }) => {
    const reason = timeOnlyReason(node);
    return reason === '' ? 'watchdog' : `time only: ${reason}`;
  }),
];

export const node_fields: readonly Field<NodeRow>[] = [
  ...configured,
  ...instances,
  ...reports,
  ...skeins_own,
  ...node_cpu_fields,
];

export const node_resource: Resource = createResource({
  what: 'node',
  access: { kind: 'node', field: 'name' },
  fields: node_fields,
  rows: (context) => context.state.list('nodes').map((node) => ({ context, node })),
  names: ({ node }) => [node.name, node.uuid],
});
