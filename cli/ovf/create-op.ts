/** Builds the opcode that creates the instance for an imported machine. This module does no I/O. */

import { hasDisks, template_names } from '../../src/config/disk-templates.ts';
import type { OpInput, Params } from '../../src/config/model.ts';
import { bytes_per_mib } from '../../src/text/quantities.ts';
import { type InstanceAddOptions, inPool, instanceCreateOp } from '../commands/instance/instance-add.ts';
import { withOverrides } from '../options/guest-presets.ts';
import type { OvfMachine } from './descriptor.ts';

/** The maximum length of an instance's description. */
export const description_chars = 4_096;

export type CreateOp = OpInput & {
  readonly disks: readonly { readonly size: number }[];
  readonly beparams: Params;
  readonly hvparams: Params;
};

/** The options take precedence over the machine and `hvparams`. The NICs are those of the options. */
export function createOp(
  name: string,
  machine: OvfMachine,
  hvparams: Params,
  options: InstanceAddOptions,
): CreateOp {
  const disks = machine.disks.map(({ size_bytes }) => ({
    size: Math.ceil((size_bytes ?? 1) / bytes_per_mib),
  }));
  const shape =
    disks.length === 0 ? { diskTemplate: template_names.find((each) => !hasDisks(each))! } : { osSize: '1' };
  const given = instanceCreateOp(name, { ...options, ...shape, install: false });
  const sizes = Object.keys(given.beparams ?? {}).filter((key) => key.includes('mem'));
  return {
    ...(machine.description !== '' && {
      skein_description: machine.description.slice(0, description_chars).toWellFormed(),
    }),
    ...given,
    disks: inPool(disks, options),
    beparams: {
      ...(sizes.length === 0 && { memory: machine.memory_mib }),
      ...(sizes.join() === 'minmem' && { maxmem: machine.memory_mib }),
      vcpus: machine.vcpus,
      ...(given.beparams as object),
    },
    hvparams: withOverrides(hvparams, given.hvparams as Params | undefined),
    hypervisor: given.hypervisor ?? 'kvm',
    start: options.start,
  };
}
