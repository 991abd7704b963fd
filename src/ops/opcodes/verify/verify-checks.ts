/**
 * The main checks of `cluster verify`. They are pure functions that turn the cluster state and the nodes'
 * reports into findings. The error codes are Ganeti's wherever Ganeti has one.
 */

import type { StateView } from '../../../config/api.ts';
import { ailingNodes, reportedAiling } from '../../../config/ha/degraded.ts';
import { tooFewHosts } from '../../../config/ha/protected.ts';
import { first_level } from '../../../config/levels.ts';
import type { Instance } from '../../../config/model.ts';
import { configuredPools } from '../../../config/storage/pools.ts';
import { remarkReason, remarkText } from '../../../errors/error-info.ts';
import type { Reason } from '../../../errors/reasons.ts';
import { releasedInfo } from '../../../errors/released-messages.ts';
import type { Stranded } from '../../../placement/redundancy/stranded.ts';
import { utcTime } from '../../../text/utc-time.ts';
import { haltRemedy, haltText } from '../../guest-halts.ts';
import { ignoredTags } from '../../planning/ignored-tags.ts';
import { violators } from '../../planning/policy-check.ts';
import type { LiveNode } from '../../types.ts';
import type { NodeVerifyReport } from '../../verbs/host-verbs.ts';
import { clusterOf, guardWouldChange, isLost } from '../common/lookup.ts';
import { diskRemarks } from '../disk/disk-problems.ts';
import { type Finding, withReason } from './finding.ts';
import { verifyAccelerator } from './verify-accelerator.ts';
import { verifyTestGuest } from './verify-burnin.ts';
import { clock_skew_s, referenceTime } from './verify-clocks.ts';
import { verifyComparisons } from './verify-comparisons.ts';
import { verifyCpus } from './verify-cpus.ts';
import { verifyProbes } from './verify-probes.ts';
import { verifySnapshots } from './verify-snapshots.ts';
import { verifyMirrors, verifyStorage } from './verify-storage.ts';
import { verifyTargets } from './verify-targets.ts';
import { verifyVolumeGroups } from './verify-volume-groups.ts';

export interface NodeReport {
  readonly uuid: string;
  readonly name: string;
  readonly report: NodeVerifyReport | null;
  /** Why there is no report. */
  readonly problem: string;
}

export function verifyConfiguration(state: StateView): readonly Finding[] {
  const cluster = clusterOf(state);
  const found: Finding[] = [];
  const ailing = reportedAiling(state.list('nodes'));
  if (ailing.length > 0 && ailingNodes(state.list('nodes')).size === 0)
    found.push([
      'WARNING',
      'ENODEHEALTH',
      'cluster',
      cluster.cluster_name,
      `${ailing.length} nodes report being degraded at the same time; this may be a false alarm, so no instances are moved off them`,
    ]);
  if (cluster.master_ip !== '' && cluster.master_ip_down === true)
    found.push([
      'ERROR',
      'ENODENET',
      'cluster',
      cluster.cluster_name,
      `the master IP ${cluster.master_ip} is deactivated: run skein cluster activate-master-ip`,
    ]);
  // A cluster with a single host gets no warning, because nobody expects redundancy from it.
  const too_few = state.list('nodes').length > 1 ? tooFewHosts(state.list('nodes')) : '';
  if (too_few !== '') found.push(['WARNING', 'ECLUSTERCFG', 'cluster', cluster.cluster_name, too_few]);
  const groups = new Set(state.list('groups').map((group) => group.uuid));
  for (const node of state.list('nodes')) {
    if (!groups.has(node.group))
      found.push([
        'ERROR',
        'ECLUSTERCFG',
        'node',
        node.name,
        `is in node group ${node.group}, which does not exist`,
      ]);
    if (node.health !== 'member')
      found.push(
        withReason(['suspect', 'lost', 'fenced'].includes(node.health) ? 'node-down' : 'other', [
          'ERROR',
          'ENODERPC',
          'node',
          node.name,
          `is ${node.health}: ${node.health_reason}, as of ${utcTime(node.health_since)}`,
        ]),
      );
    if (node.ailing !== undefined)
      found.push(['ERROR', 'ENODEHEALTH', 'node', node.name, `is degraded: ${node.ailing.text}`]);
  }
  const tagged = [
    ['cluster', [{ name: cluster.cluster_name, tags: cluster.tags }]],
    ['group', state.list('groups')],
    ['node', state.list('nodes')],
    ['instance', state.list('instances')],
  ] as const;
  for (const [kind, objects] of tagged)
    for (const { name, tags } of objects)
      for (const text of ignoredTags(tags)) found.push(['WARNING', 'ECLUSTERCFG', kind, name, text]);
  const macs = new Map<string, string>();
  const disks = new Set<string>();
  for (const instance of state.list('instances')) {
    const say = (code: string, what: string) => found.push(['ERROR', code, 'instance', instance.name, what]);
    const node = state.get('nodes', instance.owner.node);
    if (!node) say('EINSTANCEBADNODE', `belongs to the unknown node ${instance.owner.node}`);
    else if (node.offline && instance.admin_state === 'up')
      say('EINSTANCEBADNODE', `should run on node ${node.name}, which is marked offline`);
    else if (isLost(node) && instance.admin_state === 'up')
      say('EINSTANCEBADNODE', `should run on node ${node.name}, which is ${node.health}`);
    if (!cluster.enabled_hypervisors.includes(instance.hypervisor))
      say('EINSTANCEUNSUITABLENODE', `has hypervisor ${instance.hypervisor}, which is not enabled`);
    if (!cluster.enabled_disk_templates.includes(instance.disk_template))
      say('EINSTANCEUNSUITABLENODE', `has disk template ${instance.disk_template}, which is not enabled`);
    for (const uuid of instance.disks) {
      disks.add(uuid);
      if (!state.get('disks', uuid))
        say('EINSTANCEMISSINGDISK', `has disk ${uuid}, which is not in the configuration`);
    }
    for (const { uuid } of instance.retired?.disks ?? []) disks.add(uuid);
    for (const { mac } of instance.nics) {
      const other = macs.get(mac);
      if (other !== undefined) say('ECLUSTERCFG', `has the same MAC address ${mac} as instance ${other}`);
      macs.set(mac, instance.name);
    }
  }
  for (const disk of state.list('disks')) {
    if (!disks.has(disk.uuid) && disk.detached === undefined)
      found.push([
        'ERROR',
        'ECLUSTERDANGLINGDISKS',
        'cluster',
        cluster.cluster_name,
        `disk ${disk.uuid} does not belong to any instance`,
      ]);
  }
  return [...found, ...verifyCpus(state)];
}

