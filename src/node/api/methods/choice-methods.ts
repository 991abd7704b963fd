/** What an instance can be made of. Whoever may create or modify an instance needs this, even without `cluster:read`. */
import * as z from 'zod';
import { isAmong, namesAllowed } from '../../../config/access/api-token.ts';
import type { StateView } from '../../../config/api.ts';
import { fillIPolicy } from '../../../config/cluster/ipolicy.ts';
import { isReplicated, templateOf, usesProviders } from '../../../config/disk-templates.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import { whyUnusable } from '../../../ops/planning/pick-node.ts';
import { lacks } from '../../access/bearer.ts';
import { query_methods } from '../../query/methods.ts';
import { installableOs } from '../../query/os-survey.ts';
import type { InstanceChoices } from '../choice-types.ts';
import { clusterMethod } from '../method.ts';

/** Those that need nothing but a size, in the groups whose policy allows them and that have enough nodes. */
function templateChoices(state: StateView): InstanceChoices['disk_templates'] {
  const cluster = clusterOf(state);
  const usable = Map.groupBy(
    state.list('nodes').filter((node) => whyUnusable(node).length === 0),
    ({ group }) => group,
  );
  const groupsFor = (template: string): string[] =>
    state
      .list('groups')
      .filter(({ uuid }) => (usable.get(uuid)?.length ?? 0) >= (isReplicated(template) ? 2 : 1))
      .filter(
        (group) =>
          !usesProviders(template) ||
          [cluster, group].some(({ diskparams }) => diskparams?.[template]?.['provider']),
      )
      .filter((group) => fillIPolicy(cluster, group)['disk-templates'].includes(template))
      .map(({ name }) => name);
  return cluster.enabled_disk_templates
    .filter((name) => templateOf(name).adoption !== 'only')
    .map((name) => ({ name, groups: groupsFor(name) }))
    .filter(({ groups }) => groups.length > 0);
}

function networkChoices(state: StateView, allowed: readonly string[]): InstanceChoices['networks'] {
  return state
    .list('networks')
    .map(({ name, uuid, network, network6 }) => ({
      name,
      subnet: network ?? network6,
      groups: state.list('groups').flatMap((group) => (group.networks?.[uuid] ? group.name : [])),
    }))
    .filter(({ name, groups }) => groups.length > 0 && isAmong(name, allowed))
    .sort((a, b) => a.name.localeCompare(b.name));
}

export const choice_methods = {
  /** `os` asks every node for its OS definitions. `networks` has the patterns of the networks that may be used. */
  'instance.choices': clusterMethod({
    params: z.object({ os: z.boolean().optional(), networks: z.array(z.string()).optional() }),
    access(who, params, pass) {
      const { rights } = who.token;
      if (
        (['create', 'modify'] as const).every((verb) => namesAllowed(rights, 'instance', verb).length === 0)
      )
        throw lacks(who, 'instance', 'create', 'any instance');
      return pass({ ...params, networks: namesAllowed(rights, 'network', 'use') });
    },
    async run(member, { os, networks = ['*'] }, ctx): Promise<InstanceChoices> {
      const rows = async (resource: 'image' | 'os', fields: string[]) =>
        (await query_methods.query.run(member, { resource, fields }, ctx)).rows;
      const images = await rows('image', ['name', 'format', 'disk_size']);
      const cluster = clusterOf(member.state);
      const { uefi, secure_boot, tpm, boot_order = 'disk' } = cluster.hvparams['kvm'] ?? {};
      return {
        hypervisor: cluster.enabled_hypervisors[0]!,
        boot: {
          uefi: Boolean(uefi),
          secure_boot: Boolean(secure_boot),
          tpm: Boolean(tpm),
          boot_order: String(boot_order),
        },
        images: images as InstanceChoices['images'],
        os: os ? installableOs(cluster, await rows('os', ['name', 'valid', 'variants'])) : [],
        disk_templates: templateChoices(member.state),
        networks: networkChoices(member.state, networks),
      };
    },
  }),
};
