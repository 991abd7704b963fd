/**
 * Serves private networks on one host: their tunnels, gateways, NAT and port forwards. Only a failure of the
 * tunnel or the gateway keeps guests from starting.
 */
import { isIPv4 } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import { host_network, type NetworkCommands } from '../namespace.ts';
import type { NetworkPlan, NetworkService, NetworkSite } from '../services/types.ts';
import { configureGateway } from './gateway.ts';
import { hostTransitDevice, transit_device, transitAddress, tunnel_device } from './names.ts';
import { findStorageServers, type StorageServers } from './storage-servers.ts';
import { default_survey_ms, findHostFacts, type HostFacts, Survey } from './survey.ts';
import {
  deleteDevices,
  forgetConnections,
  missingFrom,
  startTranslation,
  stopTranslation,
} from './translation.ts';
import type { Translation } from './translation-rules.ts';
import {
  createTunnel,
  entryChanges,
  ownEndpoint,
  type PrivateNetwork,
  plannedEntries,
  presentEntries,
} from './tunnel.ts';

interface SiteState {
  readonly targets: Translation['targets'];
  /**
   * The NAT and port forward settings that are in force, and when they were applied. `translation` is null if
   * both are off. The whole field is undefined if their state is unknown.
   */
  applied: { readonly translation: Translation | null; readonly at_ms: number } | undefined;
}

const isPrivate = (plan: NetworkPlan | null): plan is PrivateNetwork => plan?.overlay !== undefined;

const deviceSettings = (plan: PrivateNetwork): string =>
  [plan.network, plan.gateway, plan.network6, plan.gateway6, plan.mtu, ownEndpoint(plan.overlay)].join();

function forwardTargets({ members, overlay }: PrivateNetwork): Translation['targets'] {
  const wanted = new Set(overlay.forwards.map(({ address }) => address));
  const targets: Record<string, string> = {};
  for (const { addresses, mac } of members)
    for (const address of addresses) if (wanted.has(address)) targets[address] = mac;
  return targets;
}

function underlayProblem({ name, mtu, overlay }: PrivateNetwork, { underlay }: HostFacts): string | null {
  const endpoint = ownEndpoint(overlay);
  if (underlay === undefined)
    return `network ${name} cannot reach other hosts, because no interface has the node's secondary address ${endpoint}`;
  const needed = mtu + (isIPv4(endpoint) ? 50 : 70);
  if (underlay.mtu >= needed) return null;
  return `network ${name} needs an MTU of ${needed} on ${underlay.ifname}, which has ${underlay.mtu}; raise that, or lower the network's MTU`;
}

export class OverlayService implements NetworkService {
  readonly #host: NetworkCommands;
  readonly #facts: Survey<string, HostFacts>;
  readonly #storage: Survey<readonly string[], StorageServers>;
  readonly #sites = new Map<string, SiteState>();

  /** @param survey_ms how often the host's addresses, MTU and storage servers are read again */
  constructor(host: NetworkCommands = host_network, survey_ms: number = default_survey_ms) {
    this.#host = host;
    this.#facts = new Survey((endpoint) => findHostFacts(host, endpoint), survey_ms);
    this.#storage = new Survey(findStorageServers, survey_ms);
  }

  async apply(site: NetworkSite, plan: NetworkPlan, previous: NetworkPlan | null): Promise<void> {
    // A network is private from its creation or never, so there is nothing to turn off.
    if (!isPrivate(plan)) return;
    const { namespace } = site;
    const known = this.#sites.get(site.uuid);
    // Forget what is known about this network first, so that if this call fails, the next call does a full
    // setup instead of relying on its `previous`.
    this.#sites.delete(site.uuid);
    const is_small =
      known !== undefined && isPrivate(previous) && deviceSettings(previous) === deviceSettings(plan);
    if (!is_small) {
      await configureGateway(namespace, plan);
      await createTunnel(this.#host, namespace, plan);
    }
    const before = is_small ? plannedEntries(previous) : await presentEntries(namespace);
    await namespace.batch('bridge', entryChanges(before, plannedEntries(plan)));
    const state = { targets: forwardTargets(plan), applied: is_small ? known.applied : undefined };
    this.#sites.set(site.uuid, state);
    // A problem that this returns can be ignored here, because `repair` finds it again and reports it.
    await this.#translate(site, plan, state);
  }

  /**
   * Restores NAT and port forwards, and returns any problems. As long as nothing changes, it starts no
   * program for an individual network.
   */
  async repair(site: NetworkSite, plan: NetworkPlan): Promise<string | null> {
    const state = this.#sites.get(site.uuid);
    if (!isPrivate(plan) || state === undefined) return null;
    const facts = await this.#facts.get(ownEndpoint(plan.overlay));
    if (facts === undefined) return null;
    const problems = [underlayProblem(plan, facts)];
    const device = hostTransitDevice(plan.overlay.vni);
    if (
      state.applied?.translation &&
      state.applied.at_ms < facts.at_ms &&
      !facts.transit_devices.has(device)
    ) {
      state.applied = undefined;
      problems.push(`another program removed the interface ${device} of network ${plan.name}`);
    }
    problems.push(await this.#translate(site, plan, state));
    return problems.filter((problem) => problem !== null).join('; ') || null;
  }

  async remove({ uuid, namespace }: NetworkSite): Promise<void> {
    this.#sites.delete(uuid);
    if (await namespace.exists()) await deleteDevices(namespace, [tunnel_device, transit_device]);
  }

  /**
   * Returns the desired NAT and port forwards, or null if the network has none. Returns undefined while the
   * addresses that guests must not reach are not known yet.
   */
  async #translation(plan: PrivateNetwork, { targets }: SiteState): Promise<Translation | null | undefined> {
    const { network, gateway, mtu, overlay } = plan;
    const { vni, nat, forwards, forwarder } = overlay;
    if (network === null || gateway === null || (!nat && forwards.length === 0)) return null;
    const [facts, storage] = await Promise.all([
      this.#facts.get(ownEndpoint(overlay)),
      this.#storage.get(overlay.storage_hosts),
    ]);
    if (facts === undefined || storage === undefined) return undefined;
    const blocked = [...overlay.blocked, ...facts.addresses];
    const is_forwarder_remote = forwarder !== null && forwarder !== overlay.node;
    return { vni, network, mtu, nat, forwards, is_forwarder_remote, targets, blocked, storage };
  }

  /** Brings NAT and forwards up to date, and returns their problem instead of rejecting. */
  async #translate(
    { namespace }: NetworkSite,
    plan: PrivateNetwork,
    state: SiteState,
  ): Promise<string | null> {
    try {
      const translation = await this.#translation(plan, state);
      if (translation === undefined) return null;
      const before = state.applied?.translation;
      if (!isDeepStrictEqual(translation, before)) {
        state.applied = undefined;
        if (translation === null) await stopTranslation(namespace);
        else await startTranslation(this.#host, namespace, translation);
        const removed = missingFrom(plan.overlay.forwards, before?.forwards ?? []);
        await forgetConnections(namespace, transitAddress(plan.overlay.vni), removed);
        state.applied = { translation, at_ms: performance.now() };
      }
      if (!translation?.nat || translation.storage.unresolved.length === 0) return null;
      return `guests of network ${plan.name} may be able to reach these storage servers, whose names cannot be resolved: ${translation.storage.unresolved.join(', ')}`;
    } catch (error) {
      return `NAT and port forwards of network ${plan.name} could not be set up: ${(error as Error).message}`;
    }
  }
}
