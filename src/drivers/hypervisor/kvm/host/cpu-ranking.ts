/** Ranks the CPU models that a host can run, from what its QEMU says about them. This module does no I/O. */
import type { CpuSupport } from '../../../../config/model.ts';

export interface CpuModel {
  readonly name: string;
  readonly flags: readonly string[];
}

/**
 * Many named models lack these flags although the processors have them: mitigations of speculative execution
 * attacks, `pcid`, which makes one of them cheaper, and huge pages of 1 GiB. Each can be added to any model.
 */
const optional_flags = [
  'amd-ssbd',
  'amd-stibp',
  'ibpb',
  'md-clear',
  'pcid',
  'pdpe1gb',
  'spec-ctrl',
  'ssbd',
  'stibp',
  'virt-ssbd',
];

/**
 * A flag of each x86-64 level from 2 to 4. Operating systems require a level, so it counts more than other
 * flags.
 */
const level_flags = ['sse4.2', 'avx2', 'avx512f'];

/**
 * Returns whether this is an AMD model. Only the name shows that, because under KVM, QEMU reports the host's
 * vendor for every model.
 */
const isAmdModel = (name: string): boolean => /^(EPYC|Opteron|phenom|Dhyana)/.test(name);

const version = (name: string): number => Number(/-v(\d+)$/.exec(name)?.[1] ?? 0);

/**
 * @param host the vendor and all flags that the accelerator can give a guest
 * @param runnable the models that lack no flag on this host
 */
export function rankCpuModels(
  accel: CpuSupport['accel'],
  host: { readonly vendor: string; readonly flags: readonly string[] },
  runnable: readonly CpuModel[],
): CpuSupport {
  // An emulated guest gets the vendor of its model. Under KVM it gets the host's, and the model should match
  // that.
  const vendor = accel === 'kvm' ? host.vendor : '';
  const is_amd = vendor === 'AuthenticAMD' || vendor === 'HygonGenuine';
  const matches = ({ name }: CpuModel): number => Number(vendor === '' || isAmdModel(name) === is_amd);
  const level = ({ flags }: CpuModel): number => level_flags.filter((flag) => flags.includes(flag)).length;
  const models = runnable
    .filter(({ flags }) => flags.includes('lm'))
    .sort(
      (a, b) =>
        matches(b) - matches(a) ||
        level(b) - level(a) ||
        b.flags.length - a.flags.length ||
        version(b.name) - version(a.name) ||
        (a.name < b.name ? -1 : 1),
    )
    .map(({ name }) => name);
  return { accel, vendor, models, flags: optional_flags.filter((flag) => host.flags.includes(flag)) };
}
