/**
 * Runs DHCP and DNS for a network's guests on this host. It needs only the network's plan (its settings and
 * its member NICs), so it works while the cluster has no quorum.
 */

import { chmod, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readJson } from '../../process/durable-file.ts';
import type { ProcessKeeper } from '../../process/types.ts';
import { mtuOf, removeInterface } from '../host-commands.ts';
import { servedPart } from '../ipv6.ts';
import { lan_bridge, type NetworkPlan, type NetworkService, type NetworkSite } from '../services/types.ts';
import { completeChecksums } from './checksums.ts';
import { Dnsmasq, filesDirOf } from './dnsmasq.ts';
import { configureLan } from './lan.ts';
import { dhcpClients, memberFiles } from './member-files.ts';
import { forwarderSettings, resolvesOtherNames, serverSettings } from './settings.ts';
import { createUpstreamLink, hasUpstreamLink, hostEndOf } from './upstream-link.ts';

/** Replaces a file atomically if its text differs, and returns whether it has changed. */
async function updateFile(site: NetworkSite, name: string, text: string): Promise<boolean> {
  const path = join(filesDirOf(site), name);
  if ((await readFile(path, 'utf8').catch(() => null)) === text) return false;
  await writeFile(`${path}.new`, text);
  await chmod(`${path}.new`, 0o644);
  await rename(`${path}.new`, path);
  return true;
}

/**
 * Returns a key for the parts of the plan that the devices and their addresses depend on. If it changes, they
 * must be set up again.
 */
function setupKey(plan: NetworkPlan): string {
  return JSON.stringify({ ...plan, members: null, overlay: plan.overlay?.nat });
}

export class DhcpService implements NetworkService {
  readonly #keeper: ProcessKeeper;
  /**
   * The cached MTU of each network's link, by network UUID. Querying it whenever a NIC joins or leaves the
   * network would start a process each time.
   */
  readonly #link_mtus = new Map<string, number | undefined>();

  constructor(keeper: ProcessKeeper) {
    this.#keeper = keeper;
  }

  async apply(site: NetworkSite, whole: NetworkPlan, previous: NetworkPlan | null): Promise<void> {
    const plan = servedPart(whole);
    if (!plan.dhcp) {
      if (previous === null || previous.dhcp) await this.remove(site);
      return;
    }
    if (previous === null || setupKey(previous) !== setupKey(whole)) await this.#setUp(site, plan);
    await this.#forgetStaleLeases(site, plan);
    // An earlier agent may have died between writing the files and reloading them.
    let needs_reload = previous === null;
    for (const [name, text] of Object.entries(memberFiles(plan, plan.dhcp.dns_domain)))
      if (await updateFile(site, name, text)) needs_reload = true;
    const server = this.#server(site);
    await server.run(serverSettings(plan, plan.dhcp, plan.mtu ?? this.#link_mtus.get(site.uuid)));
    if (needs_reload) await server.reload();
    // The forwarder is started last, so that guests get their addresses even if it cannot start.
    if (resolvesOtherNames(plan))
      await this.#forwarder(site).run(forwarderSettings(plan.dhcp, hostEndOf(site)));
  }

  async repair(site: NetworkSite, plan: NetworkPlan): Promise<string | null> {
    if (!plan.dhcp) return null;
    const is_complete =
      (await this.#server(site).find()) &&
      (!resolvesOtherNames(plan) || (await this.#forwarder(site).find()));
    if (is_complete) return null;
    await this.apply(site, plan, null);
    return `the DHCP and DNS service of network ${plan.name} had stopped and was restarted`;
  }

  async remove(site: NetworkSite): Promise<void> {
    await this.#server(site).stop();
    await this.#removeForwarder(site);
    await rm(filesDirOf(site), { recursive: true, force: true });
    this.#link_mtus.delete(site.uuid);
  }

  #server(site: NetworkSite): Dnsmasq {
    return new Dnsmasq(this.#keeper, site, 'server');
  }

  #forwarder(site: NetworkSite): Dnsmasq {
    return new Dnsmasq(this.#keeper, site, 'forwarder');
  }

  async #removeForwarder(site: NetworkSite): Promise<void> {
    await this.#forwarder(site).stop();
    await removeInterface(hostEndOf(site));
  }

  async #setUp(site: NetworkSite, plan: NetworkPlan): Promise<void> {
    await mkdir(filesDirOf(site), { recursive: true });
    await chmod(filesDirOf(site), 0o755);
    await configureLan(site, plan);
    await completeChecksums(site.namespace);
    this.#link_mtus.set(site.uuid, plan.mode === 'bridged' ? await mtuOf(plan.link) : undefined);
    if (!resolvesOtherNames(plan)) return this.#removeForwarder(site);
    if (!(await hasUpstreamLink(site))) {
      // Stop both dnsmasq processes, because they refer to the link by its interface index, and a new link
      // has a different index.
      await this.#server(site).stop();
      await this.#forwarder(site).stop();
    }
    await createUpstreamLink(site);
  }

  /**
   * Stops dnsmasq if an address has passed to another NIC. dnsmasq keeps its leases in memory through a
   * reload, and does not hand out an address that it has leased to another NIC. To detect that case, this
   * method records the MAC of each address that dnsmasq may have leased.
   */
  async #forgetStaleLeases(site: NetworkSite, plan: NetworkPlan): Promise<void> {
    const name = 'holders.json';
    const server = this.#server(site);
    const recorded = (await server.find()) && (await readJson(join(filesDirOf(site), name)));
    const earlier = (recorded ?? {}) as Readonly<Record<string, string>>;
    const holders = dhcpClients(plan).flatMap(({ mac, addresses }) =>
      addresses.map((address) => [address, mac] as const),
    );
    const has_passed = holders.some(([address, mac]) => (earlier[address] ?? mac) !== mac);
    if (has_passed) {
      await server.stop();
      await site.namespace.batch('ip', [`neighbour flush dev ${lan_bridge}`]);
    }
    await updateFile(
      site,
      name,
      JSON.stringify({ ...(has_passed ? {} : earlier), ...Object.fromEntries(holders) }),
    );
  }
}
