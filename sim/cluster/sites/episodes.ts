/**
 * The episodes of the simulation of two clusters (sites) that replicate instances to each other. Each episode
 * is a sequence of jobs and faults, after which the sites are repaired. It is given a site that is the
 * primary of some instances.
 *
 * The other site keeps a stopped copy of each (a standby), which it updates from received backups (recovery
 * points). A switch swaps the roles in an orderly way. A promotion makes a standby the primary by force.
 */

import type { OpInput } from '../../../src/config/model.ts';
import { op } from '../recipes/recipe.ts';
import { begin_wall_s } from '../world.ts';
import { type Pair, rule, withRole } from './pair.ts';
import { awaitCalm, awaitSingleGuests } from './recover.ts';
import type { SimSite } from './site.ts';

type Episode = (pair: Pair, site: SimSite) => Promise<void>;

export const toPeer = ({ peer }: SimSite, name: string, more: object = {}): OpInput =>
  op(name, { site_name: peer.name, ...more });

function powerOffSite({ cluster, acts }: SimSite): void {
  for (const { name } of cluster.hosts) acts.perform({ do: 'power-off', host: name });
}

export function cutLink({ link, sites }: Pair): void {
  for (const { name } of sites) link.muted.add(name);
}

export function injectFault(pair: Pair): void {
  const { knobs, link } = pair;
  const site = knobs.pick(pair.sites);
  const { cluster, acts, store } = site;
  const host = ((knobs.chance(0.5) && cluster.leader()?.host) || knobs.pick(cluster.hosts)).name;
  const ways = cluster.hosts.flatMap(({ name }) => (name === host ? [] : `${name}>${host} ${host}>${name}`));
  const faults: Readonly<Record<string, () => unknown>> = {
    'the link is cut': () => cutLink(pair),
    'its messages are lost': () => link.muted.add(site.name),
    'messages are late': () => Object.assign(link, { late_share: 0.3 }),
    'the link is repaired': () => link.heal(),
    'its storage is slow': () => Object.assign(store, { work_ms: 6_000 }),
    'it loses power': () => powerOffSite(site),
    'it is repaired': () => acts.healAll(),
    'a host loses power': () => acts.perform({ do: 'power-off', host }),
    'a host restarts': () => [
      acts.perform({ do: 'power-off', host }),
      acts.perform({ do: 'power-on', host }),
    ],
    'a host is cut off': () => acts.perform({ do: 'cut', ways: ways.join(' ') }),
    'an agent dies': () => acts.perform({ do: 'kill-agent', host }),
    'an agent freezes': () => acts.perform({ do: 'freeze-agent', host, ms: knobs.integer(1_000, 40_000) }),
    'a guest crashes': () => acts.perform({ do: 'end-guest', host }),
  };
  const [what, inject] = knobs.pick(Object.entries(faults));
  cluster.note('fault', what);
  inject();
}

function promotion({ oracle, knobs, time }: Pair, site: SimSite, more: object = {}): OpInput {
  const instances = withRole(site, 'standby', 'diverged').map(({ instance }) => instance);
  for (const { instance } of site.state.list('site_replicas'))
    if (instances.length === 0 || instances.includes(instance)) oracle.forced.add(instance);
  const before = knobs.chance(0.3) ? begin_wall_s + time.now_ms / 1000 - 30 : null;
  return toPeer(site, 'SITE_PROMOTE', { instances, before, ...more });
}

function submitAny({ knobs, sites }: Pair): void {
  const site = knobs.pick(sites);
  const instance_name = knobs.pick(site.state.list('site_replicas')).folder;
  const request = site.submit(
    knobs.pick([
      toPeer(site, 'SITE_SWITCH'),
      toPeer(site, 'SITE_SWITCH', { instances: [instance_name] }),
      toPeer(site, 'SITE_REHEARSE', { boot_timeout: 5 }),
      op('REPLICATION_RUN'),
      op('REPLICATION_SET_PARAMS', { ...rule, every_s: knobs.pick([20, 30]), keep: knobs.pick([3, 5]) }),
      op('INSTANCE_STARTUP', { instance_name, no_remember: knobs.chance(0.5) }),
      op('INSTANCE_MIGRATE', { instance_name }),
      op('INSTANCE_FAILOVER', { instance_name, shutdown_timeout: 10 }),
    ]),
  );
  if (knobs.chance(0.15))
    site.acts.after(knobs.range(0, 15_000), () => site.acts.perform({ do: 'cancel', request, host: 'n1' }));
}

