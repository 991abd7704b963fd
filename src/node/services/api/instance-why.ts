/**
 * Builds the explanation of `skein instance why`: why an instance is on its node, and why it is not being
 * restarted if it is down. The first line gives its state, and each further line gives one reason. Pure.
 *
 * The output must name every rule that keeps automatic repair from starting an instance that should be up and
 * whose node is lost (docs/reference/repair.md). It is a bug if such an instance stays down without an
 * explanation.
 */

import type { StateView } from '../../../config/api.ts';
import { unseenNodes } from '../../../config/cluster/apply-recover.ts';
import { waysBack } from '../../../config/copies/return-to-former.ts';
import { secondaryRefusal } from '../../../config/copies/secondary.ts';
import { tiedDevice, whyTied } from '../../../config/devices/pools.ts';
import { isLocal, usesDiskGate } from '../../../config/disk-templates.ts';
import { doubtedCopy } from '../../../config/disks/apply-mirror.ts';
import { recordedDifference } from '../../../config/disks/comparisons.ts';
import { isOutOfSyncOn, keptReplicas, releasedHolders } from '../../../config/disks/kept-replicas.ts';
import { stoppedSyncObstacle } from '../../../config/disks/stopped-sync.ts';
import { waitForSite, waitForTurn } from '../../../config/ha/cold-start.ts';
import { openChoice } from '../../../config/ha/good-replica.ts';
import { copyPatienceMs } from '../../../config/ha/ha-settings.ts';
import { isDisarmedForShutdown, waitsForHost } from '../../../config/ha/planned-shutdown.ts';
import {
  type AutorepairPolicy,
  autorepairPolicy,
  isAsynchronous,
  isReachableEverywhere,
  nodesInSync,
  outlivesItsHost,
  permitsFailover,
  permitsFixStorage,
  permitsReinstall,
} from '../../../config/ha/protected.ts';
import { remakeProblem, remakeView } from '../../../config/ha/recreate.ts';
import { isWatcherPaused } from '../../../config/ha/watcher-pause.ts';
import { cluster_key, meta_key } from '../../../config/keys.ts';
import type { Cluster, Disk, Instance, Job, JobOp, Node } from '../../../config/model.ts';
import { causeOf } from '../../../errors/advice.ts';
import { type Remark, remarkText } from '../../../errors/error-info.ts';
import type { Reason } from '../../../errors/reasons.ts';
import { opErrorInfo } from '../../../errors/received.ts';
import { utcTime } from '../../../text/utc-time.ts';
import { instanceJobs } from '../../cluster/ha/job-watch.ts';
import { jobInTheWay } from '../../cluster/ha/repair/delayed-repairs.ts';
import { fenceConfirmationText, powerOffText } from './events.ts';

const not_guarded =
  'not HA-managed: there is no automatic failover if its node becomes unreachable. This is decided when the instance starts; after a change of settings, run skein ha protect';

/**
 * Returns the lines of the explanation, some with a machine-readable reason.
 * @param time The current time in Unix seconds, to check whether suspensions of automatic repair have
 * expired.
 */
export function whyRemarks(state: StateView, instance: Instance, time: number): readonly Remark[] {
  const { owner } = instance;
  const node = state.get('nodes', owner.node);
  const lines: Remark[] = [
    `${instance.name}: admin state ${instance.admin_state}, primary node ${node?.name ?? owner.node} (boot ${owner.boot}, epoch ${owner.epoch})`,
  ];
  if (node) lines.push(...ofNode(state, node));
  if (isWatcherPaused(state.get('cluster', cluster_key)?.tags ?? [], time))
    lines.push(
      'the watcher is paused: instances are not restarted automatically (to resume: skein repair resume)',
    );
  // With local disks or a tied device, this advice would not help: neither a restart of the instance nor
  // a confirmation that its node is off lets it fail over.
  if (!instance.guarded && !isLocal(instance.disk_template) && !tiedDevice(instance)) {
    const away = node !== undefined && node.health === 'lost' && node.word === undefined;
    lines.push(
      away
        ? `${not_guarded} ${instance.name}. If you are sure that the node is powered off: skein node confirm-off ${node.name}`
        : `${not_guarded} ${instance.name}`,
    );
  }
  const home = instance.home === undefined ? undefined : state.get('nodes', instance.home);
  if (home !== undefined && home !== node)
    lines.push(
      `it was moved off node ${home.name} when that node was drained; to move it back: skein node undrain ${home.name}`,
    );
  if (node !== undefined && waitsForHost(instance, node))
    lines.push(
      `node ${node.name} was shut down cleanly: the instance starts when the node is back; to start it elsewhere now: skein instance failover ${instance.name}`,
    );
  if (instance.released !== undefined) lines.push(`released: ${instance.released.text}`);
  const wait = waitForSite(state, instance) ?? waitForTurn(state, instance);
  if (wait !== null && instance.admin_state === 'up') lines.push(wait);
  const delay = instance.admin_state === 'up' ? jobInTheWay(instanceJobs(state), instance.uuid) : null;
  if (delay !== null) lines.push(delay);
  const reasons = staying(state, instance, node, time);
  return [...lines, ...(delay === null && reasons.length === 0 ? laterWave(state, instance, node) : reasons)];
}

