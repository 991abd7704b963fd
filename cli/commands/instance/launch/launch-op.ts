/** Builds the opcode of `skein launch`: that of `instance add`, with defaults that suit a cloud image. */

import { default_disk_mib, defaultNetwork } from '../../../../src/config/images/launch-defaults.ts';
import { default_memory_mib } from '../../../../src/config/images/named-images.ts';
import type { OpInput, Params } from '../../../../src/config/model.ts';
import type { Choices, ImageChoice } from '../../../options/image-choice.ts';
import { type InstanceAddOptions, instanceCreateOp } from '../instance-add.ts';

function networkIn({ networks, project }: Choices, group: string | undefined): string | undefined {
  const names = networks.filter(({ groups }) => !group || groups.includes(group)).map(({ name }) => name);
  return defaultNetwork(names, project !== undefined);
}

export function launchOp(
  name: string,
  options: InstanceAddOptions,
  image: ImageChoice,
  choices: Choices,
): OpInput {
  const network = options.nics && networkIn(choices, options.nodeGroup);
  const disk_mib = Math.max(default_disk_mib, image.stored?.disk_size ?? 0);
  const defaults = {
    ...(options.disk === undefined && { osSize: `${disk_mib}m` }),
    ...(network && { net: [`0:network=${network},ip=pool`] }),
  };
  // A reservation already has its disks, its NICs and its memory.
  const op = instanceCreateOp(name, { ...(!options.commit && defaults), ...options, image: image.name });
  const beparams = (op['beparams'] ?? {}) as Params;
  const needed_mib = image.named?.memory_mib ?? default_memory_mib;
  const has_memory = options.commit || 'memory' in beparams || 'maxmem' in beparams;
  if (has_memory || (choices.memory_mib ?? 0) >= needed_mib) return op;
  return { ...op, beparams: { ['minmem' in beparams ? 'maxmem' : 'memory']: needed_mib, ...beparams } };
}
