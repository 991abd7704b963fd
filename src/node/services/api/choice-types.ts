/**
 * The answer of `GET /skein/v1/instance-choices`, which lists the images, OS definitions, disk templates and
 * networks that can be chosen for an instance. The web interface uses its type.
 */
import * as z from 'zod';

const name = z.string();
const groups = z.array(name).describe('The node groups in which it can be used');

export const instance_choices = z.object({
  hypervisor: name.describe('The default hypervisor'),
  boot: z
    .object({ uefi: z.boolean(), secure_boot: z.boolean(), tpm: z.boolean(), boot_order: z.string() })
    .describe('The defaults for KVM guests'),
  images: z.array(
    z.object({ name, format: z.string(), disk_size: z.number().nullable().describe('In MiB') }),
  ),
  named_images: z
    .array(z.object({ name, user: name, memory_mib: z.number(), server: z.string() }))
    .optional()
    .describe('The cloud images that are known by name, from feature level 6 on'),
  may_download: z.boolean().optional().describe('Whether the caller may add them to the catalog'),
  memory_mib: z.number().optional().describe('The default memory of an instance'),
  project: name.optional().describe('The project whose choices these are'),
  os: z.array(name).describe('The OS definitions, if the request has os=1'),
  disk_templates: z.array(z.object({ name, groups })),
  pools: z
    .array(z.object({ name, disk_templates: z.array(name) }))
    .optional()
    .describe('The storage pools, if the cluster has named ones'),
  networks: z.array(z.object({ name, subnet: z.string().nullable(), groups })),
  unavailable: z
    .object({ disk_templates: z.array(name), networks: z.array(name) })
    .optional()
    .describe('What exists, but cannot be used in any node group now. A dry run gives the reason'),
  defaults: z
    .object({ vcpus: z.number(), memory_mib: z.number(), disk_mib: z.number(), network: name.nullable() })
    .optional()
    .describe('What a form should propose for a new instance, like `skein launch`'),
});

export type InstanceChoices = z.infer<typeof instance_choices>;