/** Returns only the texts of {@link whyRemarks}. */
export const whyLines = (state: StateView, instance: Instance, time: number): readonly string[] =>
  whyRemarks(state, instance, time).map(remarkText);

const remark = (reason: Reason, text: string): Remark => ({ text, reason });

function laterWave(state: StateView, instance: Instance, node: Node | undefined): readonly string[] {
  if (node === undefined || instance.admin_state !== 'up') return [];
  const is_gone = node.health === 'lost' || node.health === 'fenced';
  const is_due = (is_gone && instance.guarded) || instance.owner.boot < node.boot;
  const [first] = is_due ? instanceJobs(state).repairs.values() : [];
  return first ? [`other instances are being repaired first, for example by job ${first.id}`] : [];
}

function ofNode(state: StateView, node: Node): readonly Remark[] {
  const { name, health, health_reason } = node;
  const word = unseenNodes(state.get('meta', meta_key)?.recovery).get(node.uuid);
  return [
    ...(health === 'member'
      ? []
      : [
          remark(
            ['suspect', 'lost', 'fenced'].includes(health) ? 'node-down' : 'other',
            `node ${name} is ${health}: ${health_reason}`,
          ),
        ]),
    ...(word === false && node.word === undefined
      ? [
          `node ${name} has not been seen since the cluster was recovered: its instances do not fail over until it rejoins or you confirm that it is powered off (skein cluster recover --off ${name})`,
        ]
      : []),
    ...(node.word === undefined
      ? []
      : [
          `node ${name} ${fenceConfirmationText(node.word)}; the confirmation takes effect after the failover timeout, and is canceled if the node sends a heartbeat`,
        ]),
    ...(node.ailing === undefined ? [] : [`node ${name} is degraded: ${node.ailing.text}`]),
    ...(node.power_off?.boot === node.boot ? [`node ${name} ${powerOffText(node.power_off)}`] : []),
    ...(isDisarmedForShutdown(node) && node.word === undefined
      ? [
          `node ${name} was disarmed when planned shutdowns ended the quorum: its instances are not failed over until it reports that it is armed again. If it is powered off: skein node confirm-off ${name}`,
        ]
      : []),
    ...(node.disarmed === undefined || isDisarmedForShutdown(node)
      ? []
      : [
          `node ${name} is disarmed, or has not yet confirmed that it is armed again: its instances may still run while it is unreachable (skein ha status)`,
        ]),
    ...(node.offline ? [`node ${name} is marked offline: HA starts no instances on it`] : []),
    ...(node.vm_capable ? [] : [`node ${name} is not vm_capable: HA starts no instances on it`]),
  ];
}

/** Returns the reasons why the instance is not started on another node. */
function staying(
  state: StateView,
  instance: Instance,
  node: Node | undefined,
  time: number,
): readonly Remark[] {
  const lines: Remark[] = [];
  const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  if (!outlivesItsHost(instance, disks))
    lines.push(
      `its disks (${instance.disk_template}) exist only on its primary node, so it cannot start on another node`,
    );
  else if (whyTied(instance) !== null) lines.push(`${whyTied(instance)}, so it cannot start on another node`);
  else if (disks.some(isAsynchronous))
    lines.push(
      'its DRBD protocol is not C, so it does not fail over automatically: the secondary may lack its latest writes',
    );
  else if (instance.admin_state === 'down' && node !== undefined && node.health !== 'member')
    lines.push(
      `its admin state is down, so it does not fail over automatically; to run it on another node: skein instance failover ${instance.name}, then skein instance startup ${instance.name}`,
    );
  lines.push(...outOfSyncLines(state, instance, disks), ...kept(state, instance), ...former(state, instance));
  const cluster = state.get('cluster', 'cluster');
  const group = (node && state.get('groups', node.group)) ?? null;
  const policy =
    cluster === undefined ? null : autorepairPolicy(cluster, group, instance, time, node ?? null);
  if (cluster && policy !== null) lines.push(...lostCopy(state, instance, disks, cluster, policy));
  if (cluster && policy !== null && permitsReinstall(policy) && node && node.health !== 'member')
    lines.push(...remaking(state, instance, cluster, time));
  if (policy !== null && !permitsFailover(policy))
    lines.push(
      // No tag sets the repair policy to `off` directly. So unless `off` is the cluster's own setting, it
      // means that automatic repair is suspended.
      policy === 'off' && cluster?.ha.autorepair !== 'off'
        ? 'automatic failover is not allowed while repair is suspended, and neither is a migration; see skein repair status'
        : 'automatic failover is not allowed by the autorepair policy (set by a tag or for the cluster)',
    );
  return [...lines, ...lastRepair(state, instance)];
}

