/**
 * Pure functions that choose the mirrored instances that need a new secondary replica, because they have
 * none, or the node of the present one is lost or cannot write it (docs/reference/repair.md, "Lost
 * replicas").
 *
 * A reboot must not cause a replacement, so a lost node must be proven down and have been unreachable for a
 * long time. Nothing is replaced during a mass failure. The primary node is the source of the data, so it
 * must be healthy and below its limit of concurrent resyncs.
 */

import { byUuid } from '../../../config/by-uuid.ts';
import { secondaryRefusal } from '../../../config/copies/secondary.ts';
import type { Reader } from '../../../config/copies/survivors.ts';
import { isReusable } from '../../../config/disks/kept-replicas.ts';
import { copyPatienceMs } from '../../../config/ha/ha-settings.ts';
import { autorepairPolicy, permitsFixStorage } from '../../../config/ha/protected.ts';
import { instancePriority } from '../../../config/ha/start-order.ts';
import type { DiskMirror, Instance, Job, Node, TableName } from '../../../config/model.ts';
import { hasPoolsOf } from '../../../config/storage/pools.ts';
import { lastingProblem } from '../../../ops/opcodes/disk/disk-problems.ts';
import { evidenceFor, isHealthy, silentMs } from './evidence.ts';
import { isReportedDown, retryDelayMs } from './repair/attempts.ts';
import type { HaWorld } from './world.ts';

/**
 * No replacement begins while this many instances of its primary node are resyncing, because each disk is
 * read and sent in full.
 */
export const most_copies_per_node = 2;

export interface CopyToReplace {
  readonly instance: string;
  readonly reason: string;
}

/** An instance's last job to replace its secondary replica, as long as that job has not succeeded. */
export interface CopyAttempt {
  readonly job: number;
  /** The number of consecutive attempts, including this one. */
  readonly count: number;
  /** When the leader saw that the job had failed or no longer existed, or null if the job has not ended. */
  readonly failed_at_ms: number | null;
}

export type CopyAttempts = ReadonlyMap<string, CopyAttempt>;

/** Updates the attempts from the state of their jobs, and drops those that have succeeded. */
export function updateCopyAttempts(
  attempts: CopyAttempts,
  now_ms: number,
  job: (id: number) => Job | undefined,
): CopyAttempts {
  const next = new Map<string, CopyAttempt>();
  for (const [uuid, attempt] of attempts) {
    const found = job(attempt.job);
    if (found?.status === 'success') continue;
    const runs = found !== undefined && found.end_timestamp === null;
    next.set(uuid, runs ? attempt : { ...attempt, failed_at_ms: attempt.failed_at_ms ?? now_ms });
  }
  return next;
}

/** Returns the instances whose secondary replica should be replaced now, highest priority first. */
export function copiesToReplace(world: HaWorld, attempts: CopyAttempts): readonly CopyToReplace[] {
  if (world.memory?.storm.on !== false) return [];
  const mirrors = new Map(
    world.disks.flatMap(({ uuid, mirror }) => (mirror === undefined ? [] : [[uuid, mirror] as const])),
  );
  if (mirrors.size === 0) return [];
  const nodes = new Map(world.nodes.map((node) => [node.uuid, node]));
  const mirrorsOf = ({ disks }: Instance) => disks.flatMap((uuid) => mirrors.get(uuid) ?? []);
  const problemOf = (instance: Instance) =>
    lastingProblem(instance, (uuid) => mirrors.get(uuid), world.live.get(instance.owner.node));
  const under_way = new Map<string, number>();
  const count = (node: string) => under_way.set(node, (under_way.get(node) ?? 0) + 1);
  const lacking = world.instances.filter((instance) => {
    const copies = mirrorsOf(instance);
    if (instance.admin_state !== 'up' || copies.length === 0) return false;
    const second = nodes.get(secondOf(instance, copies) ?? '');
    if (attempts.get(instance.uuid)?.failed_at_ms === null) {
      count(instance.owner.node);
      return false;
    }
    if (second === undefined || !isHealthy(world, second) || problemOf(instance) !== null) return true;
    if (copies.some(({ in_sync, nodes: all }) => in_sync.length < all.length)) count(instance.owner.node);
    return false;
  });
  lacking.sort((a, b) => instancePriority(b) - instancePriority(a) || (a.name < b.name ? -1 : 1));
  return lacking.flatMap((instance) => {
    const { owner } = instance;
    const copies = mirrorsOf(instance);
    const problem = problemOf(instance);
    const reason =
      problem === null
        ? reasonFor(world, secondOf(instance, copies), nodes)
        : `its secondary replica keeps failing: ${problem}`;
    if (reason === null || !mayBegin(world, instance, copies, nodes)) return [];
    const last = attempts.get(instance.uuid);
    if (last && world.now_ms - (last.failed_at_ms ?? world.now_ms) < retryDelayMs(last.count)) return [];
    if ((under_way.get(owner.node) ?? 0) >= most_copies_per_node) return [];
    count(owner.node);
    return [{ instance: instance.uuid, reason }];
  });
}

