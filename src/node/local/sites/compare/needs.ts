/**
 * Describes the networks, security groups, projects and backup schedules that are used by the instances that
 * are replicated to a paired cluster (site). Other objects are left out. This file does no I/O.
 */

import type { StateView } from '../../../../config/api.ts';
import { covers } from '../../../../config/backups/backup-coverage.ts';
import type { BackupSchedule } from '../../../../config/backups/backup-schedule.ts';
import { nicFilter } from '../../../../config/firewall/nic-filter.ts';
import { networkOfNic } from '../../../../config/firewall/policy.ts';
import { parseRule } from '../../../../config/firewall/rule.ts';
import type { Instance, Network, SecurityGroup } from '../../../../config/model.ts';
import type { Needs } from './compare-types.ts';

export function describeNetwork(stored: Network): Needs['networks'][number] {
  const {
    name,
    network,
    gateway,
    network6,
    gateway6,
    vni,
    reserved,
    firewall = [],
    dns_servers = [],
  } = stored;
  const { source_check = false, dhcp = false, dns_domain = '', mtu = 0, nat = false } = stored;
  const services = {
    firewall: [...firewall],
    source_check,
    dhcp,
    dns_servers: [...dns_servers],
    dns_domain,
    mtu,
    nat,
  };
  return {
    name,
    network,
    gateway,
    network6,
    gateway6,
    no_route: [...(stored.no_route ?? [])],
    overlay: vni !== undefined,
    reserved: [...reserved],
    services,
  };
}

export function describeGroup({ name, project, allow, drop }: SecurityGroup): Needs['groups'][number] {
  return { name, project: project ?? null, allow: allow.toSorted(), drop: drop.toSorted() };
}

export function describeSchedule(state: StateView, stored: BackupSchedule): Needs['schedules'][number] {
  const { name, target, cron, timezone, tags, keep, parallel, paused } = stored;
  const groups = stored.groups.map((uuid) => state.get('groups', uuid)?.name ?? uuid).sort();
  return { name, target, cron, timezone, tags: tags.toSorted(), groups, keep, parallel, paused };
}

function networksOf(state: StateView, instances: readonly Instance[]): readonly Network[] {
  return [...new Set(instances.flatMap(({ nics }) => nics).flatMap((nic) => networkOfNic(state, nic) ?? []))];
}

/** Returns the security groups that the instances use, including the groups that their rules refer to. */
function groupsOf(state: StateView, instances: readonly Instance[]): readonly SecurityGroup[] {
  const names = new Set(
    instances.flatMap(({ nics }) => nics).flatMap((nic) => nicFilter(nic, networkOfNic(state, nic)).groups),
  );
  for (const name of names) {
    const { allow = [], drop = [] } = state.get('security_groups', name) ?? {};
    for (const peer of [...allow, ...drop].flatMap((rule) => parseRule(rule).groups)) names.add(peer);
  }
  return state.list('security_groups').filter(({ name }) => names.has(name));
}

export function needsOf(state: StateView, site: string): Needs {
  const instances = state
    .list('site_replicas')
    .filter((replica) => replica.site === site && replica.role === 'primary' && replica.schedule !== null)
    .flatMap(({ instance }) => state.get('instances', instance) ?? []);
  const by_project = Map.groupBy(instances, ({ project }) => project);
  return {
    networks: networksOf(state, instances).map(describeNetwork),
    groups: groupsOf(state, instances).map(describeGroup),
    projects: state.list('projects').flatMap(({ name, quota }) => {
      const own = by_project.get(name);
      return own ? { name, quota, networks: networksOf(state, own).map((network) => network.name) } : [];
    }),
    schedules: state
      .list('backup_schedules')
      // Leave out the schedules of projects. The other site would mistake such a schedule for one that covers
      // all of its instances.
      .filter(({ project }) => project === undefined)
      .filter((schedule) => instances.some((instance) => covers(state, schedule, instance)))
      .map((schedule) => describeSchedule(state, schedule)),
  };
}