/**
 * Says whether the instance will be reinstalled on another node, or what prevents that. It is only called if
 * the repair policy allows a reinstall.
 */
function remaking(state: StateView, instance: Instance, cluster: Cluster, time: number): readonly string[] {
  if (isReachableEverywhere(instance, [])) return [];
  const problem = remakeProblem(remakeView(cluster, state), instance, time);
  return [
    problem === null ? 'its data is lost: it will be reinstalled from its OS definition' : `it ${problem}`,
  ];
}

/** Returns lines about mirrored disks whose secondary replica is missing or out of sync. */
function outOfSyncLines(state: StateView, instance: Instance, disks: readonly Disk[]): readonly Remark[] {
  if (nodesInSync(disks)?.size !== 1) return [];
  const name = (uuid: string) => state.get('nodes', uuid)?.name ?? uuid;
  const choice = openChoice(state, instance);
  if (choice !== null) return [remark('replica-outdated', choice)];
  const doubted = doubtedCopy(disks);
  if (doubted !== null)
    return [
      `its replica on ${name(doubted)} may be missing the last writes before the cluster was recovered; to use it anyway and lose those writes: skein instance failover --ignore-consistency ${instance.name}`,
    ];
  const forbidden = recordedDifference(state, instance) && secondaryRefusal(state, instance, 'resync');
  if (forbidden) return [remark('replica-out-of-sync', forbidden.message)];
  const is_stopped = instance.admin_state !== 'up' && usesDiskGate(instance.disk_template);
  const obstacle = is_stopped ? stoppedSyncObstacle(state, instance) : null;
  const reasons = disks.flatMap(({ iv_name, mirror }): readonly Remark[] => {
    if (mirror === undefined || mirror.in_sync.length > 1) return [];
    if (mirror.nodes.length < 2)
      return [
        `${iv_name} has no secondary replica; to create one: skein instance replace-disks ${instance.name}`,
      ];
    const others = mirror.nodes.filter((uuid) => !mirror.in_sync.includes(uuid)).map(name);
    return [
      remark(
        'replica-out-of-sync',
        `${iv_name} is out of sync on ${others.join(' and ')}: ${instance.name} cannot start there until the disk is in sync`,
      ),
      ...(obstacle === null
        ? []
        : [`${iv_name} does not resync while the instance is stopped, because ${obstacle}`]),
    ];
  });
  return [...reasons, ...lastReplica(state, instance, disks)];
}

/**
 * Suggests a failover to the out-of-sync replica. It is offered only after a manual fence confirmation of the
 * primary node, because waiting for that node loses no data.
 */
function lastReplica(state: StateView, { name, owner }: Instance, disks: readonly Disk[]): readonly Remark[] {
  const secondary = state.get('nodes', disks[0]?.mirror?.nodes.find((uuid) => uuid !== owner.node) ?? '');
  if (!state.get('nodes', owner.node)?.word || !secondary || !isOutOfSyncOn(disks, secondary.uuid)) return [];
  return [
    remark(
      'replica-kept',
      `if the primary replica is lost for good, to use the one on ${secondary.name} and lose the writes that it lacks: skein instance failover --from-kept-replica -n ${secondary.name} ${name}`,
    ),
  ];
}

function former(state: StateView, instance: Instance): readonly Remark[] {
  const is_down = state.get('nodes', instance.owner.node)?.health !== 'member';
  const released = (is_down ? releasedHolders(state, instance) : [])
    .map((node) => state.get('nodes', node)?.name ?? node)
    .map(
      (name) =>
        `node ${name} has not deleted its former replica yet; if the current replicas are lost for good, to use it and lose all later writes: skein instance failover --from-kept-replica -n ${name} ${instance.name}`,
    );
  return [...waysBack(state, instance), ...released].map((text) => remark('replica-kept', text));
}

