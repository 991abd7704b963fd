/**
 * Puts a filter in front of each NIC that needs one, before the NIC is connected, and keeps it current. Plans are read
 * at the moment at which they are applied, so an older one never replaces a newer one.
 */
import { isDeepStrictEqual } from 'node:util';
import { requireProgram } from '../../process/program-path.ts';
import { createTurns } from '../../process/turns.ts';
import { DriverError } from '../../types.ts';
import { interfaceExists } from '../host-commands.ts';
import { type NetworkNamespace, namespacesIn } from '../namespace.ts';
import type { NetworkProblems } from '../problems.ts';
import { limitInterface } from '../rate-limit.ts';
import type { NetworkSites } from '../services/sites.ts';
import { makeTap, nicLabel, tapName } from '../tap.ts';
import type { NetworkDriver, NicRates, NicSpec } from '../types.ts';
import { checkCanFilter } from './kernel-support.ts';
import { NicFilter } from './nic-filter.ts';
import { type AttachedNic, type FilterPlan, hasServicePort } from './types.ts';

export interface FilteredNicsDeps {
  readonly dir: string;
  /** The drivers of the NIC modes, which know nothing of filters. */
  readonly modes: ReadonlyMap<string, NetworkDriver>;
  readonly sites: Pick<NetworkSites, 'update' | 'site'>;
  readonly problems: NetworkProblems;
  /** null if the NIC needs no filter; undefined if the configuration no longer has it. */
  planOf(attached: AttachedNic): FilterPlan | null | undefined;
}

export interface KnownNic extends AttachedNic {
  /** What is in force; undefined if that is not known. */
  readonly applied?: FilterPlan | null | undefined;
}

const cannotFilter = ({ instance_name, nic }: AttachedNic): string =>
  `cannot set up the filter of NIC ${nic.index} of ${instance_name}`;

export class FilteredNics {
  readonly #deps: FilteredNicsDeps;
  readonly #turns = createTurns();
  /** By the name of the tap, as the turns are. */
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

  /** The driver of a mode as hypervisors get it. */
  wrap(mode: NetworkDriver): NetworkDriver {
    return {
      ...mode,
      async check(link) {
        await mode.check(link);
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
    for (const uuid of new Set([...by_uuid.keys(), ...namespacesIn(this.#deps.dir)])) {
      const [tap, attached] = [tapName(uuid), by_uuid.get(uuid)];
      await this.#turns.take(tap, async () => {
        if (this.#known.has(tap)) return;
        const has_tap = attached === undefined || this.#modeOf(attached.nic).connect !== undefined;
        if (has_tap && !(await interfaceExists(tap))) await this.filterOf(uuid).remove();
        else if (attached !== undefined) this.#known.set(tap, attached);
      });
    }
  }

  /** Gives a running guest's NIC its present plan. It never rejects. */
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
        // A tap that QEMU has open must stay, and the next update tries again. Without a filter, its mode decides.
        if (is_new) await this.#detach(instance_name, nic);
        throw error;
      }
      this.#known.set(tap, { ...attached, applied: plan });
      return { ifname: has_tap ? tap : null };
    });
  }

  async #detach(instance_name: string, nic: NicSpec): Promise<void> {
    const [mode, filter] = [this.#modeOf(nic), this.filterOf(nic.uuid)];
    await mode.down(instance_name, nic);
    this.#known.delete(filter.tap);
    this.#deps.problems.forget(filter.tap);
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

  /** @param reconnect false keeps the connections of a filter that is in place */
  async #filter(attached: AttachedNic, plan: FilterPlan, reconnect: boolean): Promise<void> {
    const { nic } = attached;
    const filter = this.filterOf(nic.uuid);
    if (this.#modeOf(nic).connect === undefined)
      throw new DriverError('unsupported', `a NIC in mode ${nic.mode} cannot be filtered`);
    if (reconnect) await filter.record('connected', false);
    await filter.load(plan);
    const is_connected = filter.has('connected');
    if (!is_connected) await this.#connectFilter(attached, plan, filter);
    const is_served = hasServicePort(plan);
    if (is_served !== filter.has('served') || (is_served && !is_connected))
      await filter.serveFrom(
        is_served ? await this.#networkOf(nic) : null,
        nicLabel(attached.instance_name, nic),
      );
    await filter.record('connected', true);
  }

  async #connectFilter(attached: AttachedNic, { overlay }: FilterPlan, filter: NicFilter): Promise<void> {
    const { instance_name, nic, tags, incoming } = attached;
    const mode = this.#modeOf(nic);
    const network = overlay ? await this.#networkOf(nic) : null;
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

  async #networkOf({ network }: NicSpec): Promise<NetworkNamespace> {
    await this.#deps.sites.update(network!.uuid);
    return this.#deps.sites.site(network!.uuid).namespace;
  }

  async #limit(tap: string, rates: NicRates | undefined): Promise<void> {
    const known = this.#known.get(tap);
    if (known !== undefined) {
      const { rates: _former, ...nic } = known.nic;
      this.#known.set(tap, { ...known, nic: { ...nic, ...(rates && { rates }) } });
    }
    // A limit on a filtered tap would hand the guest's frames to the host instead of the filter.
    const uuid = namespacesIn(this.#deps.dir).find((each) => tapName(each) === tap);
    await (uuid === undefined ? limitInterface(tap, rates) : this.filterOf(uuid).limit(rates));
  }
}
