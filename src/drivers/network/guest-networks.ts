/**
 * Manages what this host provides for guests' networking: the packet filters of NICs, and each network's
 * services, which are DHCP, DNS and the tunnels of private networks (docs/internals/guest-networks.md).
 */
import { join } from 'node:path';
import { DriverError } from '../types.ts';
import { addConnections, readConnections } from './filter/connections.ts';
import { FilterReports } from './filter/filter-reports.ts';
import { FilteredNics } from './filter/filtered-nics.ts';
import type { AttachedNic, FilterPlan } from './filter/types.ts';
import { host_network } from './namespace.ts';
import { OverlayHostService } from './overlay/host-service.ts';
import { HostSetup } from './overlay/host-setup.ts';
import { default_survey_ms } from './overlay/survey.ts';
import type { HostPlan } from './overlay/types.ts';
import { NetworkProblems } from './problems.ts';
import { NicWatch } from './restore/nic-watch.ts';
import { NetworkSites, type RegisteredService } from './services/sites.ts';
import type { NetworkPlan } from './services/types.ts';
import { createTapDriver, tapName } from './tap.ts';
import type { EnforcedNic, NetworkDriver, NicSpec } from './types.ts';

/**
 * The desired state of this host's filters and networks. Each method reads the configuration at the moment of
 * the call.
 */
export interface Plans {
  /**
   * Returns what a NIC's filter must enforce. It is null if the NIC needs no filter, and undefined if the
   * configuration no longer has the NIC.
   */
  filter(attached: AttachedNic): FilterPlan | null | undefined;
  /** Returns a network's settings and NICs, or null if the network needs no services. */
  network(uuid: string): NetworkPlan | null;
  /** Returns the UUIDs of the networks whose port forwards this host serves, even without a guest in them. */
  forwarded(): readonly string[];
  /** Returns the host-wide settings for private networks, or null if this host needs none. */
  host(): HostPlan | null;
}

export interface GuestNetworksOptions {
  readonly run_dir: string;
  readonly modes: readonly NetworkDriver[];
  readonly services: readonly RegisteredService[];
  onWarning(text: string): void;
}

export const no_plans: Plans = {
  filter: () => undefined,
  network: () => null,
  forwarded: () => [],
  host: () => null,
};

/** Only a filter connects a NIC to a private network, so this mode itself connects nothing. */
function createOverlayMode(): NetworkDriver {
  const attach = () =>
    Promise.reject(new DriverError('not-found', 'the private network of a NIC does not exist'));
  return createTapDriver(
    { mode: 'overlay', check: async () => undefined, attach, inspect: async () => [] },
    {},
  );
}

export class GuestNetworks {
  /** The drivers that hypervisors use, by NIC mode. */
  readonly modes: ReadonlyMap<string, NetworkDriver>;
  readonly problems: NetworkProblems;
  readonly reports: FilterReports;
  readonly #host: HostSetup;
  readonly #sites: NetworkSites;
  readonly #nics: FilteredNics;
  readonly #watch: NicWatch;
  #plans = no_plans;

