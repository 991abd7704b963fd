/**
 * Checks whether this host can run a guest's machine type, accelerator and CPU. The answers come from QEMU
 * itself. The running guest's QEMU reports what the guest has, and a trial QEMU without disks, whose CPUs
 * never run, reports what the same guest would get on this host.
 */

import { existsSync } from 'node:fs';
import { extraOptions } from '../../../../config/hypervisors/kvm-extra.ts';
import { DriverError } from '../../../types.ts';
import type { GuestPlatform, GuestSpec } from '../../types.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import { cpuOption } from '../hardware/cpu-option.ts';
import { str } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import { acceleratorOption, createTrials } from './trial.ts';

type Accel = GuestPlatform['accel'];
type Params = GuestSpec['hvparams'];
type Cpu = Pick<GuestPlatform, 'cpu_vendor' | 'cpu_flags' | 'address_bits'>;

const debian_bios = '/usr/share/seabios/bios-256k.bin';
const max_flags_named = 12;
/** These CPU flags are ignored, because they depend on the number of virtual CPUs and not on the host. */
const topology_flags: ReadonlySet<string> = new Set(['ht', 'cmp-legacy']);

/**
 * Returns the vendor and the enabled flags of the first virtual CPU. QEMU's expansion of a model includes the
 * options of `-cpu` and of the machine type, but also the flags that the host lacks, so those are removed
 * here. Querying each flag separately would take seconds while the guest is busy.
 */
export async function cpuOf(client: QmpClient): Promise<Cpu> {
  const cpus = await client.execute('query-cpus-fast', undefined, command_timeout_ms);
  const path = (cpus as { 'qom-path'?: string }[])[0]?.['qom-path'];
  const get = (property: string): Promise<unknown> =>
    client.execute('qom-get', { path, property }, command_timeout_ms);
  const model = { name: String(await get('type')).replace(/-x86_64-cpu$/, '') };
  const expanded = await client.execute(
    'query-cpu-model-expansion',
    { type: 'static', model },
    command_timeout_ms,
  );
  const asked = (expanded as { model?: { props?: Record<string, unknown> } }).model?.props;
  const lacking = await get('unavailable-features');
  if (asked === undefined || !Array.isArray(lacking))
    throw new DriverError('unsupported', 'QEMU did not report the flags of its virtual CPU');
  const cpu_flags = Object.keys(asked).filter(
    (name) => asked[name] === true && !lacking.includes(name) && !topology_flags.has(name),
  );
  const address_bits = Number(await get('phys-bits'));
  return { cpu_vendor: String(await get('vendor')), cpu_flags: cpu_flags.sort(), address_bits };
}

/**
 * The options that decide on the machine and the CPU. `kvm_extra` comes last on a guest's command line, so it
 * wins.
 */
function trialOptions(hvparams: Params, accel: Accel): readonly string[] {
  const extra = extraOptions(str(hvparams, 'kvm_extra')).findLast(({ name }) => name === '-cpu')?.value;
  const cpu = extra ?? cpuOption(hvparams, accel);
  return [
    '-machine',
    str(hvparams, 'machine_version', 'pc'),
    ...acceleratorOption(accel),
    ...(cpu === '' ? [] : ['-cpu', cpu]),
  ];
}

/** Why a guest that runs on `running` cannot continue on `here`; null if it can. */
export function cpuProblem(running: Cpu, here: Cpu): string | null {
  if (running.cpu_vendor !== here.cpu_vendor)
    return `the guest has a ${running.cpu_vendor} CPU and would get a ${here.cpu_vendor} CPU here (use a failover, which restarts the guest)`;
  const missing = running.cpu_flags.filter((flag) => !here.cpu_flags.includes(flag));
  const advice =
    'restart the instance with cpu_type=common or another model that both nodes support, or use a failover';
  if (missing.length === 0) {
    // The firmware may have put devices at addresses that a narrower processor cannot reach.
    const is_narrower = (here.address_bits ?? Infinity) < (running.address_bits ?? 0);
    return is_narrower
      ? `the guest's CPU has ${running.address_bits} physical address bits and would have only ${here.address_bits} here (${advice})`
      : null;
  }
  const more = missing.length > max_flags_named ? ` and ${missing.length - max_flags_named} more` : '';
  return `the guest would lose the CPU flags ${missing.slice(0, max_flags_named).join(', ')}${more} (${advice})`;
}

/**
 * Throws `unsupported` unless this host can run the guest. With `running`, it must also be able to migrate
 * here.
 */
export type PlatformCheck = (
  qemu: string,
  accel: Accel,
  hvparams: Params,
  running?: GuestPlatform,
) => Promise<void>;

export function createPlatformCheck(run_dir: string): PlatformCheck {
  const cpuHere = createTrials(run_dir, cpuOf);

  return async (qemu, accel, hvparams, running) => {
    if (running !== undefined && running.accel !== accel)
      throw new DriverError(
        'unsupported',
        `the guest runs under ${running.accel} and would run under ${accel} here, and a migration cannot change the accelerator`,
        'use a failover, which restarts the guest',
      );
    // Another build of QEMU may keep its BIOS elsewhere, so only QEMU itself can say that it has none.
    if (!hvparams['uefi'] && !hvparams['kvm_extra'] && !existsSync(debian_bios)) {
      const bare = await cpuHere([qemu, ...acceleratorOption(accel)]);
      if (typeof bare === 'string')
        throw new DriverError(
          'not-found',
          `QEMU does not start: ${bare}`,
          'apt-get install --reinstall seabios',
        );
    }
    // There is nothing to check for the default machine type and CPU, which every QEMU supports.
    if (running === undefined && str(hvparams, 'machine_version') === '' && str(hvparams, 'cpu_type') === '')
      return;
    // A guest that boots here can do without the Hyper-V enlightenments, but a running guest that already
    // uses them cannot.
    const options = trialOptions(running === undefined ? { ...hvparams, hyperv: false } : hvparams, accel);
    const here = await cpuHere([qemu, ...options]);
    if (typeof here === 'string')
      throw new DriverError(
        'unsupported',
        `QEMU does not start with "${options.join(' ')}": ${here}`,
        'upgrade QEMU on this node, or set machine_version and cpu_type to values that all nodes support and restart the instance',
      );
    const problem = running === undefined ? null : cpuProblem(running, here);
    if (problem !== null) throw new DriverError('unsupported', problem);
  };
}
