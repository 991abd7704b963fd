/** Reads a whole replica, to prove that a resync can copy it before the other replica is deleted. */

import { usesDiskGate } from '../../../config/disk-templates.ts';
import { holesBy } from '../../../drivers/storage/holes.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { ActionContext, ActionWorld } from '../../base/steps/types.ts';
import { type Comparison, chunk_bytes } from './compare.ts';
import { type MirroredDisk, resyncRate } from './disks.ts';

/** @throws Error with the offset of the first part that cannot be read. */
export async function readWholeReplica(
  { env, state, drivers, node_uuid }: ActionWorld,
  one: MirroredDisk,
  ctx: ActionContext,
): Promise<Comparison> {
  const { disk, spec } = one;
  const storage = storageOf(drivers, disk.dev_type);
  const total = spec.size * bytes_per_mib;
  const rate_bytes_s = resyncRate(state, one, node_uuid);
  const access = usesDiskGate(disk.dev_type) ? await storage.activate(spec, 'exclusive') : null;
  const isHole = access && holesBy(drivers.mirror.holes(access));
  for (let offset = 0; offset < total; offset += chunk_bytes) {
    ctx.signal.throwIfAborted();
    const [length, begun_ms] = [Math.min(chunk_bytes, total - offset), env.now_ms()];
    if (await isHole?.(offset, length)) continue;
    await storage.hash(spec, offset, length, length).catch(({ message }: Error) => {
      throw new Error(`disk/${spec.index} cannot be read after byte ${offset}: ${message}`);
    });
    ctx.progress({
      text: 'reading the primary replica',
      done: offset + length,
      total,
      unit: 'bytes',
      eta_s: null,
    });
    const early_ms = rate_bytes_s === 0 ? 0 : begun_ms + (1000 * length) / rate_bytes_s - env.now_ms();
    if (early_ms > 0) await sleep(env, early_ms);
  }
  return { compared_bytes: total, differing: [], differing_bytes: 0, restless_bytes: 0 };
}
