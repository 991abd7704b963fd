/** Asks this host's QEMU which CPU models it can run, and replaces `cpu_type=common` by one of them. */

import { commonCpu, isSameKind, wantsCommonCpu } from '../../../../config/hypervisors/common-cpu.ts';
import type { CpuSupport } from '../../../../config/model.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import { cpuOption } from '../hardware/cpu-option.ts';
import { str } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import { type CpuModel, rankCpuModels } from './cpu-ranking.ts';
import type { QemuChoice } from './qemu-choice.ts';
import { acceleratorOption, createTrials } from './trial.ts';

type Accel = CpuSupport['accel'];
type Params = GuestSpec['hvparams'];

interface Definition {
  readonly name: string;
  readonly deprecated?: boolean;
  readonly 'unavailable-features'?: readonly string[];
}

/** A name without a version is an alias, whose meaning depends on the machine type. */
const isUsable = (model: Definition): boolean =>
  /-v\d+$/.test(model.name) && model.deprecated !== true && model['unavailable-features']?.length === 0;

async function expand(client: QmpClient, name: string): Promise<CpuModel & { readonly vendor: string }> {
  const args = { type: 'static', model: { name } };
  const answer = await client.execute('query-cpu-model-expansion', args, command_timeout_ms);
  const { props } = (answer as { model: { props: Record<string, unknown> } }).model;
  return {
    name,
    vendor: String(props['vendor']),
    flags: Object.keys(props).filter((key) => props[key] === true),
  };
}

async function askModels(client: QmpClient) {
  const all = (await client.execute('query-cpu-definitions', undefined, command_timeout_ms)) as Definition[];
  const runnable: CpuModel[] = [];
  for (const { name } of all.filter(isUsable)) runnable.push(await expand(client, name));
  return { host: await expand(client, 'max'), runnable };
}

export interface CpuModels {
  /**
   * Returns the CPU models that this host can run with each accelerator, or undefined while it is not yet
   * known whether KVM works.
   */
  support(): Promise<readonly CpuSupport[] | undefined>;
  /**
   * Returns the parameters with a real CPU model in place of `cpu_type=common`. `group` lists what the other
   * nodes of the node group support. Without it, the best model of this host is chosen.
   */
  resolve(hvparams: Params, group?: readonly CpuSupport[]): Promise<Params>;
  /**
   * Returns a guest that is about to boot, with its CPU model decided. Its record keeps that model across
   * migrations.
   */
  decide(guest: GuestSpec): Promise<GuestSpec>;
}

export function createCpuModels(
  run_dir: string,
  choice: QemuChoice,
  onWarning?: (text: string) => void,
): CpuModels {
  const trials = createTrials(run_dir, askModels);
  const starts = createTrials(run_dir, async () => ({}));

  async function supportOf(qemu: string, accel: Accel): Promise<CpuSupport> {
    const answer = await trials([qemu, '-machine', 'pc', ...acceleratorOption(accel)]);
    if (typeof answer === 'string')
      throw new DriverError('failed', `cannot ask QEMU for its CPU models: ${answer}`, 'skein host check');
    return rankCpuModels(accel, answer.host, answer.runnable);
  }

  async function resolve(hvparams: Params, group: readonly CpuSupport[] = []): Promise<Params> {
    if (!wantsCommonCpu(hvparams)) return hvparams;
    const qemu = await choice.qemu(hvparams);
    const own = await supportOf(qemu, (await choice.accelerator(qemu, hvparams)).accel);
    const model = commonCpu([own, ...group.filter((other) => isSameKind(own, other))]);
    return { ...hvparams, cpu_type: str(hvparams, 'cpu_type').replace('common', () => model) };
  }

  /**
   * Turns `hyperv` off, with a warning, if this host's kernel was built without Hyper-V support. Missing
   * support must not prevent a start or a failover.
   */
  async function withUsableHyperv(name: string, hvparams: Params): Promise<Params> {
    if (hvparams['hyperv'] !== true) return hvparams;
    const qemu = await choice.qemu(hvparams);
    const { accel } = await choice.accelerator(qemu, hvparams);
    if (accel !== 'kvm') return hvparams;
    const answer = await starts([
      qemu,
      '-machine',
      'pc',
      ...acceleratorOption(accel),
      '-cpu',
      cpuOption(hvparams, accel),
    ]);
    if (typeof answer !== 'string') return hvparams;
    if (hvparams['hyperv_extended'] === true) {
      onWarning?.(`${name} starts without hyperv_extended: ${answer}`);
      return await withUsableHyperv(name, { ...hvparams, hyperv_extended: false });
    }
    onWarning?.(`${name} starts without Hyper-V enlightenments: ${answer}`);
    return { ...hvparams, hyperv: false };
  }

  return {
    resolve,
    decide: async ({ group_cpus, ...guest }) => ({
      ...guest,
      hvparams: await withUsableHyperv(guest.name, await resolve(guest.hvparams, group_cpus)),
    }),
    async support() {
      const known = choice.known();
      if (known === undefined) return undefined;
      const qemu = await choice.qemu({});
      const accels: readonly Accel[] = known.accel === 'kvm' ? ['kvm', 'tcg'] : ['tcg'];
      return await Promise.all(accels.map((accel) => supportOf(qemu, accel)));
    },
  };
}
