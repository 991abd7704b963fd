/**
 * The last part of a run with two clusters (sites) that replicate instances to each other. Both sites remove,
 * restore, replace, rename and promote instances, with the link up and down. It checks that no guest runs at
 * both sites after the faults end (oracle O29), and that every primary gets a standby, which is a stopped
 * copy at the other site (O30). Each guest is identified by a tag, so that the oracles do not depend on the
 * identity that Skein tracks.
 */

import type { Instance, OpInput } from '../../../src/config/model.ts';
import { isRemoved } from '../../../src/config/sites/life.ts';
import { smallInstance } from '../recipes/instances.ts';
import { op } from '../recipes/recipe.ts';
import { cutLink, injectFault, toPeer } from './episodes.ts';
import { type Pair, rule, withRole } from './pair.ts';
import { awaitCalm, awaitNone, heal } from './recover.ts';
import { backup_target, type SimSite } from './site.ts';

const names = ['ant', 'bee', 'cat'];
const guestOf = ({ tags }: Pick<Instance, 'tags'>): string | undefined =>
  tags.find((tag) => tag.startsWith('guest:'));
const guestsAt = ({ state }: SimSite): readonly Instance[] => state.list('instances').filter(guestOf);
const isPrimary = ({ state }: SimSite, { uuid }: Instance): boolean =>
  (state.get('site_replicas', uuid)?.role ?? 'primary') === 'primary';

/** Submits each op as a job and waits for it. Any of them may be refused. */
async function attempt({ run }: Pair, site: SimSite, ...ops: readonly OpInput[]): Promise<void> {
  for (const each of ops) {
    const request = site.submit(each);
    await run(20_000, () => Boolean(site.jobOf(request)?.end_timestamp));
  }
}

function create(pair: Pair, site: SimSite, name: string): Promise<void> {
  const { knobs, time } = pair;
  const settings = {
    ...smallInstance(name, knobs.pick(['file', 'sharedfile', 'mirror'])),
    beparams: { maxmem: 64, minmem: 64 },
    tags: [`guest:${Math.round(time.now_ms)}`],
    // A replacement has the MAC address of its predecessor.
    nics: [{ mac: `aa:00:00:00:0${pair.sites.indexOf(site)}:0${names.indexOf(name) + 1}` }],
    ...(knobs.chance(0.4) && { project: 'shop', nics: [] }),
  };
  return attempt(pair, site, op('INSTANCE_CREATE', settings));
}

function remove(pair: Pair, site: SimSite, { name: instance_name }: Instance): Promise<void> {
  const backup = op('BACKUP_CREATE', { instance_name, target: backup_target });
  return attempt(pair, site, backup, op('INSTANCE_REMOVE', { instance_name, shutdown_timeout: 0 }));
}

async function restore(pair: Pair, site: SimSite): Promise<void> {
  const present = guestsAt(site).map(guestOf);
  const saved = [...site.cluster.backups].filter(({ settings }) => !present.includes(guestOf(settings)));
  if (saved.length === 0) return;
  const { id, instance: instance_name } = pair.knobs.pick(saved.slice(-2)).entry;
  const request = { instance_name, id, target: backup_target, new_name: instance_name };
  await attempt(pair, site, op('BACKUP_RESTORE', request), op('INSTANCE_STARTUP', { instance_name }));
}

const promote = (pair: Pair, site: SimSite, { name }: Instance): Promise<void> =>
  attempt(pair, site, toPeer(site, 'SITE_PROMOTE', { instances: [name], ignore_peer: true }));

type Act = (pair: Pair, site: SimSite, instance: Instance) => unknown;

const acts: Readonly<Record<string, Act>> = {
  remove,
  restore,
  promote,
  async 'remove and restore'(pair, site, instance) {
    if (pair.knobs.chance(0.5)) await promote(pair, site, instance);
    await remove(pair, site, instance);
    await pair.run(pair.knobs.pick([0, 5_000]));
    await restore(pair, site);
  },
  async replace(pair, site, instance) {
    await remove(pair, site, instance);
    await create(pair, site, instance.name);
  },
  rename(pair, site, { name: instance_name }) {
    const new_name = pair.knobs.pick(names);
    return attempt(
      pair,
      site,
      op('INSTANCE_SHUTDOWN', { instance_name, timeout: 0 }),
      op('INSTANCE_RENAME', { instance_name, new_name, name_check: false, ip_check: false }),
      ...[instance_name, new_name].map((name) => op('INSTANCE_STARTUP', { instance_name: name })),
    );
  },
  switch: (pair, site, { name }) =>
    attempt(pair, site, toPeer(site, 'SITE_SWITCH', { instances: [name], accept_differences: true })),
  fault: injectFault,
};