export function verifyNodes(
  state: StateView,
  reports: readonly NodeReport[],
  now_s: number,
): readonly Finding[] {
  const found: Finding[] = [];
  const answered = reports.filter(
    (each): each is NodeReport & { report: NodeVerifyReport } => each.report !== null,
  );
  const reference_s = referenceTime(
    answered.map(({ report }) => report.wall_time),
    now_s,
  );
  for (const { uuid, name, report, problem } of reports) {
    const offline = state.get('nodes', uuid)?.offline ?? false;
    if (report === null && !offline)
      found.push(['ERROR', 'ENODERPC', 'node', name, `could not be checked: ${problem}`]);
  }
  const owned = Map.groupBy(state.list('instances'), ({ owner }) => owner.node);
  const shares = configuredPools(clusterOf(state)).filter(({ kind }) => kind === 'shared-dir');
  found.push(...verifyVolumeGroups(state, answered));
  const unreachable = new Set(reports.flatMap(({ uuid, report }) => (report === null ? uuid : [])));
  /** Every node sees the orphaned files on shared storage, so each is reported only once. */
  const reported_files = new Set<string>();
  for (const { uuid, name, report } of answered) {
    const say = (code: string, what: string, type: Finding[0] = 'ERROR', reason: Reason = 'other') =>
      found.push(withReason(reason, [type, code, 'node', name, what]));
    for (const file of report.orphan_files.filter((path) => !reported_files.has(path))) {
      if (shares.some(({ location }) => file.startsWith(`${location}/`))) reported_files.add(file);
      const [code, what] = /^\/dev\/[^/]+\/[^/]+$/.test(file)
        ? ['ENODEORPHANLV', 'volume']
        : ['ENODEFILESTORAGEPATHS', 'file'];
      say(code, `has the orphaned ${what} ${file}, which belongs to no known disk`, 'WARNING');
    }
    for (const { instance, disk, path } of report.missing_disks)
      say('EINSTANCEMISSINGDISK', `is missing disk ${instance} ${disk}: ${path}`);
    for (const { disk, path } of report.missing_detached ?? [])
      say('EINSTANCEMISSINGDISK', `is missing the detached disk ${disk}: ${path}`);
    const needed = state.get('nodes', uuid)?.vm_capable ? clusterOf(state).enabled_hypervisors : [];
    for (const [hypervisor, { available, reason }] of Object.entries(report.hypervisors)) {
      if (needed.includes(hypervisor) && !available)
        say('ENODEHV', `cannot run hypervisor ${hypervisor}: ${reason}`);
    }
    found.push(...verifyStorage(state, { uuid, name }, report));
    if (report.master_ip_problem !== undefined)
      say(
        'ENODENET',
        `is the leader but does not hold the master IP ${clusterOf(state).master_ip}: ${report.master_ip_problem}`,
      );
    for (const { is_primary, text, fix, reason = releasedInfo(text).reason } of report.address_problems ?? [])
      say('ENODENET', `${text}; run ${fix}`, is_primary ? 'ERROR' : 'WARNING', reason);
    for (const copy of report.copies ?? [])
      say(
        'ENODENET',
        `refuses the host ${copy.name}, which has a copy of the data directory of node ${state.get('nodes', copy.node)?.name ?? copy.node}; see skein alert list`,
        'WARNING',
        'node-copied',
      );
    for (const text of report.lacks?.links ?? []) say('ENODENET', text);
    for (const { instance, nic, reason } of report.lacks?.broken_nics ?? [])
      say('ENODENET', `cannot restore NIC ${nic} of the running instance ${instance}: ${reason}`);
    for (const text of report.lacks?.guest_networks ?? []) say('ENODENET', text, 'WARNING');
    // A missing OS definition is only a warning. Guests run without it, but cannot be reinstalled.
    for (const text of report.lacks?.os ?? []) say('ENODEOS', text, 'WARNING');
    for (const path of report.lacks?.oob_programs ?? [])
      say('ENODEOOBPATH', `out-of-band script ${path} is missing or not executable`);
    if (report.outdated_keeper)
      say(
        'ENODEVERSION',
        'runs the keeper of an earlier release, which lacks newer protections for guests; ' +
          `to replace it: skein node drain ${name}, systemctl restart skeind on that host, skein node undrain ${name}`,
        'WARNING',
      );
    const skew_s = Math.abs(report.wall_time - reference_s);
    if (skew_s > clock_skew_s)
      say('ENODETIME', `clock is off by ${Math.round(skew_s)} s (maximum: ${clock_skew_s} s)`);
    found.push(...verifyProbes(name, report.probes, unreachable));
    found.push(...verifyAccelerator(state, { uuid, name }, report));
    found.push(...verifyGuests(state, uuid, name, owned.get(uuid) ?? [], report, now_s));
  }
  found.push(...verifyEqual(answered), ...verifyLevel(state, reports), ...verifyTargets(state));
  return found;
}

