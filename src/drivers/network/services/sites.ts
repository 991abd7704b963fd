/**
 * Creates, updates, repairs and removes the namespace of each guest network on this host, and the services in
 * it, which are DHCP, DNS and the tunnel of a private network. It follows each network's plan, which is its
 * desired settings and NICs.
 */
import { rm } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { createTurns } from '../../../runtime/turns.ts';
import { host_network, namespacesIn } from '../namespace.ts';
import type { NetworkProblems } from '../problems.ts';
import { Listing } from '../restore/listing.ts';
import { Rotation } from '../restore/rotation.ts';
import { createSite, siteOf } from './site.ts';
import { SiteWatch } from './site-watch.ts';
import type { NetworkPlan, NetworkService, NetworkSite } from './types.ts';

export interface RegisteredService {
  /** The service's name in messages, such as "the DHCP server". */
  readonly name: string;
  /** If true, a guest does not start unless this service works. */
  readonly essential: boolean;
  readonly service: NetworkService;
}

export interface SitesDeps {
  readonly dir: string;
  readonly services: readonly RegisteredService[];
  readonly problems: NetworkProblems;
  /** Rejects if a private network's tunnel must not be opened. */
  prepareTunnel(): Promise<void>;
  /** Returns a network's plan, or null if this host does not need the network now. */
  planOf(uuid: string): NetworkPlan | null;
  /** Whether the packet filter of some NIC is still connected to the network's DHCP and DNS server. */
  isInUse(uuid: string): boolean;
}

const namespaces_per_round = 2;

export class NetworkSites {
  readonly #deps: SitesDeps;
  /**
   * Serializes the operations on each network separately, so that a slow network does not delay the others.
   */
  readonly #turns = createTurns();
  /**
   * The plan that each service has applied, by network UUID. It is null if the state of the network's
   * namespace is unknown.
   */
  readonly #applied = new Map<string, Map<NetworkService, NetworkPlan> | null>();
  readonly #watch = new SiteWatch();
  readonly #rotation = new Rotation(namespaces_per_round);

  constructor(deps: SitesDeps) {
    this.#deps = deps;
    for (const uuid of namespacesIn(deps.dir)) this.#applied.set(uuid, null);
  }