function runningTwice({ sites, oracle }: Pair): string | null {
  const [first, second] = sites.map((site) =>
    guestsAt(site).filter(({ uuid }) => oracle.sitesRunning(uuid).includes(site.name)),
  );
  const twice = first!.find((one) => second!.some((other) => guestOf(other) === guestOf(one)));
  return twice ? `${twice.name} runs at both sites` : null;
}

/**
 * Checks O30: every primary has a standby with a new recovery point (a backup received from the primary), and
 * a standby is marked as removed exactly if its original is gone.
 */
function misjudged(site: SimSite, earlier: ReadonlySet<string>): string | null {
  const { state, peer } = site;
  for (const one of guestsAt(site)) {
    const other = guestsAt(peer).find((each) => guestOf(each) === guestOf(one));
    const [own, theirs] = [
      state.get('site_replicas', one.uuid),
      peer.state.get('site_replicas', other?.uuid ?? ''),
    ];
    if (!isPrimary(site, one)) {
      if (isRemoved(own!) === (other !== undefined))
        return `the standby ${one.name} is wrong about its removal`;
    } else if (!theirs?.applied || earlier.has(theirs.applied))
      return `${one.name} has no standby with a new point (${own?.error ?? own?.peer?.error})`;
  }
  return null;
}

async function converge(pair: Pair): Promise<void> {
  const { sites, oracle } = pair;
  await heal(pair);
  await awaitNone(pair, 'O29', 60_000, () => runningTwice(pair));
  await awaitCalm(pair);
  await pair.run(10_000);
  await awaitNone(pair, 'O29', 0, () => runningTwice(pair));
  for (const site of sites)
    for (const { instance } of withRole(site, 'diverged')) {
      oracle.released(site.name, instance);
      await site.finish(toPeer(site, 'SITE_RELEASE', { instances: [instance] }));
    }
  const earlier = new Set(sites.flatMap(({ store }) => [...store.points.keys()]));
  await awaitNone(pair, 'O30', 420_000, (site) => misjudged(site, earlier));
}

async function prepare({ sites, oracle }: Pair): Promise<void> {
  oracle.watches_all = true;
  for (const site of sites)
    for (const each of [
      ...site.state
        .list('instances')
        .map(({ name }) => op('INSTANCE_REMOVE', { instance_name: name, shutdown_timeout: 0 })),
      op('CLUSTER_SET_PARAMS', { require_authentication: true }),
      // The standbys and the promoted instances of the second site exceed its quota.
      op('PROJECT_ADD', { project_name: 'shop', ...(site === sites[1] && { quota: { memory: 32 } }) }),
      op('BACKUP_TARGET_ADD', { target: backup_target, kind: 'shared', location: '/backups' }),
      toPeer(site, 'REPLICATION_ADD', rule),
    ])
      await site.finish(each);
}

/**
 * Plays the given number of rounds, each of several random operations followed by a check of convergence.
 * Call this when the sites are idle and have no replication rule.
 * @throws Breach if an oracle is violated.
 */
export async function runLives(pair: Pair, rounds: number): Promise<void> {
  const { knobs, sites } = pair;
  await prepare(pair);
  for (const name of names.slice(0, 2)) await create(pair, sites[0], name);
  await converge(pair);
  for (let round = 0; round < rounds; round++) {
    if (round % 2 === 0) cutLink(pair);
    for (let left = knobs.integer(3, 7); left > 0; left--) {
      const [site, [what, act]] = [knobs.pick(sites), knobs.pick(Object.entries(acts))];
      site.cluster.note('operator', what);
      if (guestsAt(site).length > 0) await act(pair, site, knobs.pick(guestsAt(site)));
      else await create(pair, site, knobs.pick(names));
    }
    await converge(pair);
  }
}
