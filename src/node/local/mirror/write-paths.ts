/**
 * Observes, for `instance info`, whether the writes to this host's primary disks take the fast path of the
 * disk gate, the process that forwards them to the secondary replicas. It also probes the hypervisor's
 * capabilities for every instance with a replica here, so that the result is already cached when a failover
 * needs it.
 */
import { cluster_key } from '../../../config/keys.ts';
import { fillHvParams } from '../../../config/params.ts';
import type { MirrorJob } from '../../../drivers/mirror/types.ts';
import type { WritePath } from '../../../ops/types.ts';
import { startTask } from '../../../runtime/task.ts';
import { within } from '../../../runtime/within.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';

const refresh_ms = 2_000;
/**
 * The interval between probes. The driver caches the result, so a repeated probe matters only for a new
 * instance or a new QEMU.
 */
const probe_ms = 10_000;
const timeout_ms = 30_000;

type Deps = Pick<MirrorLoopDeps, 'env' | 'state' | 'drivers' | 'node_uuid'>;

/**
 * The returned function gives the latest observation by disk UUID, and starts the next observation if it is
 * due.
 */
export function watchWritePaths(deps: Deps): () => Readonly<Record<string, WritePath>> {
  const { env, state, drivers, node_uuid } = deps;
  let paths: Readonly<Record<string, WritePath>> = {};
  if (![...drivers.hypervisors.values()].some(({ mirror }) => mirror?.probe)) return () => paths;
  /**
   * The cached mirror jobs, by disk UUID and the disk's epoch (its change counter). Caching is safe because a
   * job is replaced only in a new epoch, before the gate starts relaying in that epoch.
   */
  let jobs = new Map<string, MirrorJob>();
  let [due_ms, probe_due_ms] = [0, 0];

  async function observe(): Promise<void> {
    const [found, known]: [Record<string, WritePath>, typeof jobs] = [{}, new Map()];
    const is_probe_due = env.now_ms() >= probe_due_ms;
    const probes = new Map<string, () => Promise<unknown> | undefined>();
    for (const status of await drivers.mirror.status()) {
      const instance = state.get('instances', state.get('disks', status.disk)?.instance ?? '');
      const mirror = instance && drivers.hypervisors.get(instance.hypervisor)?.mirror;
      if (!instance || !mirror) continue;
      if (is_probe_due) {
        const hvparams = fillHvParams(state.get('cluster', cluster_key)!, instance);
        probes.set(`${instance.hypervisor} ${hvparams['kvm_path']}`, () => mirror.probe?.(hvparams));
      }
      if (status.role !== 'primary' || !status.connected || instance.owner.node !== node_uuid) continue;
      const key = `${status.disk} ${status.epoch}`;
      const job =
        jobs.get(key) ??
        (await mirror.jobs(instance.name).catch(() => [])).find(({ disk }) => disk === status.disk);
      if (job === undefined || job.state === 'none') continue;
      known.set(key, job);
      found[status.disk] = { fast: status.fast_path === true, ...(job.frees && { frees: job.frees }) };
    }
    [paths, jobs] = [found, known];
    if (probes.size > 0) probe_due_ms = env.now_ms() + probe_ms;
    await Promise.all([...probes.values()].map((probe) => probe()));
  }

  const task = startTask(env, null, {
    on_failure: ['warn', 'cannot determine the write path of mirrored disks'],
    run: () =>
      within(env.after, observe(), timeout_ms, 'querying the disk gate and QEMU').finally(() => {
        due_ms = env.now_ms() + refresh_ms;
      }),
  });
  return () => {
    if (task.isIdle() && env.now_ms() >= due_ms) task.wake();
    return paths;
  };
}