/**
 * Reports problems with the disks, replicas and snapshots of the instances on these nodes, and leftover test
 * guests.
 */
export function verifyDisks(
  state: StateView,
  reports: readonly NodeReport[],
  live: (node_uuid: string) => LiveNode | undefined,
  now_s = 0,
): readonly Finding[] {
  const nodes = new Set(reports.map(({ uuid }) => uuid));
  return state
    .list('instances')
    .filter(({ owner }) => nodes.has(owner.node))
    .flatMap((instance) => [
      ...diskRemarks(state, instance, live(instance.owner.node)).map((remark) =>
        withReason(remarkReason(remark), [
          'ERROR',
          'EINSTANCEFAULTYDISK',
          'instance',
          instance.name,
          remarkText(remark),
        ]),
      ),
      ...verifyMirrors(state, instance, live(instance.owner.node), now_s),
      ...verifyComparisons(state, instance),
      ...verifySnapshots(state, instance),
      ...verifyTestGuest(state, instance),
    ]);
}

/** Suggests an upgrade, but only if all nodes support a higher feature level than the cluster uses. */
function verifyLevel(state: StateView, reports: readonly NodeReport[]): readonly Finding[] {
  const { cluster_name, feature_level } = clusterOf(state);
  const newest = reports.map(({ report }) => (report === null ? 0 : (report.levels ?? first_level).newest));
  const known = Math.min(...newest);
  if (known <= feature_level) return [];
  const what = `is at feature level ${feature_level}, but all nodes support level ${known}; run skein cluster upgrade`;
  return [['WARNING', 'ECLUSTERCFG', 'cluster', cluster_name, what]];
}

