/**
 * Two simulated clusters (sites) in one virtual time. They are paired for replication and given instances
 * through their own API.
 */

import type { SiteReplica } from '../../../src/config/sites/replica.ts';
import { Knobs } from '../../kit/knobs.ts';
import type { Trace } from '../../kit/trace.ts';
import { smallInstance } from '../recipes/instances.ts';
import { op } from '../recipes/recipe.ts';
import { type Turn, VirtualTime } from '../virtual-time.ts';
import { addressOf, SiteLink } from './link.ts';
import { least_schedule, SiteOracle } from './oracle.ts';
import { type SharedParts, SimSite } from './site.ts';

export interface Pair extends SharedParts {
  readonly knobs: Knobs;
  readonly sites: readonly [SimSite, SimSite];
  /**
   * Advances virtual time at both sites.
   * @throws Breach if an oracle is violated.
   */
  run(limit_ms: number, reached?: () => boolean): Promise<boolean>;
}

const guests = [
  { name: 'db', template: 'mirror', tags: ['skein:priority:1'] },
  { name: 'web', template: 'sharedfile', tags: [] },
  { name: 'mail', template: 'file', tags: [] },
];

export const rule = { rule_name: 'all', all: true, ...least_schedule };

export const withRole = ({ state }: SimSite, ...roles: SiteReplica['role'][]): readonly SiteReplica[] =>
  state.list('site_replicas').filter(({ role }) => roles.includes(role));

/**
 * Pairs the site with its peer. The backups that it receives (recovery points) go either to shared storage or
 * to the default backup target on the first node.
 */
async function addPeer(site: SimSite, knobs: Knobs, method: string, more: object): Promise<unknown> {
  const { cluster, name, peer } = site;
  const settings = knobs.chance(0.5) ? { target: 'points' } : {};
  if (settings.target)
    await site.finish(op('BACKUP_TARGET_ADD', { ...settings, kind: 'shared', location: '/points' }));
  const advertise = cluster.hosts.map((host) => addressOf(name, host.name));
  return cluster.done(
    method,
    60_000,
    cluster.hosts[0]!.agent!.call(method, { name: peer.name, settings, advertise, ...more }),
  );
}

async function addGuests(site: SimSite, oracle: SiteOracle): Promise<void> {
  for (const { name, template, tags } of guests) {
    const disks = [{ size: 2 }, { size: 2 }];
    await site.finish(op('INSTANCE_CREATE', { ...smallInstance(name, template), disks, tags, start: false }));
    oracle.watch(site.state.find('instances', `name ${name}`)[0]!.uuid);
    await site.finish(op('INSTANCE_STARTUP', { instance_name: name }));
  }
}

export async function startPair(seed: number, turn: Turn, trace: Trace): Promise<Pair> {
  const [time, knobs] = [new VirtualTime(turn), new Knobs(seed ^ 0x517e)];
  const oracle: SiteOracle = new SiteOracle((what) => prod.cluster.fail(what));
  const shared = { turn, time, trace, oracle, link: new SiteLink(time, knobs.fork()) };
  const [prod, dr] = [new SimSite('prod', seed, shared), new SimSite('dr', seed ^ 0x40000000, shared)];
  [prod.peer, dr.peer] = [dr, prod];
  for (const { cluster } of [prod, dr]) {
    await cluster.found();
    await cluster.joinAll();
    await cluster.run(5_000);
  }
  const { token } = (await addPeer(prod, knobs, 'site.add', {})) as { token: string };
  await addPeer(dr, knobs, 'site.join', { token });
  await addGuests(prod, oracle);
  await prod.finish(op('REPLICATION_ADD', { ...rule, site_name: dr.name }));
  return {
    ...shared,
    knobs,
    sites: [prod, dr],
    run: (limit_ms, reached) => prod.cluster.run(limit_ms, reached),
  };
}
