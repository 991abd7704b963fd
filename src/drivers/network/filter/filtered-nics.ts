/**
 * Puts a packet filter in front of each guest NIC that needs one, before the NIC is connected, and keeps the
 * filter up to date. A filter's plan says what it must enforce, such as security groups and checks of source
 * addresses. The plan is read at the moment when it is applied, so an older plan never replaces a newer one.
 */
import { isDeepStrictEqual } from 'node:util';
import { createTurns } from '../../../runtime/turns.ts';
import { requireProgram } from '../../process/program-path.ts';
import { DriverError } from '../../types.ts';
import { interfaceExists, run } from '../host-commands.ts';
import { host_network, type NetworkNamespace, namespacesIn } from '../namespace.ts';
import type { NetworkProblems } from '../problems.ts';
import { limitInterface } from '../rate-limit.ts';
import type { Listing } from '../restore/listing.ts';
import type { NetworkSites } from '../services/sites.ts';
import { deletedTap, makeTap, nicLabel, tapName } from '../tap.ts';
import type { Fault, NetworkDriver, NicRates, NicSpec } from '../types.ts';
import { type FilterScene, innerFaults, outerFaults } from './filter-faults.ts';
import { checkCanFilter } from './kernel-support.ts';
import { NicFilter } from './nic-filter.ts';
import { type AttachedNic, type FilterPlan, hasServicePort } from './types.ts';

export interface FilteredNicsDeps {
  readonly dir: string;
  /** The drivers of the NIC modes, which know nothing of filters. */
  readonly modes: ReadonlyMap<string, NetworkDriver>;
  readonly sites: Pick<NetworkSites, 'update' | 'site'>;
  readonly problems: NetworkProblems;
  /**
   * Returns the plan for a NIC's filter. It is null if the NIC needs no filter, and undefined if the NIC is
   * no longer in the configuration.
   */
  planOf(attached: AttachedNic): FilterPlan | null | undefined;
}

export interface KnownNic extends AttachedNic {
  /** The plan that is in force. It is null if the NIC has no filter, and undefined if that is not known. */
  readonly applied?: FilterPlan | null | undefined;
}

const cannotFilter = ({ instance_name, nic }: AttachedNic): string =>
  `cannot set up the filter of NIC ${nic.index} of ${instance_name}`;

export class FilteredNics {
  readonly #deps: FilteredNicsDeps;
  readonly #turns = createTurns();
  /** The known NICs, keyed by the name of the tap. `#turns` uses the same key. */
  readonly #known = new Map<string, KnownNic>();

  constructor(deps: FilteredNicsDeps) {
    this.#deps = deps;
  }