function kept(state: StateView, instance: Instance): readonly Remark[] {
  return keptReplicas(state, instance).map(({ node, time, in_sync }) => {
    const name = state.get('nodes', node)?.name ?? node;
    const when = utcTime(time);
    const condition = in_sync
      ? `was in sync until ${when}`
      : `was already out of sync when it was replaced at ${when}`;
    return remark(
      'replica-kept',
      `node ${name} keeps a former replica, which ${condition}; if the primary replica is lost for good, to use it and lose all later writes: skein instance failover --from-kept-replica -n ${name} ${instance.name}`,
    );
  });
}

/** Explains what will happen to a secondary replica whose node is lost. */
function lostCopy(
  state: StateView,
  instance: Instance,
  disks: readonly Disk[],
  cluster: Cluster,
  policy: AutorepairPolicy,
): readonly Remark[] {
  const second = disks[0]?.mirror?.nodes.find((uuid) => uuid !== instance.owner.node);
  const node = second === undefined ? undefined : state.get('nodes', second);
  if (node?.health !== 'lost' && node?.health !== 'fenced') return [];
  const lost = `node ${node.name}, which has its secondary replica, is ${node.health}`;
  if (!permitsFixStorage(policy))
    return [
      remark(
        'node-down',
        `${lost}; the autorepair policy does not allow fix-storage; to replace the replica: skein instance replace-disks ${instance.name}`,
      ),
    ];
  if (instance.admin_state !== 'up')
    return [remark('node-down', `${lost}; the replica is replaced when the instance is started again`)];
  const timeout_s = Math.round(copyPatienceMs(cluster.ha) / 1000);
  return [
    remark(
      'node-down',
      `${lost}; the replica is re-created on another node after ${timeout_s} s without a heartbeat (to do it now: skein instance replace-disks ${instance.name})`,
    ),
  ];
}

const starts: ReadonlySet<string> = new Set(['OP_INSTANCE_STARTUP', 'OP_INSTANCE_REBOOT']);

interface Tried {
  readonly job: Job;
  readonly op: JobOp;
}

/**
 * Describes the last repair or manual start if it failed, for example because no node has enough memory.
 * Automatic repair tries again after at most 5 minutes. A failed repair is still reported after a later
 * manual start has failed, because that start usually tried only the instance's own node.
 */
function lastRepair(state: StateView, { name }: Instance): readonly Remark[] {
  const last: { repair: Tried | null; somebody: Tried | null } = { repair: null, somebody: null };
  let elsewhere: Tried | null = null;
  for (const job of state.list('jobs'))
    for (const op of job.ops) {
      // Track this failover separately. Its error is about other nodes, and must not hide why the guest did
      // not start on its own node.
      if (op.input['skein_cause'] === 'does-not-start' && op.status === 'error') {
        if (op.input.instance_name === name) elsewhere = { job, op };
        continue;
      }
      const who = op.input.skein_repair === true ? 'repair' : 'somebody';
      if (who === 'somebody' && !starts.has(op.input.OP_ID)) continue;
      if (op.input.instance_name === name && job.id > (last[who]?.job.id ?? 0)) last[who] = { job, op };
    }
  const { repair, somebody } = last;
  const latest = (somebody?.job.id ?? 0) > (repair?.job.id ?? 0) ? somebody : repair;
  if (latest?.op.status === 'success' && latest.op.input.OP_ID === 'OP_INSTANCE_REPLACE_DISKS')
    return [
      `automatic repair replaced its secondary replica in job ${latest.job.id}: ${latest.job.reason.at(-1)?.[1]}`,
    ];
  if (latest?.op.status !== 'error') return [];
  const failed = (who: string, { job, op }: Tried) =>
    remark(causeOf(opErrorInfo(op)), `the last ${who} (job ${job.id}) failed: ${errorText(op.result)}`);
  return [
    ...(repair?.op.status === 'error' ? [failed('automatic repair', repair)] : []),
    ...(elsewhere !== null && repair?.op.status === 'error'
      ? [failed('attempt on other nodes', elsewhere)]
      : []),
    ...(latest === somebody ? [failed('manual start', latest)] : []),
  ];
}

/** Returns the message of an error in Ganeti's format `[class, [message, code]]`. */
function errorText(result: unknown): string {
  const message: unknown = Array.isArray(result) && Array.isArray(result[1]) ? result[1][0] : null;
  return typeof message === 'string' ? message : JSON.stringify(result);
}