async function storm(pair: Pair, promotion_share: number): Promise<void> {
  const { knobs, run } = pair;
  for (let left = knobs.integer(4, 14); left > 0; left -= 1) {
    const site = knobs.pick(pair.sites);
    if (knobs.chance(promotion_share)) site.submit(promotion(pair, site, { ignore_peer: knobs.chance(0.5) }));
    else (knobs.chance(0.5) ? injectFault : submitAny)(pair);
    await run(knobs.exponential(7_000));
  }
}

const hasOpenStep = ({ state }: SimSite, name: string): boolean =>
  state.list('steps').some((step) => step.name === name && step.status === 'open');

/**
 * Begins a switch of the site's instances to the other site, and lets time pass until one of its critical
 * moments.
 */
async function switchUntilMidway({ knobs, run }: Pair, site: SimSite): Promise<void> {
  site.submit(toPeer(site, 'SITE_SWITCH'));
  const moments = [
    ...['stop', 'last-send', 'last-confirm'].map((step) => () => hasOpenStep(site, step)),
    () => withRole(site, 'standby').some(({ handover }) => handover !== null),
    () =>
      withRole(site, 'standby').some(({ handover, switch_job }) => handover !== null && switch_job === null),
    () => withRole(site.peer, 'primary').some(({ starting }) => starting),
  ];
  await run(60_000, knobs.pick(moments));
}

export const episodes: Readonly<Record<string, Episode>> = {
  async switch(pair, site) {
    await awaitCalm(pair);
    await site.finish(toPeer(site, 'SITE_SWITCH'));
  },
  async rehearsal(pair, { peer }) {
    await awaitCalm(pair);
    await peer.finish(toPeer(peer, 'SITE_REHEARSE', { boot_timeout: 5 }));
  },
  async 'disturbed switch'(pair, site) {
    await switchUntilMidway(pair, site);
    for (let left = pair.knobs.integer(1, 3); left > 0; left -= 1) {
      injectFault(pair);
      await pair.run(pair.knobs.pick([300, 5_000, 60_000]));
    }
  },
  async 'promotion during a switch'(pair, site) {
    await switchUntilMidway(pair, site);
    cutLink(pair);
    for (const each of pair.sites) if (pair.knobs.chance(0.7)) each.submit(promotion(pair, each));
    await pair.run(60_000);
  },
  async 'disturbed promotion'(pair, site) {
    const { knobs, run } = pair;
    const { peer } = site;
    await run(60_000, () => hasOpenStep(peer, 'load'));
    powerOffSite(site);
    peer.submit(promotion(pair, peer, { ignore_peer: true }));
    await run(knobs.range(0, 2_000));
    peer.acts.perform({ do: 'power-off', host: knobs.pick(peer.cluster.hosts).name });
    await run(knobs.pick([5_000, 90_000]));
  },
  /**
   * The primary site loses power while the other one writes a recovery point to a standby. It returns after
   * the promotion, over a slow link.
   */
  async disaster(pair, site) {
    const { peer } = site;
    await awaitCalm(pair);
    await pair.run(60_000, () => hasOpenStep(peer, 'load'));
    powerOffSite(site);
    await peer.finish(promotion(pair, peer, { before: null }));
    pair.oracle.cold_site = site.name;
    pair.link.least_delay_ms = 4_000;
    site.acts.healAll();
    await pair.run(45_000);
  },
  /**
   * The other site is promoted while the link is cut. The old guests keep running, and hung transfers still
   * hold their locks when the link returns.
   */
  async split(pair, site) {
    await awaitCalm(pair);
    site.store.work_ms = Number.POSITIVE_INFINITY;
    await pair.run(30_000);
    cutLink(pair);
    // A cut link alone must change no role.
    await pair.run(30_000);
    await site.peer.finish(promotion(pair, site.peer, { before: null }));
    pair.link.heal();
    await awaitSingleGuests(pair);
  },
  /**
   * Crashes a guest or its host while its transfer hangs. Oracle O16 checks that the repair is not delayed.
   */
  async drill(pair, site) {
    const { knobs, run } = pair;
    const { cluster, acts, store } = site;
    await awaitCalm(pair);
    store.work_ms = Number.POSITIVE_INFINITY;
    await run(35_000);
    const { instance, folder } = knobs.pick(withRole(site, 'primary'));
    const [host] = cluster.oracles.hostsRunning(instance);
    acts.perform(
      host && knobs.chance(0.5) ? { do: 'drill-host', host } : { do: 'drill-guest', instance: folder },
    );
    await cluster.until('the end of the drill', 300_000, () => cluster.repairs.idle);
  },
  storm: (pair) => storm(pair, 0),
  'storm with promotions': (pair) => storm(pair, 0.2),
};