  list(): readonly KnownNic[] {
    return [...this.#known.values()];
  }

  filterOf(nic_uuid: string): NicFilter {
    return new NicFilter(this.#deps.dir, nic_uuid);
  }

  /** Wraps the driver of a NIC mode so that it sets up filters. Hypervisors get this wrapped driver. */
  wrap(mode: NetworkDriver): NetworkDriver {
    return {
      ...mode,
      async check(link, listed) {
        await mode.check(link, listed);
        if (link.filtered) await checkCanFilter();
        if (link.dhcp) await requireProgram('dnsmasq');
      },
      up: (instance_name, nic, tags) => this.#attach({ instance_name, nic, tags, incoming: false }),
      down: (instance_name, nic) =>
        this.#turns.take(tapName(nic.uuid), () => this.#detach(instance_name, nic)),
      ...(mode.prepare && {
        prepare: async (instance_name, nic) => {
          await this.#attach({ instance_name, nic, tags: [], incoming: true });
          return { ifname: tapName(nic.uuid) };
        },
      }),
      ...(mode.limit && { limit: (tap, rates) => this.#turns.take(tap, () => this.#limit(tap, rates)) }),
    };
  }

  /** Takes over the NICs that an earlier agent connected, and removes the filters whose taps are gone. */
  async adopt(running: readonly AttachedNic[]): Promise<void> {
    const by_uuid = new Map(running.map((attached) => [attached.nic.uuid, attached]));
    const uuids = new Set([...by_uuid.keys(), ...namespacesIn(this.#deps.dir)]);
    const has_taps = running.some(({ nic }) => this.#modeOf(nic).connect !== undefined);
    const present = new Set(has_taps ? await host_network.interfaces() : []);
    for (const uuid of uuids) {
      const [tap, attached] = [tapName(uuid), by_uuid.get(uuid)];
      await this.#turns.take(tap, async () => {
        if (this.#known.has(tap)) return;
        const has_tap = attached === undefined || this.#modeOf(attached.nic).connect !== undefined;
        if (!has_tap || present.has(tap) || (await interfaceExists(tap))) {
          if (attached !== undefined) this.#known.set(tap, attached);
          return;
        }
        await this.filterOf(uuid).remove();
        if (attached === undefined) return;
        const about = { instance: attached.instance_name, nic: attached.nic.index };
        this.#deps.problems.setBroken(tap, { ...about, reason: deletedTap(tap).text });
      });
    }
  }

  /**
   * Returns the NICs that should be fully connected now, because their guests run on this host and no
   * operation on them is in progress.
   */
  settled(): readonly KnownNic[] {
    return [...this.#known].flatMap(([tap, known]) => {
      const { inspect, prepare } = this.#modeOf(known.nic);
      return inspect === undefined || (known.incoming && prepare) || this.#turns.busy(tap) ? [] : known;
    });
  }

  /**
   * Calls `repair` with the NIC's faults, while no start, stop or update can touch the NIC. It does nothing
   * if such an operation has run since `known` was listed, because `host` may then be outdated.
   * @param is_thorough Whether to also look inside a filter that seems to work.
   */
  async inspect(
    known: KnownNic,
    host: Listing,
    is_thorough: boolean,
    repair: (faults: readonly Fault[]) => Promise<void>,
  ): Promise<void> {
    const tap = tapName(known.nic.uuid);
    await host.devices();
    await this.#turns.take(tap, async () => {
      if (this.#known.get(tap) === known) await repair(await this.#faults(known, host, is_thorough));
    });
  }

  async #faults(known: KnownNic, host: Listing, is_thorough: boolean): Promise<readonly Fault[]> {
    const { instance_name, nic, tags, applied } = known;
    const { problems, planOf, sites } = this.#deps;
    const [mode, filter] = [this.#modeOf(nic), this.filterOf(nic.uuid)];
    if ((await host.device(filter.tap)) === undefined) return [deletedTap(filter.tap)];
    const is_failing = problems.failure(filter.tap) !== null;
    if (!applied && !filter.has('built')) {
      const faults = await mode.inspect!(filter.tap, instance_name, nic, tags, host);
      const needs_filter = faults.length > 0 && (is_failing || filter.isPresent() || Boolean(planOf(known)));
      return needs_filter ? [{ text: 'it stays disconnected until its filter has been set up' }] : faults;
    }
    // Offer no repair, because the failed update is being retried and will connect the filter.
    if (is_failing && !filter.has('connected')) return [{ text: 'its filter cannot be set up' }];
    const scene: FilterScene = {
      filter,
      nic,
      host,
      site: nic.network === undefined ? null : sites.site(nic.network.uuid).namespace,
      is_private: applied?.overlay ?? nic.mode === 'overlay',
      renew: (extent) => this.#renew(known, extent),
    };
    const outer = await outerFaults(scene);
    if (outer[0]?.is_total) return outer;
    const { rates: _in_the_filter, ...unlimited } = nic;
    const link = scene.is_private
      ? []
      : await mode.inspect!(filter.port, instance_name, unlimited, tags, host);
    // The filter is checked and restored first, so that the guest is never connected without its rules.
    const will_connect = [...outer, ...link].some(({ restore }) => restore !== undefined);
    const inner = is_thorough || will_connect ? await innerFaults(scene) : [];
    return inner[0]?.is_total ? inner : [...inner, ...outer, ...link];
  }

  async #renew(known: KnownNic, extent: Parameters<FilterScene['renew']>[0]): Promise<void> {
    const filter = this.filterOf(known.nic.uuid);
    try {
      const plan = known.applied ?? (await filter.storedPlan());
      if (plan === undefined) throw new Error('its rules are unknown until this node has a lease');
      // Keep the plan in memory, because a rebuild deletes the stored plan.
      this.#known.set(filter.tap, { ...known, applied: plan });
      if (extent === 'rebuild') await filter.record('built', false);
      // Use the network's namespace without updating it, because this node's copy of the configuration may be
      // outdated.
      const networkOf = async () => this.#deps.sites.site(known.nic.network!.uuid).namespace;
      await this.#filter(known, plan, extent !== 'reload', networkOf);
    } catch (error) {
      // Take the tap down, because a filter without rules would pass everything. The next attempt, or the
      // next update, connects the guest again.
      await run('ip', 'link', 'set', 'dev', filter.tap, 'down');
      if (filter.isPresent()) await filter.record('connected', false);
      throw error;
    }
  }

  /** Applies the current plan to the filter of a running guest's NIC. It never rejects. */
  update(nic_uuid: string): Promise<void> {
    const tap = tapName(nic_uuid);
    return this.#turns.take(tap, async () => {
      const known = this.#known.get(tap);
      if (known === undefined) return;
      const { problems, planOf } = this.#deps;
      await problems.attempt(tap, cannotFilter(known), async () => {
        const plan = planOf(known);
        if (plan === undefined || (isDeepStrictEqual(plan, known.applied) && !problems.failure(tap))) return;
        if (plan !== null) await this.#filter(known, plan, false);
        else if (this.filterOf(nic_uuid).isPresent()) await this.#connectDirectly(known);
        this.#known.set(tap, { ...known, applied: plan });
      });
    });
  }

  #modeOf({ mode }: NicSpec): NetworkDriver {
    return this.#deps.modes.get(mode)!;
  }

  #attach(attached: AttachedNic): Promise<{ readonly ifname: string | null }> {
    const { instance_name, nic } = attached;
    const tap = tapName(nic.uuid);
    const has_tap = this.#modeOf(nic).connect !== undefined;
    return this.#turns.take(tap, async () => {
      const wanted = this.#deps.planOf(attached);
      const plan = wanted === undefined ? (this.#known.get(tap)?.applied ?? null) : wanted;
      // No await may come between reading the plan and this, or an update would overlook the NIC.
      this.#known.set(tap, attached);
      const is_new = plan !== null && !(await interfaceExists(tap));
      try {
        if (plan === null) await this.#connectDirectly(attached);
        else
          await this.#deps.problems.watch(tap, cannotFilter(attached), () =>
            this.#filter(attached, plan, true),
          );
      } catch (error) {
        // Remove the tap only if this call created it for a filter. An existing tap may be open in QEMU and
        // must stay, and the next update then tries again. For a NIC without a filter, the mode's driver does
        // its own clean-up.
        if (is_new) await this.#detach(instance_name, nic);
        throw error;
      }
      this.#known.set(tap, { ...attached, applied: plan });
      this.#deps.problems.setBroken(tap, null);
      return { ifname: has_tap ? tap : null };
    });
  }

  async #detach(instance_name: string, nic: NicSpec): Promise<void> {
    const [mode, filter] = [this.#modeOf(nic), this.filterOf(nic.uuid)];
    await mode.down(instance_name, nic);
    this.#known.delete(filter.tap);
    this.#deps.problems.forget(filter.tap);
    this.#deps.problems.setBroken(filter.tap, null);
    // A filter without a tap carries nothing, so a stop must not fail because of it.
    await filter
      .remove(async () => mode.disconnect?.(filter.port))
      .catch((error: Error) =>
        this.#deps.problems.notice(`cannot remove a filter of ${instance_name}: ${error.message}`),
      );
  }

  async #connectDirectly({ instance_name, nic, tags, incoming }: AttachedNic): Promise<void> {
    const [mode, filter] = [this.#modeOf(nic), this.filterOf(nic.uuid)];
    const connect = async (): Promise<void> => {
      await (incoming && mode.prepare ? mode.prepare(instance_name, nic) : mode.up(instance_name, nic, tags));
    };
    if (!filter.isPresent()) return connect();
    if (await interfaceExists(filter.tap)) await filter.releaseTap();
    await mode.disconnect?.(filter.port);
    await filter.remove(connect);
  }

  /**
   * Loads the plan into the NIC's filter, and connects the filter if necessary.
   * @param reconnect If false, a filter that is already connected keeps its links.
   * @param networkOf Returns the namespace of the NIC's network, if the plan needs that.
   */
  async #filter(
    attached: AttachedNic,
    plan: FilterPlan,
    reconnect: boolean,
    networkOf = () => this.#updatedNetwork(attached.nic),
  ): Promise<void> {
    const { nic } = attached;
    const filter = this.filterOf(nic.uuid);
    if (this.#modeOf(nic).connect === undefined)
      throw new DriverError('unsupported', `a NIC in mode ${nic.mode} cannot be filtered`);
    if (reconnect) await filter.record('connected', false);
    await filter.load(plan);
    const is_connected = filter.has('connected');
    if (!is_connected) await this.#connectFilter(attached, plan.overlay ? await networkOf() : null, filter);
    const is_served = hasServicePort(plan);
    if (is_served !== filter.has('served') || (is_served && !is_connected))
      await filter.serveFrom(is_served ? await networkOf() : null, nicLabel(attached.instance_name, nic));
    await filter.record('connected', true);
  }

  async #connectFilter(
    attached: AttachedNic,
    network: NetworkNamespace | null,
    filter: NicFilter,
  ): Promise<void> {
    const { instance_name, nic, tags, incoming } = attached;
    const mode = this.#modeOf(nic);
    await makeTap(instance_name, nic);
    const label = nicLabel(instance_name, nic);
    await filter.takeTap(label);
    await mode.disconnect?.(filter.tap);
    await filter.limit(nic.rates);
    if (incoming && mode.prepare) return;
    if (network !== null) await filter.openToPrivateNetwork(network, label);
    else {
      await filter.openToHost(label);
      const { rates: _in_the_filter, ...unlimited } = nic;
      await mode.connect?.(filter.port, instance_name, unlimited, tags);
    }
  }

  async #updatedNetwork({ network }: NicSpec): Promise<NetworkNamespace> {
    await this.#deps.sites.update(network!.uuid);
    return this.#deps.sites.site(network!.uuid).namespace;
  }

  async #limit(tap: string, rates: NicRates | undefined): Promise<void> {
    const known = this.#known.get(tap);
    if (known !== undefined) {
      const { rates: _former, ...nic } = known.nic;
      this.#known.set(tap, { ...known, nic: { ...nic, ...(rates && { rates }) } });
    }
    // Set the limit in the filter if there is one. A limit on a filtered tap would pass the guest's frames to
    // the host instead of the filter.
    const uuid = namespacesIn(this.#deps.dir).find((each) => tapName(each) === tap);
    await (uuid === undefined ? limitInterface(tap, rates) : this.filterOf(uuid).limit(rates));
  }
}
