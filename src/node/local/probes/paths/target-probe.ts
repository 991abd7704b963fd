/**
 * Regularly checks that this node can use the backup targets that it accesses directly. It never makes this
 * cluster the owner of a target. A real access starts a program and is expensive, so the nodes take turns.
 * Between its turns, each node only checks cheap indicators: its mounts, its installed programs and the
 * server's port.
 */

import { join } from 'node:path';
import { schedulesOf } from '../../../../config/backups/backup-coverage.ts';
import type { BackupTarget } from '../../../../config/backups/backups.ts';
import { runOfName } from '../../../../config/burnin/names.ts';
import { cluster_key } from '../../../../config/keys.ts';
import type { PathDrivers } from '../../../../drivers/paths/types.ts';
import { DriverError } from '../../../../drivers/types.ts';
import { hasReason } from '../../../../errors/error-info.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { marker_name, ownerFileName } from '../../backups/marker.ts';
import { openStore, type StoreWorld } from '../../backups/stores.ts';
import type { Probe, ProbeWorld } from '../probe.ts';
import { ask_timeout_ms, every_ms } from './path-world.ts';
import { groupRing } from './peers.ts';
import { failure_texts, isFailure } from './port-problems.ts';

type World = StoreWorld & Pick<ProbeWorld, 'env' | 'measures' | 'ask' | 'mesh'>;

const timeout_s = 12;
const connect_timeout_ms = 2_500;
const max_turn_min = 60;

const isScheduled = ({ state }: World, { name }: BackupTarget): boolean =>
  schedulesOf(state, name).some(({ paused }) => !paused) ||
  state.list('sites').some(({ target }) => target === name);

/**
 * Returns whether this node can decrypt the target's secrets. A node that has just joined does not have the
 * cluster's key yet.
 */
function canUnseal({ unseal }: World, { s3, encryption_key }: BackupTarget): boolean {
  try {
    for (const sealed of [s3?.secret_key, encryption_key]) if (sealed !== undefined) unseal(sealed);
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns a number that changes when it is this node's turn to access the target. Each minute, the number
 * changes on one of the nodes that use the target.
 */
function turnOf({ state, env, node_uuid }: World, { node }: BackupTarget): number {
  const users = state
    .list('nodes')
    .filter(({ uuid, vm_capable }) => (node === null ? vm_capable : uuid === node));
  const place = users.findIndex(({ uuid }) => uuid === node_uuid);
  return Math.floor((env.wall_s() / 60 + place) / Math.min(users.length, max_turn_min));
}

/**
 * Returns the cheap indicators of the target's state, whose change triggers a real access. Rejects if the S3
 * server cannot be reached.
 */
async function signsOf({ ports, targets }: PathDrivers, target: BackupTarget): Promise<readonly string[]> {
  const { s3, compress, encryption_key, location } = target;
  const programs = await targets.ofPrograms(
    [s3 ? 'rclone' : [], compress ? 'zstd' : [], encryption_key ? 'age' : []].flat(),
  );
  if (!s3) return [programs, await targets.ofFile(join(location, marker_name))];
  const server = targets.serverOf(location);
  const result = await ports.connect(server, connect_timeout_ms);
  if (isFailure(result))
    throw new Error(`TCP port ${server.port} of ${server.host} cannot be reached (${failure_texts[result]})`);
  return [programs, result];
}

async function use(world: World, target: BackupTarget): Promise<void> {
  const { location, s3 } = target;
  const store = openStore(world, { ...target, timeout_s });
  await store.checkEncoding?.();
  if (s3) return void (await store.files(''));
  const own_claim = ownerFileName(world.state.get('cluster', cluster_key)!.uuid);
  const [marker, claim] = await store.readTexts('', [marker_name, own_claim]);
  if (marker === null) throw new Error(`${location} is not mounted, or has lost its file ${marker_name}`);
  // A target that this cluster only restores from may be read-only.
  if (claim === null && !isScheduled(world, target)) return;
  const problem = await world.measures.storage?.problemOf(location);
  if (problem)
    throw new DriverError(problem.kind === 'hangs' ? 'timeout' : 'failed', `${location} ${problem.text}`);
  if (target.node === null) await checkShared(world, target);
}

/**
 * Throws if the neighbours do not see a file that this node writes to the target. A local copy of the target
 * would pass the other checks, but no other node would find the backups that are written to it.
 */
async function checkShared({ state, node_uuid, measures, ask }: World, target: BackupTarget): Promise<void> {
  const peers = groupRing(state, state.get('nodes', node_uuid)!).slice(0, 2);
  if (peers.length === 0) return;
  const askAll = (name: string): Promise<(boolean | null)[]> =>
    Promise.all(
      peers.map(({ uuid }) =>
        ask(uuid, 'probe.target-marker', { target: target.name, name }, ask_timeout_ms).catch(() => null),
      ),
    );
  // The marker cannot be written to a full target. That error is ignored, because it says nothing about
  // whether the target is shared.
  const answers = await measures.storage?.withMarker(target.location, askAll).catch(() => undefined);
  if (answers?.every((is_seen) => is_seen === false))
    throw new Error(`${target.location} is not shared with ${peers.map(({ name }) => name).join(' and ')}`);
}

function remedyFor({ s3, location }: BackupTarget, error: Error): string {
  if (hasReason(error, 'missing-program')) return 'Install that program on this node.';
  if (s3) return "Check the service, the firewall on the way to it, and the target's keys.";
  if (error instanceof DriverError && error.code === 'timeout')
    return `Check the file server or the disk of ${location}, and the network on the way to it.`;
  return `Mount the target's file system at ${location} on this node, with write access.`;
}

function unusable(world: World, target: BackupTarget, error: Error): HostProblem {
  return {
    id: `backup-target/${target.name}`,
    kind: 'path-failing',
    severity: isScheduled(world, target) ? 'critical' : 'warning',
    text: `cannot use the backup target ${target.name}: ${error.message.replace(/\.$/, '')}`,
    remedy: remedyFor(target, error),
  };
}

export function createTargetProbe(world: World): Probe | null {
  const { state, node_uuid } = world;
  const { paths } = world.drivers;
  if (paths === undefined) return null;
  world.mesh.handle('probe.target-marker', async (_from, { target, name }) => {
    const found = state.get('backup_targets', target);
    if (found === undefined || found.s3) return null;
    return (await world.measures.storage?.hasMarker(found.location, name)) ?? null;
  });
  /**
   * The indicators of each target at its last successful access. A target whose settings have changed is a
   * new object, so it has no entry.
   */
  const worked = new WeakMap<BackupTarget, string>();

  const check = async (target: BackupTarget, is_requested: boolean): Promise<readonly HostProblem[]> => {
    try {
      const signs = [
        turnOf(world, target),
        isScheduled(world, target),
        ...(await signsOf(paths, target)),
      ].join();
      if (is_requested || worked.get(target) !== signs) await use(world, target);
      worked.set(target, signs);
      return [];
    } catch (error) {
      worked.delete(target);
      return [unusable(world, target, error as Error)];
    }
  };

  return {
    name: 'backup targets',
    every_ms,
    async run(is_requested) {
      const targets = state
        .list('backup_targets')
        // Skip the temporary targets of `cluster burnin`, the cluster's self-test. It reports its own
        // failures, and deletes the directory before it removes the target.
        .filter(({ name }) => runOfName(name) === null)
        .filter(({ node }) =>
          node === null ? state.get('nodes', node_uuid)?.vm_capable : node === node_uuid,
        )
        .filter((target) => canUnseal(world, target));
      return (await Promise.all(targets.map((target) => check(target, is_requested)))).flat();
    },
  };
}
