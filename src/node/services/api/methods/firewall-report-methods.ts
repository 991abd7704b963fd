/**
 * API methods that ask the hosts of guests which packets the packet filters of the guests' NICs have allowed
 * and dropped.
 */
import * as z from 'zod';
import { right_kinds } from '../../../../config/access/api-token.ts';
import { icmpTypeName } from '../../../../config/firewall/icmp-types.ts';
import { memberInstances } from '../../../../config/firewall/members.ts';
import { needsFilter } from '../../../../config/firewall/nic-filter.ts';
import { networkOfNic } from '../../../../config/firewall/policy.ts';
import { protocolName } from '../../../../config/firewall/rule.ts';
import type { Instance } from '../../../../config/model.ts';
import { heldNics } from '../../../../config/networks/pool.ts';
import { shown } from '../../../../config/store/refused.ts';
import type { CounterReport, DroppedPacket } from '../../../../drivers/network/filter/types.ts';
import { findNamedInstance } from '../../../../ops/engine/full-names.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { type Bearer, mayAll, needs, type Pass, pinned } from '../../../base/api/bearer.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import { asBearer, isMember, reader_schema, readerOf, rolesOnly } from '../../access/members/reader.ts';
import { visibleState } from '../../access/members/visible-state.ts';
import type { FirewallCounters, FirewallLog, FirewallTotals } from '../firewall-types.ts';

const word = z.string().max(512);
const timeout_ms = 10_000;

const readsAll = needs('*', 'read', 'the counters and logs of security groups');
const readsAsMember = (who: Bearer): boolean =>
  isMember(who) && !right_kinds.every((kind) => mayAll(who, kind, 'read'));

/**
 * The answers quote firewall rules, so the right to read the instance is not enough. The caller needs a role
 * in its project, or the right to read everything.
 */
function readsFilter<P extends { readonly instance: string }>(
  who: Bearer,
  params: P,
  pass: Pass<P>,
): Promise<unknown> {
  if (!readsAsMember(who)) return readsAll(who, params, pass);
  return pass({ ...params, instance: pinned(rolesOnly(who), 'instance', 'read', params.instance) });
}

async function namedInstance(member: Member, name: string): Promise<Instance> {
  await readState(member, false);
  const instance = findNamedInstance(member.state, name);
  if (instance) return instance;
  throw new ApiFailure('not-found', `there is no instance ${shown(name)}`, 'skein instance list');
}

const nicsOf = (instance: Instance): string[] => heldNics(instance).map(({ uuid }) => uuid);
const hostOf = ({ state }: Member, { owner }: Instance): number =>
  state.get('nodes', owner.node)?.member ?? 0;

/**
 * Returns the warning for a host that does not answer. It names no node, because the members of projects
 * (tenants) see it too.
 */
const unanswered = ({ name }: Instance): string =>
  `the host of ${name} does not answer, or has a release without counters and logs`;

function whyNoFilter({ state }: Member, instance: Instance): string {
  return heldNics(instance).some((nic) => needsFilter(nic, networkOfNic(state, nic)))
    ? `the host of ${instance.name} reports no filter for it; only a running guest has one`
    : `${instance.name} has no NIC with a security group or source checks, so Skein drops none of its packets`;
}

/**
 * Asks the instances' host for the counters of their packet filters.
 * @param instances They must all be on the same node.
 */
function countersOf(
  member: Member,
  instances: readonly Instance[],
  skip_zeros: boolean,
): Promise<CounterReport> {
  const params = { nics: instances.flatMap(nicsOf), skip_zeros };
  return member.mesh
    .call(hostOf(member, instances[0]!), 'firewall.counters', params, { timeout_ms })
    .catch(() => ({ counters: [], warnings: [unanswered(instances[0]!)] }));
}

function withNames({
  ether_type,
  ip_protocol,
  icmp_type,
  ...packet
}: DroppedPacket): FirewallLog['packets'][number] {
  const other = ether_type === 0x0806 ? 'arp' : `0x${ether_type.toString(16).padStart(4, '0')}`;
  return {
    ...packet,
    protocol: ip_protocol === null ? other : protocolName(ip_protocol),
    icmp_type: icmp_type === null ? null : icmpTypeName(ip_protocol!, icmp_type),
  };
}

export const firewall_report_methods = {
  'firewall.counters': clusterMethod({
    params: z.object({ instance: word }),
    access: readsFilter,
    async run(member, params): Promise<FirewallCounters> {
      const instance = await namedInstance(member, params.instance);
      const report = await countersOf(member, [instance], false);
      if (report.counters.length + report.warnings.length > 0) return report;
      return { counters: [], warnings: [whyNoFilter(member, instance)] };
    },
  }),
  /**
   * Adds up the counters of the guests that the caller may see. An empty `groups` means all security groups.
   */
  'firewall.totals': clusterMethod({
    params: z.object({ groups: z.array(word).max(1_000).default([]), reader: reader_schema.optional() }),
    access: (who, params, pass) =>
      readsAsMember(who)
        ? pass({ ...params, reader: readerOf(rolesOnly(who)) })
        : readsAll(who, params, pass),
    async run(member, { groups, reader }): Promise<FirewallTotals> {
      await readState(member, false);
      const state = reader
        ? visibleState(asBearer(reader, member.state), ['instances', 'security_groups'])
        : member.state;
      const names = state
        .list('security_groups')
        .flatMap(({ name, uuid }) =>
          groups.length === 0 || groups.includes(name) || groups.includes(uuid) ? name : [],
        );
      const hosts = Map.groupBy(
        new Set(names.flatMap((name) => memberInstances(state, name))),
        ({ owner }) => owner.node,
      );
      const reports = await Promise.all(
        [...hosts.values()].map((instances) => countersOf(member, instances, true)),
      );
      const totals = new Map<string, FirewallTotals['counters'][number]>();
      for (const { group, action, rule, count } of reports.flatMap(({ counters }) => counters)) {
        if (group === null || !names.includes(group)) continue;
        const key = `${group} ${action} ${rule}`;
        totals.set(key, { group, action, rule, count: count + (totals.get(key)?.count ?? 0) });
      }
      return {
        counters: [...totals.values()],
        warnings: reports.flatMap(({ warnings }) => warnings.slice(0, 1)),
      };
    },
  }),
  /**
   * Returns dropped packets. The client polls with the returned cursor. Each call looks up the host and
   * checks the rights again, so the log follows a migration.
   */
  'firewall.log': clusterMethod({
    params: z.object({ instance: word, cursor: word.optional() }),
    access: readsFilter,
    async run(member, { instance: name, cursor = '' }): Promise<FirewallLog> {
      const instance = await namedInstance(member, name);
      const report = await member.mesh
        .call(hostOf(member, instance), 'firewall.drops', { nics: nicsOf(instance), cursor }, { timeout_ms })
        .catch(() => ({ packets: [], cursor, watching: false, warnings: [unanswered(instance)] }));
      const is_explained = report.watching || report.warnings.length > 0;
      return {
        ...report,
        packets: report.packets.map(withNames),
        warnings: is_explained ? report.warnings : [whyNoFilter(member, instance)],
      };
    },
  }),
};
