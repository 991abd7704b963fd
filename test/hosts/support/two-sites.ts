/**
 * Two real labs that are paired through a relay. They use loopback addresses, so guests have user-mode
 * networking.
 */

import { join } from 'node:path';
import type { LabOptions } from '../../../cli/lab/lab.ts';
import { type CleanUp, cliOk, type Lab, withLab } from '../../cluster/support.ts';
import { type SiteName, SiteRelay } from './site-relay.ts';

export interface TwoSites extends Readonly<Record<SiteName, Lab>> {
  readonly relay: SiteRelay;
  /** The relay's addresses for the nodes of each site. */
  readonly addresses: Readonly<Record<SiteName, readonly string[]>>;
}

export interface SitesOptions extends Omit<LabOptions, 'dir' | 'namespaces'> {
  /** The recovery points are in a shared directory, and not on the node n1. */
  readonly shared_target?: boolean;
  /** The program of the hosts of `prod`, if they run another version. */
  readonly prod_daemon?: LabOptions['daemon'];
}

/** Each lab has one node and the fake hypervisor, unless the options say otherwise. */
export async function withUnpairedSites(t: CleanUp, options: SitesOptions = {}): Promise<TwoSites> {
  const relay = new SiteRelay();
  t.after(async () => relay.close());
  const start = (daemon = options.daemon): Promise<Lab> =>
    withLab(t, { nodes: 1, ...options, ...(daemon && { daemon }), namespaces: false });
  const starting = [start(options.prod_daemon), start()] as const;
  // A lab must not be taken down while it is starting.
  await Promise.allSettled(starting);
  const [prod, dr] = await Promise.all(starting);
  const expose = (site: SiteName, lab: Lab): Promise<string[]> =>
    Promise.all(lab.nodes.map(({ address }) => relay.expose(site, address)));
  return { prod, dr, relay, addresses: { prod: await expose('prod', prod), dr: await expose('dr', dr) } };
}

/**
 * The sites call each other `prod` and `dr`. The target on `dr` is `site-prod`, and that on `prod` is
 * `site-dr`.
 */
export async function withTwoSites(t: CleanUp, options: SitesOptions = {}): Promise<TwoSites> {
  const sites = await withUnpairedSites(t, options);
  const { prod, dr, addresses } = sites;
  const share = (lab: Lab, target: string): Promise<string> =>
    cliOk(lab, 'n1', ['backup', 'target', 'add', target, join(lab.dir, 'points'), '--shared']);
  if (options.shared_target) await Promise.all([share(prod, 'site-dr'), share(dr, 'site-prod')]);
  const input = await cliOk(prod, 'n1', ['site', 'add', 'dr', '--advertise', addresses.prod.join()]);
  await cliOk(dr, 'n1', ['site', 'join', 'prod', '--token-file', '-', '--advertise', addresses.dr.join()], {
    input,
  });
  return sites;
}
