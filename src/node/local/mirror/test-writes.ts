/**
 * Tests whether this host's replicas take writes, before their secondary replicas are given up or a guest
 * migrates to them (docs/internals/mirror.md, "A start on hung storage"). Storage that hangs still answers
 * lookups and reads from the kernel's caches.
 */
import { dirname } from 'node:path';
import { volumePath } from '../../../config/disk-templates.ts';
import { because, withInfo } from '../../../errors/error-info.ts';
import { within } from '../../../runtime/within.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { MirroredDisk } from './disks.ts';

type Host = Pick<ActionWorld, 'env' | 'state' | 'drivers' | 'measures' | 'node_uuid'>;

/** The test of a directory has the same limit. */
const flush_timeout_ms = 30_000;

/** Returns why this host's replica cannot be written, or null. */
export async function writeTestProblem(
  { env, drivers, measures }: Host,
  { disk, spec }: MirroredDisk,
): Promise<string | null> {
  const path = volumePath(disk.dev_type, disk.logical_id);
  if (!path.startsWith('/dev/')) {
    const problem = await measures.storage?.problemOf(dirname(path));
    return problem ? `${dirname(path)} ${problem.text}` : null;
  }
  // A volume has no place for a test write, but a flush takes the same way to its disks.
  const flushed = storageOf(drivers, disk.dev_type).sync(spec);
  return within(env.after, flushed, flush_timeout_ms, 'a flush').then(
    () => null,
    ({ message }: Error) => `${path} cannot be written (${message})`,
  );
}

/**
 * @param disks Their volumes must be active.
 * @param remedy What the administrator can do instead. It follows a semicolon.
 * @throws Error if the storage of one of these replicas hangs or fails.
 */
export async function needWritableReplicas(
  host: Host,
  disks: readonly MirroredDisk[],
  remedy: string,
): Promise<void> {
  // A simulated host has no probe.
  if (disks.length === 0 || host.measures.storage === undefined) return;
  const problem = (await Promise.all(disks.map((one) => writeTestProblem(host, one)))).find(
    (text) => text !== null,
  );
  if (problem === undefined) return;
  const node = host.state.get('nodes', host.node_uuid)?.name;
  const text = `node ${node} cannot write the replica of ${disks[0]!.instance.name}, because ${problem}; ${remedy}`;
  throw withInfo(new Error(text), because('storage-unavailable'));
}
