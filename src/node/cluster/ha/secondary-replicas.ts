/**
 * Which instances with mirrored disks are to get another second copy, since the host of the one they have is lost, or cannot write it
 * (docs/reference/repair.md, "Lost replicas"). Pure.
 *
 * Never: for a host that reboots (it has to be silent for long, and by evidence), in a storm, where the owner's host is
 * not well (its copies are the source), nor while as many copies as allowed are on their way from there.
 */
import { byUuid } from '../../../config/by-uuid.ts';
import { isReusable } from '../../../config/disks/kept-replicas.ts';
import { contestedCopy, soundNode } from '../../../config/ha/good-replica.ts';
import { copyPatienceMs } from '../../../config/ha/ha-settings.ts';
import { autorepairPolicy, permitsFixStorage } from '../../../config/ha/protected.ts';
import { instancePriority } from '../../../config/ha/start-order.ts';
import type { DiskMirror, Instance, Job, Node } from '../../../config/model.ts';
import { lastingProblem } from '../../../ops/opcodes/disk/disk-problems.ts';
import { evidenceFor, isHealthy, silentMs } from './evidence.ts';
import { retryDelayMs, runsNot } from './repair/attempts.ts';
import type { HaWorld } from './world.ts';

/** Instances of one node whose second copies are brought up to date at a time: each is read and sent as a whole. */
export const most_copies_per_node = 2;

export interface CopyToReplace {
  readonly instance: string;
  readonly reason: string;
}

/** The last job for a second copy of an instance that has not succeeded yet. */
export interface CopyAttempt {
  readonly job: number;
  /** In a row. */
  readonly count: number;
  /** null: the job has not ended. */
  readonly failed_at_ms: number | null;
}

export type CopyAttempts = ReadonlyMap<string, CopyAttempt>;

/** The attempts after this look; those that succeeded are forgotten. */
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

/** Highest priority first. */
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

/** null: the second copy is there, or may come back. */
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

/** Its guest runs on a host that is well, nobody works on it, and there is a node that has none of its copies. */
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
  if (runsNot(instance, live, world.now_ms, world.job_ended_at_ms)) return false;
  const diskOf = (uuid: string) => byUuid(world.disks, uuid);
  // The lost copy is the better one.
  if (soundNode(instance, diskOf, (uuid) => nodes.get(uuid)) !== null) return false;
  if (contestedCopy(instance, diskOf) !== null) return false;
  // It has gone back to a kept replica. A new secondary would release the others before anybody has checked the data.
  if (copies.some(({ nodes: all, kept }) => all.length === 1 && kept !== undefined)) return false;
  const group = world.groups.find(({ uuid }) => uuid === owner.group) ?? null;
  if (!permitsFixStorage(autorepairPolicy(world.cluster, group, instance, world.wall_s, owner))) return false;
  const { disk_template: dev_type } = instance;
  const taken = new Set(
    copies.flatMap((mirror) =>
      [...mirror.nodes, ...(mirror.stale ?? [])].filter((node) => !isReusable({ dev_type, mirror }, node)),
    ),
  );
  return world.nodes.some(
    (node) =>
      node.group === owner.group &&
      !taken.has(node.uuid) &&
      !node.drained &&
      node.health === 'member' &&
      isHealthy(world, node),
  );
}
