/**
 * The API method that lists the images, OS definitions, disk templates and networks that an instance can use.
 * Everyone who may create or modify an instance needs it, even without `cluster:read`.
 */

import * as z from 'zod';
import { isAmong, namesAllowed } from '../../../../config/access/api-token.ts';
import type { StateView } from '../../../../config/api.ts';
import { fillIPolicy } from '../../../../config/cluster/ipolicy.ts';
import { isReplicated, templateOf, usesProviders } from '../../../../config/disk-templates.ts';
import { default_disk_mib, defaultNetwork } from '../../../../config/images/launch-defaults.ts';
import { default_memory_mib, namedImages } from '../../../../config/images/named-images.ts';
import { levelHas } from '../../../../config/levels.ts';
import type { Cluster, Project } from '../../../../config/model.ts';
import { fillBeParams } from '../../../../config/params.ts';
import { usablePools } from '../../../../config/projects/pool-usage.ts';
import { kindServes } from '../../../../config/storage/pool-kinds.ts';
import { configuredPools, type Pool } from '../../../../config/storage/pools.ts';
import { clusterOf } from '../../../../ops/opcodes/common/lookup.ts';
import { whyUnusable } from '../../../../ops/planning/pick-node.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { hasRole, lacks, mayAll, needAll } from '../../../base/api/bearer.ts';
import { HttpError } from '../../../base/api/http-error.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { query_methods } from '../../query/methods.ts';
import { installableOs } from '../../query/os-survey.ts';
import type { InstanceChoices } from '../choice-types.ts';

/**
 * Returns the disk templates that need no parameter but a size. Each comes with the groups whose policy
 * allows it and that have enough usable nodes.
 */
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
    .map((name) => ({ name, groups: groupsFor(name) }));
}

function networkChoices(state: StateView, allowed: readonly string[]): InstanceChoices['networks'] {
  return state
    .list('networks')
    .map(({ name, uuid, network, network6 }) => ({
      name,
      subnet: network ?? network6,
      groups: state.list('groups').flatMap((group) => (group.networks?.[uuid] ? group.name : [])),
    }))
    .filter(({ name }) => isAmong(name, allowed))
    .sort((a, b) => a.name.localeCompare(b.name));
}

function namedChoices({ feature_level, image_sources }: Cluster): Pick<InstanceChoices, 'named_images'> {
  if (!levelHas(feature_level, 'downloading an image by name')) return {};
  const named_images = namedImages(image_sources).map(({ name, user, memory_mib, url }) => ({
    name,
    user,
    memory_mib,
    server: new URL(url).origin,
  }));
  return { named_images };
}

function poolChoices(cluster: Cluster, pools: readonly Pool[]): Pick<InstanceChoices, 'pools'> {
  if (!cluster.storage_pools?.length) return {};
  return {
    pools: pools.map(({ name, kind }) => ({
      name,
      disk_templates: cluster.enabled_disk_templates.filter((template) => kindServes(kind, template)),
    })),
  };
}

function withinProject(state: StateView, project: Project, choices: InstanceChoices): InstanceChoices {
  const groups = project.groups?.map((uuid) => state.get('groups', uuid)?.name);
  const networks = project.networks.map((uuid) => state.get('networks', uuid)?.name);
  const inGroups = <T extends { groups: string[] }>(all: readonly T[]): T[] =>
    all.map((each) => ({ ...each, groups: each.groups.filter((name) => groups?.includes(name) ?? true) }));
  return {
    ...choices,
    project: project.name,
    ...poolChoices(clusterOf(state), usablePools(clusterOf(state), project)),
    disk_templates: inGroups(choices.disk_templates),
    networks: inGroups(choices.networks.filter(({ name }) => networks.includes(name))),
  };
}

