/**
 * Finds out and caches what the mirror job of a guest's QEMU supports. Each QEMU binary is probed once
 * (mirror-probe.ts), and again when the binary is replaced.
 */
import { dirname } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import type { GuestSpec } from '../../types.ts';
import { type GuestFiles, needGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import { findQemu } from '../host/qemu-choice.ts';
import { acceleratorOption, createTrials } from '../host/trial.ts';
import type { QmpClient } from '../qmp.ts';
import { type MirrorSupport, probeMirror } from './mirror-probe.ts';
import { nodesOf } from './replica-disks.ts';

type Probed = MirrorSupport & { readonly version: string };

/**
 * How long a guest waits for a probe that is still running. After that, it mirrors its disks without
 * forwarding flushes, which is slower because the secondary replica must then sync every write.
 */
const probe_timeout_ms = 5_000;
/** The cached probes, keyed by the run directory of a driver. */
const trials = new Map<string, ReturnType<typeof createTrials<Probed>>>();

const versionOf = async (client: QmpClient): Promise<string> =>
  JSON.stringify(await client.execute('query-version', undefined, command_timeout_ms));

/**
 * Probes the QEMU that these parameters select, unless its answer is known.
 * @throws if the probe cannot be completed
 */
export async function probeQemu(run_dir: string, hvparams: GuestSpec['hvparams']): Promise<Probed> {
  const ask = async (client: QmpClient): Promise<Probed> => ({
    version: await versionOf(client),
    ...(await probeMirror(client, run_dir)),
  });
  const trial = trials.get(run_dir) ?? createTrials(run_dir, ask);
  trials.set(run_dir, trial);
  const found = await trial([await findQemu(hvparams), '-machine', 'none', ...acceleratorOption('tcg')]);
  if (typeof found === 'string') throw new Error(found);
  return found;
}

/**
 * Starts the probe in the background if the guest has mirrored disks, so that it runs while the guest's QEMU
 * starts.
 */
export function probeBeside({ disks, hvparams }: GuestSpec, files: GuestFiles): void {
  if (disks.some(({ mirror, awaits_mirror }) => mirror || awaits_mirror))
    probeQemu(dirname(files.directory), hvparams).catch(() => undefined);
}

/**
 * Returns what the mirror job of this guest's QEMU supports. Call it before a mirror job of the guest is
 * dropped, because the fallback looks at the job's existing filter.
 */
export async function mirrorSupport(client: QmpClient, files: GuestFiles): Promise<MirrorSupport> {
  const { hvparams } = (await needGuestRecord(files)).guest;
  const probed = await Promise.race([
    probeQemu(dirname(files.directory), hvparams).catch(() => null),
    setTimeout(probe_timeout_ms, null, { ref: false }),
  ]);
  if (probed?.version === (await versionOf(client))) return probed;
  // The probe failed, or the QEMU binary was upgraded after this process started. If the process already has
  // a flush filter, an earlier probe found that it supports one.
  return { flushes: (await nodesOf(client)).some(({ drv }) => drv === 'blklogwrites'), discards: null };
}
