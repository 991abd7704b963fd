/** Applies the hardware profile and `disk_iothreads` to a guest, given what this host's QEMU can do. */
import { hasProfile } from '../../../../config/hypervisors/kvm-profile.ts';
import type { GuestSpec } from '../../types.ts';
import { command_timeout_ms, majorVersion } from '../guest-monitor.ts';
import { findQemu } from '../host/qemu-choice.ts';
import { acceleratorOption, createTrials } from '../host/trial.ts';
import type { QmpClient } from '../qmp.ts';
import { withAccess } from './disk-access.ts';
import { withProfile } from './guest-hardware.ts';
import { ignoredThreads, withIoThreads } from './io-threads.ts';

interface QemuFacts {
  readonly major: number;
  readonly machines: readonly string[];
}

export interface HardwareChoice {
  /** Chooses what the guest sees. */
  forBoot(guest: GuestSpec): Promise<GuestSpec>;
  /** Chooses how a new QEMU process serves the disks, at a boot or as the target of a migration. */
  forProcess(guest: GuestSpec, has_native_aio: boolean): Promise<GuestSpec>;
}

async function askFacts(client: QmpClient): Promise<QemuFacts> {
  const all = (await client.execute('query-machines', undefined, command_timeout_ms)) as { name: string }[];
  return { major: await majorVersion(client), machines: all.map(({ name }) => name) };
}

export function createHardwareChoice(run_dir: string, onWarning: (text: string) => void): HardwareChoice {
  const trials = createTrials(run_dir, askFacts);

  /** A trial that fails must not prevent a start or a failover. */
  async function factsFor({ name, hvparams }: GuestSpec): Promise<QemuFacts> {
    const qemu = await findQemu(hvparams);
    const found = await trials([qemu, '-machine', 'none', ...acceleratorOption('tcg')]).catch(String);
    if (typeof found !== 'string') return found;
    onWarning(`cannot ask QEMU for its version, so ${name} gets no hardware that depends on it: ${found}`);
    return { major: 0, machines: [] };
  }

  return {
    forBoot: async (guest) =>
      hasProfile(guest.hvparams) ? withProfile(guest, (await factsFor(guest)).machines) : guest,
    async forProcess(given, has_native_aio) {
      const { hvparams } = given;
      const disks = await Promise.all(given.disks.map((disk) => withAccess(hvparams, disk, has_native_aio)));
      if (!hasProfile(hvparams) && !hvparams['disk_iothreads']) return { ...given, disks };
      const guest = withIoThreads({ ...given, disks }, (await factsFor(given)).major);
      const ignored = ignoredThreads(guest);
      if (ignored !== null) onWarning(`${guest.name}: ${ignored}`);
      return guest;
    },
  };
}