function verifyGuests(
  state: StateView,
  node: string,
  node_name: string,
  owned: readonly Instance[],
  report: NodeVerifyReport,
  now_s: number,
): readonly Finding[] {
  const found: Finding[] = [];
  const running = new Map(
    report.guests
      .filter((guest) => guest.state !== 'shutdown' && guest.state !== 'killed')
      .map((guest) => [guest.uuid, guest]),
  );
  for (const guest of running.values()) {
    const instance = state.get('instances', guest.uuid);
    if (!instance)
      found.push([
        'ERROR',
        'ENODEORPHANINSTANCE',
        'node',
        node_name,
        `is running the unknown instance ${guest.name}`,
      ]);
    // During a migration, the node may run the receiving process, or the source process whose memory is still
    // needed.
    else if ([instance.migration, instance.memory_from].some((there) => there?.node === node)) continue;
    else if (instance.owner.node !== node)
      found.push([
        'ERROR',
        'EINSTANCEWRONGNODE',
        'instance',
        instance.name,
        `is running on node ${node_name}, which is not its primary node`,
      ]);
    else if (instance.owner.epoch !== guest.epoch)
      found.push([
        'ERROR',
        'EINSTANCEWRONGNODE',
        'instance',
        instance.name,
        `is running on node ${node_name} with epoch ${guest.epoch}: expected ${instance.owner.epoch}`,
      ]);
    else if (instance.admin_state !== 'up')
      found.push([
        'ERROR',
        'EINSTANCEDOWN',
        'instance',
        instance.name,
        `is running but should be ${instance.admin_state}`,
      ]);
    else if (guest.halt !== undefined && guest.halt !== 'start' && guest.full_disks === undefined)
      found.push([
        guest.halt === 'no-answer' ? 'WARNING' : 'ERROR',
        'EINSTANCEDOWN',
        'instance',
        instance.name,
        `${haltText(guest.halt)} (node ${node_name}); ${haltRemedy(state, instance, guest.halt, now_s)}`,
      ]);
    else if (guest.state === 'paused' && guest.full_disks === undefined)
      found.push([
        'ERROR',
        'EINSTANCEDOWN',
        'instance',
        instance.name,
        `is paused on node ${node_name}; to resume it: skein instance startup ${instance.name}`,
      ]);
    else if (!instance.guarded && guardWouldChange(state, instance.uuid, now_s))
      found.push([
        'WARNING',
        'EINSTANCEPOLICY',
        'instance',
        instance.name,
        `is not HA-managed and will not fail over if node ${node_name} goes down, because HA did not apply ` +
          `when it was started; run skein ha protect ${instance.name}`,
      ]);
  }
  for (const instance of owned) {
    if (instance.admin_state === 'up' && !running.has(instance.uuid))
      found.push(
        withReason('instance-down', [
          'ERROR',
          'EINSTANCEDOWN',
          'instance',
          instance.name,
          `should be running on node ${node_name} but is not`,
        ]),
      );
  }
  return found;
}

/**
 * Checks that nodes at the same Raft log index have the same state, and that all nodes run the same version.
 */
function verifyEqual(answered: readonly { name: string; report: NodeVerifyReport }[]): readonly Finding[] {
  const found: Finding[] = [];
  const first_at = new Map<number, { name: string; hash: string }>();
  for (const { name, report } of answered) {
    const { index, hash } = report.state_hash_at;
    const first = first_at.get(index);
    if (!first) first_at.set(index, { name, hash });
    else if (first.hash !== hash)
      found.push([
        'ERROR',
        'ECLUSTERCFG',
        'node',
        name,
        `has a different cluster state than node ${first.name} at Raft log index ${index}: ${hash.slice(0, 12)}, ${first.hash.slice(0, 12)}`,
      ]);
  }
  const versions = new Set(answered.map(({ report }) => report.version));
  if (versions.size > 1) {
    for (const { name, report } of answered)
      found.push([
        'WARNING',
        'ENODEVERSION',
        'node',
        name,
        `runs version ${report.version}; the cluster has ${[...versions].sort().join(', ')}`,
      ]);
  }
  return found;
}

/**
 * Reports instances that violate the instance policy of their group. These are only warnings, because such
 * instances keep running.
 */
export function verifyPolicies(state: StateView): readonly Finding[] {
  return [...violators(state, clusterOf(state))].map(
    ([name, violations]): Finding => [
      'WARNING',
      'EINSTANCEPOLICY',
      'instance',
      name,
      `violates its instance policy: ${violations.join('; ')}`,
    ],
  );
}

/**
 * Returns the N+1 finding for a node whose instances could not all be restarted on other nodes if it failed.
 */
export function strandedFinding({ node_name, reasons, cause }: Stranded): Finding {
  const what = `is not N+1 redundant: if it failed, ${reasons.length} of its instances could not be restarted: ${reasons[0]}`;
  // A shortfall that placement rules cause is only a warning, because an administrator chose the rules and
  // may accept the consequence.
  return [cause === 'rules' ? 'WARNING' : 'ERROR', 'ENODEN1', 'node', node_name, what];
}
