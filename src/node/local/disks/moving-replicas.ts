/**
 * Sets up the disk gates, which replicate writes, for mirrored disks that a running guest moves to
 * (docs/internals/live-conversion.md). These disks are not in the Raft log yet, so the mirror loop ignores
 * them.
 */

import { permitWithoutProof } from '../../../config/copies/rule.ts';
import { isSuspect } from '../../../config/disks/apply-move.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { GuestMirror } from '../../../drivers/hypervisor/types.ts';
import type { MirrorSpec } from '../../../drivers/mirror/types.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import { startTask } from '../../../runtime/task.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { findOpenStep } from '../../base/steps/open-step.ts';
import { type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { activateDisk } from '../guests/disk-activation.ts';
import { mirror_patience_ms } from '../mirror/decide.ts';
import { guestOptions } from '../mirror/guest-options.ts';
import { writeProblem } from '../mirror/write-problem.ts';
import { catchUpToJudge } from './disk-copy.ts';

type MirrorArgs = NodeVerbs['disk.mirror']['args'];

export interface GateWorld {
  readonly state: Pick<ActionWorld['state'], 'get'>;
  readonly drivers: Pick<ActionWorld['drivers'], 'mirror'>;
}

const first_epoch = 1;
/** No disk reaches this epoch, so a gate that has it refuses every later attempt to use the disk. */
const last_epoch = 2 ** 48;
/** This is more than a mirror allows its secondary, because giving up wastes the whole copy. */
const patience_ms = 2 * mirror_patience_ms;
const watch_ms = 250;

function specOf(
  { state }: GateWorld,
  { instance, second = '-' }: Pick<MirrorArgs, 'instance' | 'second'>,
  { uuid: disk, size }: Pick<PlacedDisk['spec'], 'uuid' | 'size'>,
  path: string,
): MirrorSpec {
  const cluster = state.get('cluster', cluster_key)!.uuid;
  return {
    cluster,
    instance,
    disk,
    epoch: first_epoch,
    replica: second,
    size_bytes: size * bytes_per_mib,
    path,
  };
}

/**
 * Prepares this host's gate for a new disk. With `second`, writes wait for that node's replica. Without it,
 * the disk enters the Raft log with only its primary replica in sync, so writes need not wait, and the mirror
 * loop copies the disk afterwards. If the job fails, deleting the volume also removes it from the gate.
 */
export async function openGate(
  world: ActionWorld,
  args: MirrorArgs,
  { template, spec }: PlacedDisk,
  path: string,
): Promise<GuestMirror> {
  const { mirror } = world.drivers;
  const gated = specOf(world, args, spec, path);
  const { disk, epoch, size_bytes } = gated;
  const peer =
    args.second === undefined
      ? null
      : await world.ask(args.second, 'mirror.follow-copy', {
          disk,
          fingerprint: (await mirror.identity()).fingerprint,
        });
  const flush_socket = await mirror.lead(gated, peer);
  await (peer === null ? mirror.release(disk, epoch) : mirror.relay(disk, epoch));
  const of = {
    instance: instanceOf(world, args.instance),
    disk: { dev_type: template, params: spec.params ?? {} },
  };
  return {
    socket: mirror.socketOf(disk),
    size_bytes,
    epoch,
    ...(await guestOptions(world, of, flush_socket)),
  };
}

/** Lets a primary node write this host's replica of a new disk, while a job has that node copy the disk. */
export function serveMovingReplicas(
  deps: Pick<ActionWorld, 'state' | 'drivers' | 'node_uuid'> & {
    readonly mesh: Pick<Mesh, 'handle'>;
    catchUp(): Promise<void>;
  },
): void {
  const { state, drivers, node_uuid } = deps;
  deps.mesh.handle('mirror.follow-copy', async (from, { disk: uuid, fingerprint }) => {
    const diskIn = ({ disks }: MirrorArgs) => disks.find(({ spec }) => spec.uuid === uuid);
    const find = () =>
      findOpenStep(
        state,
        from,
        ['disk.mirror'],
        (args) => args.second === node_uuid && diskIn(args) !== undefined,
      );
    if (find() === undefined) await catchUpToJudge(deps.catchUp);
    const args = find();
    if (args === undefined) throw new Error(`member ${from} is not copying disk ${uuid} to this node`);
    const disk = diskIn(args)!;
    const path = await activateDisk(deps, disk);
    await drivers.mirror.follow(
      specOf(deps, args, disk.spec, path),
      fingerprint,
      { behind: true },
      permitWithoutProof('empty', 'a new copy'),
    );
    const node = state.get('nodes', node_uuid);
    return { ...(await drivers.mirror.identity()), host: node?.secondary_ip || node?.primary_ip || '' };
  });
}

/** Lets writes complete without the secondary replica of a disk that will never be in the Raft log again. */
export async function abandonReplica(
  world: GateWorld,
  instance: string,
  disk: Pick<PlacedDisk['spec'], 'uuid' | 'size'>,
): Promise<void> {
  await world.drivers.mirror.lead({ ...specOf(world, { instance }, disk, ''), epoch: last_epoch }, null);
  await world.drivers.mirror.release(disk.uuid, last_epoch);
}

async function problemOf(world: ActionWorld, { instance, disks }: MirrorArgs): Promise<string | null> {
  const statuses = await world.drivers.mirror.status();
  for (const { spec } of disks) {
    const gate = statuses.find(({ disk }) => disk === spec.uuid);
    if (gate?.role !== 'primary') return 'the disk gate was restarted during the copy';
    if (gate.waiting_ms >= patience_ms)
      return `cannot copy disk ${spec.index} to the secondary node: ${writeProblem(gate.reason) || 'it does not respond'}`;
  }
  const has_failed = instanceOf(world, instance).disks.some((uuid) =>
    isSuspect(world.state.get('disks', uuid)?.mirror),
  );
  return has_failed ? 'a replica has failed during the copy' : null;
}

/**
 * Runs `copy`, and gives up the new secondary replicas if they stall the guest. The gates are watched
 * separately, because QEMU may not answer while a write waits. Once a replica is given up, this always
 * rejects, so the Raft log never names it.
 */
export async function watchingReplicas(
  world: ActionWorld,
  args: MirrorArgs,
  copy: (failed: AbortSignal) => Promise<void>,
): Promise<void> {
  const failed = new AbortController();
  let abandoned: Promise<unknown> = Promise.resolve();
  async function run(stopped: AbortSignal): Promise<null | undefined> {
    const problem = await problemOf(world, args);
    if (problem === null || stopped.aborted) return undefined;
    if (args.disks.some(({ spec }) => world.state.get('disks', spec.uuid))) return null;
    failed.abort(new Error(problem));
    // The rollback repeats this if it fails.
    abandoned = Promise.allSettled(args.disks.map(({ spec }) => abandonReplica(world, args.instance, spec)));
    return null;
  }
  const watch = startTask(world.env, null, {
    every_ms: watch_ms,
    on_failure: ['warn', 'cannot check the replicas of a moving disk'],
    run,
  });
  try {
    await copy(failed.signal);
  } finally {
    watch.stop();
    await abandoned;
    failed.signal.throwIfAborted();
  }
}