  /** The networks of which something may exist on this host. */
  uuids(): readonly string[] {
    return [...this.#applied.keys()];
  }

  site(uuid: string): NetworkSite {
    return siteOf(this.#deps.dir, uuid);
  }

  /** Creates, changes or removes a network's namespace. It rejects if guests cannot use the network. */
  update(uuid: string): Promise<void> {
    return this.#turns.take(uuid, () => {
      const plan = this.#deps.planOf(uuid);
      const what = plan === null ? `cannot remove network ${uuid}` : `cannot set up network ${plan.name}`;
      return this.#deps.problems.watch(uuid, what, () =>
        plan === null ? this.#remove(uuid) : this.#apply(plan),
      );
    });
  }

  /** Finishes incomplete setups and repairs all networks. It never rejects. */
  async repair(): Promise<void> {
    const unfinished = this.uuids().filter((uuid) => this.#applied.get(uuid) === null);
    await Promise.allSettled(unfinished.map((uuid) => this.update(uuid)));
    await this.#restore();
    for (const uuid of this.uuids())
      await this.#turns.take(uuid, async () => {
        for (const [service, plan] of this.#applied.get(uuid) ?? []) await this.#repairService(service, plan);
      });
  }

  /**
   * Keeps the networks as the previous agent left them, for as long as this agent has no current cluster
   * state. It never rejects.
   */
  async repairInherited(): Promise<void> {
    const { problems, services } = this.#deps;
    for (const uuid of this.uuids())
      await this.#turns.take(uuid, async () => {
        if (this.#applied.get(uuid) !== null) return;
        await problems.attempt(`${uuid} check`, `cannot read network ${uuid}`, () =>
          this.#watch.inherit(this.site(uuid)),
        );
        const plan = this.#watch.setupOf(uuid)?.plan;
        if (plan !== undefined) for (const { service } of services) await this.#repairService(service, plan);
      });
    await this.#restore();
  }

  async #repairService(service: NetworkService, plan: NetworkPlan): Promise<void> {
    const text = await service
      .repair(this.site(plan.uuid), plan)
      .catch((error: Error) => `cannot repair network ${plan.name}: ${error.message}`);
    if (text !== null) this.#deps.problems.notice(text);
  }

  /** Sets up again each network that has lost a part, with the plan that it had. */
  async #restore(): Promise<void> {
    const { problems, services } = this.#deps;
    const settled = this.uuids().filter((uuid) => !this.#turns.busy(uuid));
    const setups = settled.flatMap((uuid) => this.#watch.setupOf(uuid) ?? []);
    const due = this.#rotation.due(setups);
    const host = new Listing(host_network);
    for (const setup of setups) {
      const { plan } = setup;
      const site = this.site(plan.uuid);
      await this.#turns.take(plan.uuid, async () => {
        if (this.#watch.setupOf(plan.uuid) !== setup) return;
        const key = `${plan.uuid} check`;
        await problems.attempt(key, `cannot restore network ${plan.name}`, async () => {
          const lost = await this.#watch.loss(site, host, due.has(setup) || problems.failure(key) !== null);
          if (lost === null) return;
          await createSite(site);
          for (const { service } of services) await service.apply(site, plan, null);
          this.#watch.forget(plan.uuid);
          await this.#watch.applied(site, plan);
          problems.restored(`restored network ${plan.name}, which had lost ${lost}`);
        });
      });
    }
  }

  async #apply(plan: NetworkPlan): Promise<void> {
    const site = this.site(plan.uuid);
    let applied = this.#applied.get(plan.uuid);
    if (!applied) {
      this.#applied.set(plan.uuid, null);
      this.#watch.forget(plan.uuid);
      if (plan.overlay) await this.#deps.prepareTunnel();
      await createSite(site);
      applied = new Map();
      this.#applied.set(plan.uuid, applied);
    }
    try {
      await this.#applyServices(site, plan, applied);
    } catch (error) {
      // Forget the stored setup, so that a repair does not undo the retried update by applying the earlier
      // plan.
      this.#watch.forget(plan.uuid);
      throw error;
    }
    await this.#deps.problems.attempt(`${plan.uuid} check`, `cannot check network ${plan.name}`, () =>
      this.#watch.applied(site, plan),
    );
  }

  async #applyServices(
    site: NetworkSite,
    plan: NetworkPlan,
    applied: Map<NetworkService, NetworkPlan>,
  ): Promise<void> {
    for (const { name, essential, service } of this.#deps.services) {
      const previous = applied.get(service) ?? null;
      if (isDeepStrictEqual(previous, plan)) continue;
      applied.delete(service);
      const apply = async (): Promise<void> => {
        await service.apply(site, plan, previous);
        applied.set(service, plan);
      };
      if (essential) await apply();
      else
        await this.#deps.problems.attempt(
          `${plan.uuid} ${name}`,
          `cannot set up ${name} of network ${plan.name}`,
          apply,
        );
    }
  }

  async #remove(uuid: string): Promise<void> {
    if (!this.#applied.has(uuid)) return;
    this.#applied.set(uuid, null);
    this.#watch.forget(uuid);
    this.#deps.problems.forget(`${uuid} check`);
    // Keep the namespace while a NIC's filter is connected to it. If it were removed and DHCP were turned on
    // again at once, that filter would not notice that its connection is gone.
    if (this.#deps.isInUse(uuid)) return;
    const site = this.site(uuid);
    for (const { name, service } of this.#deps.services.toReversed()) {
      await service.remove(site);
      this.#deps.problems.forget(`${uuid} ${name}`);
    }
    await site.namespace.remove();
    await rm(site.dir, { recursive: true, force: true });
    this.#applied.delete(uuid);
  }
}