function secondOf({ owner }: Instance, copies: readonly DiskMirror[]): string | undefined {
  return copies[0]?.nodes.find((uuid) => uuid !== owner.node);
}

/**
 * Returns why a new secondary replica is needed, or null if the present one's node is up or may still come
 * back.
 */
function reasonFor(
  world: HaWorld,
  second: string | undefined,
  nodes: ReadonlyMap<string, Node>,
): string | null {
  const node = nodes.get(second ?? '');
  if (node === undefined) return 'it has no secondary replica';
  const evidence = evidenceFor(world, node.uuid);
  if (evidence === null || silentMs(world, node.uuid) < copyPatienceMs(world.ha)) return null;
  return `the node of its secondary replica is lost: ${evidence.text}`;
}

/**
 * Whether the guest runs on a healthy node, no job uses it, its policy allows the repair, and a node can take
 * the replica.
 */
function mayBegin(
  world: HaWorld,
  instance: Instance,
  copies: readonly DiskMirror[],
  nodes: ReadonlyMap<string, Node>,
): boolean {
  const owner = nodes.get(instance.owner.node);
  const live = world.live.get(instance.owner.node);
  if (owner === undefined || live === undefined || !isHealthy(world, owner)) return false;
  if (owner.boot !== instance.owner.boot || world.busy.has(instance.uuid)) return false;
  if (isReportedDown(instance, live, world.now_ms, world.job_ended_at_ms)) return false;
  const diskOf = (uuid: string) => byUuid(world.disks, uuid);
  const get = (table: TableName, key: string) =>
    table === 'disks' ? diskOf(key) : table === 'nodes' ? nodes.get(key) : world.records?.get(table, key);
  if (secondaryRefusal({ get } as Reader, instance, 'drop') !== null) return false;
  // The instance has reverted to a former replica that was kept as a fallback. A new secondary would cause
  // the other kept replicas to be deleted before an administrator has checked the data.
  if (copies.some(({ nodes: all, kept }) => all.length === 1 && kept !== undefined)) return false;
  const group = world.groups.find(({ uuid }) => uuid === owner.group) ?? null;
  if (!permitsFixStorage(autorepairPolicy(world.cluster, group, instance, world.wall_s, owner))) return false;
  const { disk_template: dev_type } = instance;
  const taken = new Set(
    copies.flatMap((mirror) =>
      [...mirror.nodes, ...(mirror.stale ?? [])].filter((node) => !isReusable({ dev_type, mirror }, node)),
    ),
  );
  const disks = instance.disks.flatMap((uuid) => diskOf(uuid) ?? []);
  return world.nodes.some(
    (node) =>
      node.group === owner.group &&
      !taken.has(node.uuid) &&
      !node.drained &&
      node.health === 'member' &&
      isHealthy(world, node) &&
      hasPoolsOf(world.cluster, node.uuid, disks),
  );
}