/** Sets aside the choices that no node group has, and adds the defaults. */
function completed(cluster: Cluster, choices: InstanceChoices): InstanceChoices {
  type Grouped = { readonly name: string; readonly groups: readonly string[] };
  const isUsable = ({ groups }: Grouped): boolean => groups.length > 0;
  const othersOf = (all: readonly Grouped[]) => all.flatMap((each) => (isUsable(each) ? [] : each.name));
  const networks = choices.networks.filter(isUsable);
  const { vcpus, maxmem } = fillBeParams(cluster, { beparams: {} });
  const network =
    defaultNetwork(
      networks.map(({ name }) => name),
      choices.project !== undefined,
    ) ?? null;
  return {
    ...choices,
    disk_templates: choices.disk_templates.filter(isUsable),
    networks,
    unavailable: { disk_templates: othersOf(choices.disk_templates), networks: othersOf(choices.networks) },
    defaults: {
      vcpus,
      memory_mib: Math.max(maxmem, default_memory_mib),
      disk_mib: default_disk_mib,
      network,
    },
  };
}

export const choice_methods = {
  /**
   * Lists the choices. With `os`, every node is asked for its OS definitions. `networks` has the name
   * patterns of the networks that the caller may use.
   */
  'instance.choices': clusterMethod({
    params: z.object({
      os: z.boolean().optional(),
      project: z.string().optional(),
      /**
       * True if the caller has only a role in the project, and no rights of their own. Such a caller cannot
       * use OS definitions or external storage providers.
       */
      as_member: z.boolean().optional(),
      networks: z.array(z.string()).optional(),
      may_download: z.boolean().optional(),
    }),
    access(who, params, pass) {
      const { rights } = who.token;
      const by_right = (['create', 'modify'] as const).some(
        (verb) => namesAllowed(rights, 'instance', verb).length > 0,
      );
      const [first, ...others] = by_right ? [] : (who.roles?.keys() ?? []);
      if (params.project === undefined && others.length > 0)
        throw new HttpError(400, 'You have several projects: choose one with project=NAME');
      const { project = first } = params;
      if (hasRole(who, project, 'viewer') && !mayAll(who, 'cluster', 'modify'))
        return pass({ project, as_member: true, may_download: false });
      if (!by_right) throw lacks(who, 'instance', 'create', 'any instance');
      if (project !== undefined) needAll(who, 'instance', 'read', 'the choices of that project');
      return pass({
        ...params,
        networks: namesAllowed(rights, 'network', 'use'),
        may_download: mayAll(who, 'cluster', 'modify'),
      });
    },
    async run(
      member,
      { os, project, as_member, networks = ['*'], may_download = true },
      ctx,
    ): Promise<InstanceChoices> {
      const rows = async (resource: 'image' | 'os', fields: string[]) =>
        (await query_methods.query.run(member, { resource, fields }, ctx)).rows;
      const images = (await rows('image', ['name', 'format', 'disk_size', 'project'])).flatMap(
        ({ project: owner, ...image }) => (!owner || owner === project ? image : []),
      );
      const cluster = clusterOf(member.state);
      const { uefi, secure_boot, tpm, boot_order = 'disk' } = cluster.hvparams['kvm'] ?? {};
      const choices: InstanceChoices = {
        hypervisor: cluster.enabled_hypervisors[0]!,
        boot: {
          uefi: Boolean(uefi),
          secure_boot: Boolean(secure_boot),
          tpm: Boolean(tpm),
          boot_order: String(boot_order),
        },
        images: images as InstanceChoices['images'],
        ...namedChoices(cluster),
        ...poolChoices(cluster, configuredPools(cluster)),
        may_download,
        memory_mib: fillBeParams(cluster, { beparams: {} }).maxmem,
        os: os ? installableOs(cluster, await rows('os', ['name', 'valid', 'variants'])) : [],
        disk_templates: templateChoices(member.state).filter(
          ({ name }) => !as_member || !usesProviders(name),
        ),
        networks: networkChoices(member.state, networks),
      };
      if (project === undefined) return completed(cluster, choices);
      const found = member.state.get('projects', project);
      if (found) return completed(cluster, withinProject(member.state, found, choices));
      throw new ApiFailure(
        'not-found',
        `there is no project ${JSON.stringify(project)}`,
        'skein project list',
      );
    },
  }),
};