  constructor({ run_dir, modes, services, onWarning }: GuestNetworksOptions) {
    const problems = new NetworkProblems(onWarning);
    const unfiltered = new Map([...modes, createOverlayMode()].map((driver) => [driver.mode, driver]));
    this.problems = problems;
    this.#host = new HostSetup({
      marker: join(run_dir, 'private-networks'),
      service: new OverlayHostService(host_network, default_survey_ms, (text) => problems.restored(text)),
      problems,
      plan: () => this.#plans.host(),
    });
    this.#sites = new NetworkSites({
      dir: join(run_dir, 'networks'),
      services,
      problems,
      prepareTunnel: () => this.#host.prepareTunnel(),
      planOf: (uuid) => this.#networkPlan(uuid),
      isInUse: (uuid) => this.#nicsIn(uuid).some((nic) => this.#nics.filterOf(nic.uuid).has('served')),
    });
    this.#nics = new FilteredNics({
      dir: join(run_dir, 'filters'),
      modes: unfiltered,
      sites: this.#sites,
      problems,
      planOf: (attached) => this.#plans.filter(attached),
    });
    this.#watch = new NicWatch(this.#nics, problems);
    this.reports = new FilterReports(this.#nics);
    this.modes = new Map([...unfiltered].map(([mode, driver]) => [mode, this.#nics.wrap(driver)]));
  }

  follow(plans: Plans): void {
    this.#plans = plans;
  }

  /** Call it once before any update, with the NICs of the guests that already run. */
  adopt(running: readonly AttachedNic[]): Promise<void> {
    return this.#nics.adopt(running);
  }

  /**
   * Applies the current plans of all networks. Like the next two methods, it reports failures to
   * {@link problems} and never rejects.
   */
  async updateNetworks(): Promise<void> {
    const uuids = new Set([...this.#neededNetworks(), ...this.#sites.uuids()]);
    await Promise.allSettled([...[...uuids].map((uuid) => this.#sites.update(uuid)), this.#host.update()]);
  }

  async updateFilters(): Promise<void> {
    const waiting = this.#nics.list().values();
    const work = async (): Promise<void> => {
      for (const { nic } of waiting) await this.#nics.update(nic.uuid);
    };
    // Update four filters at a time. Each `nft` mostly waits for the kernel, but starting hundreds at once
    // would stall the agent.
    await Promise.all(Array.from({ length: 4 }, work));
  }

  /** Restores what was removed from the host, and removes the networks whose last guest has left. */
  async repair(): Promise<void> {
    await this.#host.repair();
    const needed = this.#neededNetworks();
    if (this.#sites.uuids().some((uuid) => !needed.has(uuid))) await this.updateNetworks();
    await this.#sites.repair();
  }

  /**
   * The part of {@link repair} that does not need the current cluster state. It must work without that state,
   * because outdated firewall rules on the host could keep the node from reaching the leader.
   */
  async repairHost(): Promise<void> {
    await this.#host.repair();
    await this.#sites.repairInherited();
  }

  /**
   * Restores the NICs of running guests. It needs no current state, and never rejects. See
   * {@link NicWatch.restore}.
   */
  async restoreNics(running: () => Promise<readonly AttachedNic[]>): Promise<void> {
    const uuids = async () => new Set((await running()).map(({ nic }) => nic.uuid));
    await this.problems.attempt('restore', 'cannot check the NICs of the running guests', () =>
      this.#watch.restore(uuids),
    );
  }

  /** Removes what the NICs of an earlier boot have left. It rejects if that must be tried again. */
  async removeLeftovers(): Promise<void> {
    for (const mode of this.modes.values()) await mode.removeLeftovers?.();
  }

  enforced(): readonly EnforcedNic[] {
    return this.#nics.list().flatMap(({ instance_name, nic, applied }) => {
      const problem = this.problems.failure(tapName(nic.uuid));
      if (!applied && problem === null) return [];
      const { groups = [], policy, sources } = applied ?? {};
      // Count distinct rules, because a configured rule appears once for each of its lists of peers.
      const resolved = policy ? [...policy.in.rules, ...policy.out.rules] : [];
      const rules = new Set(resolved.map(({ group, allows, text }) => `${group} ${allows} ${text}`)).size;
      return [
        { instance: instance_name, nic: nic.index, groups, rules, source_check: Boolean(sources), problem },
      ];
    });
  }

  /** The tracked connections of a NIC, in a form that only {@link addConnections} reads. */
  async connections(nic_uuid: string): Promise<readonly string[]> {
    const { namespace } = this.#nics.filterOf(nic_uuid);
    return (await namespace.exists()) ? readConnections(namespace) : [];
  }

  addConnections(nic_uuid: string, entries: readonly string[]): Promise<void> {
    return addConnections(this.#nics.filterOf(nic_uuid).namespace, entries);
  }

  #nicsIn(network: string): readonly NicSpec[] {
    return this.#nics.list().flatMap(({ nic }) => (nic.network?.uuid === network ? nic : []));
  }

  /**
   * Returns a network's plan. A NIC with changes that wait for the guest's next start keeps the addresses
   * that it is running with, which only this host knows.
   */
  #networkPlan(uuid: string): NetworkPlan | null {
    const plan = this.#neededNetworks().has(uuid) ? this.#plans.network(uuid) : null;
    if (plan === null) return null;
    const running = new Map(
      this.#nicsIn(uuid).map(({ mac, ip, more_ips }) => [mac, [ip ?? [], more_ips ?? []].flat()]),
    );
    const members = plan.members.map((member) =>
      member.has_pending_change
        ? { ...member, addresses: running.get(member.mac) ?? member.addresses }
        : member,
    );
    return { ...plan, members };
  }

  #neededNetworks(): ReadonlySet<string> {
    return new Set([
      ...this.#nics.list().flatMap(({ nic }) => nic.network?.uuid ?? []),
      ...this.#plans.forwarded(),
    ]);
  }
}
