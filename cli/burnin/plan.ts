/**
 * Plans the guests of a burn-in (a test of the cluster with small temporary guests), without any I/O. The
 * nodes of each group form a ring. Each node gets one guest of each disk template, and that guest moves to
 * the next node. So every node is once the source and once the target of each kind of move.
 */
import {
  fromGanetiTemplate,
  isReplicated,
  templateOf,
  usesProviders,
} from '../../src/config/disk-templates.ts';
import type { Cluster, Params } from '../../src/config/model.ts';
import { CliError, usageError } from '../runtime/exit-status.ts';
import { guest_hypervisor, type Settings } from './settings.ts';

export interface Host {
  readonly name: string;
  readonly group: string;
  readonly offline: boolean;
  readonly drained: boolean;
  readonly vm_capable: boolean;
  readonly version: string | null;
  readonly accelerator: string | null;
}

export const host_fields = ['name', 'group', 'offline', 'drained', 'vm_capable', 'version', 'accelerator'];

export interface Group {
  readonly name: string;
  readonly ipolicy: { readonly 'disk-templates': readonly string[] };
  readonly diskparams: Readonly<Record<string, Params>>;
}

export interface Site {
  readonly cluster: Pick<
    Cluster,
    | 'cluster_name'
    | 'enabled_disk_templates'
    | 'enabled_hypervisors'
    | 'drbd_enabled'
    | 'nicparams'
    | 'hvparams'
  >;
  readonly groups: readonly Group[];
  readonly hosts: readonly Host[];
}

export interface Route {
  readonly template: string;
  readonly group: string;
  readonly home: string;
  /** The node to which the guest moves, or null if the group has no other node. */
  readonly next: string | null;
}

export interface Plan {
  readonly hosts: readonly Host[];
  readonly routes: readonly Route[];
  /** Phrases for the report that say what is not tested, and why. */
  readonly skipped: readonly string[];
}

type Choices = Pick<Settings, 'nodes' | 'diskTemplate' | 'disk_params'>;

function whyUnusable({ offline, drained, vm_capable }: Host): string | null {
  if (offline) return 'is marked offline';
  if (drained) return 'is drained';
  return vm_capable ? null : 'is not vm_capable';
}

/**
 * Finds a node by name, and throws unless it can run test guests. The name may lack its domain, as in other
 * commands.
 */
export function needHost(hosts: readonly Host[], name: string): Host {
  const longer = hosts.filter((host) => host.name.startsWith(`${name}.`));
  const host = hosts.find((each) => each.name === name) ?? (longer.length === 1 ? longer[0] : undefined);
  if (host === undefined) throw usageError(`there is no node ${JSON.stringify(name)}`, 'skein node list');
  const why = whyUnusable(host);
  if (why !== null)
    throw new CliError(`node ${host.name} ${why}, so it cannot run test guests`, 'skein node list');
  return host;
}

function chosenTemplates({ cluster }: Site, { diskTemplate }: Choices): readonly string[] {
  const enabled = cluster.enabled_disk_templates;
  const chosen = diskTemplate?.split(',').map((name) => fromGanetiTemplate(name, cluster)) ?? enabled;
  const wrong = chosen.find((name) => !enabled.includes(name));
  if (wrong === undefined) return [...new Set(chosen)];
  throw usageError(`disk template ${JSON.stringify(wrong)} is not enabled`, `-t ${enabled.join(',')}`);
}

function whyUntestable(template: string, group: Group, node_count: number, choices: Choices): string | null {
  if (templateOf(template).adoption === 'only') return 'it cannot create disks';
  if (
    usesProviders(template) &&
    !(choices.disk_params['provider'] || group.diskparams[template]?.['provider'])
  )
    return `it has no default provider; use -t ${template} --disk-parameters provider=NAME`;
  if (isReplicated(template) && node_count < 2) return 'it needs two nodes';
  if (choices.diskTemplate === undefined && !group.ipolicy['disk-templates'].includes(template))
    return `the instance policy does not allow it; -t ${template} tests it anyway`;
  return null;
}

export function makePlan(site: Site, choices: Choices): Plan {
  if (!site.cluster.enabled_hypervisors.includes(guest_hypervisor))
    throw new CliError(
      `a burn-in needs the hypervisor ${guest_hypervisor}, which is not enabled`,
      'skein cluster info',
    );
  const templates = chosenTemplates(site, choices);
  const named = [
    ...new Set(choices.nodes?.split(',').map((name) => needHost(site.hosts, name)) ?? site.hosts),
  ];
  const hosts = named.filter((host) => whyUnusable(host) === null);
  const skipped = named
    .filter((host) => !hosts.includes(host))
    .map((host) => `node ${host.name}, because it ${whyUnusable(host)}`);
  const routes: Route[] = [];
  for (const group of site.groups) {
    const ring = hosts.filter((host) => host.group === group.name).map(({ name }) => name);
    if (ring.length === 0) continue;
    if (ring.length === 1)
      skipped.push(`moves and networks in group ${group.name}, because they need two nodes`);
    const nextOf = (at: number): string | null => (ring.length > 1 ? ring[(at + 1) % ring.length]! : null);
    for (const template of templates) {
      const why = whyUntestable(template, group, ring.length, choices);
      if (why !== null) skipped.push(`disk template ${template} in group ${group.name}, because ${why}`);
      else routes.push(...ring.map((home, at) => ({ template, group: group.name, home, next: nextOf(at) })));
    }
  }
  if (routes.length === 0) throw new CliError(`there is nothing to test; skipped: ${skipped.join('; ')}`, '');
  return { hosts, routes, skipped };
}
