/**
 * Checks, by exchanging test frames, that the bridges to which guests are attached reach the other hosts. It
 * tells the leader which of these networks this host has lost (docs/internals/probes.md, "Bridges").
 */

import type { NicParams } from '../../../../config/defaults.ts';
import { haParams, timeScale } from '../../../../config/ha/ha-settings.ts';
import type { Node } from '../../../../config/model.ts';
import { checksBridge } from '../../../../config/networks/bridge-checks.ts';
import type { BridgeFrames, Bridges } from '../../../../drivers/network/types.ts';
import type {
  BridgeResult,
  GuestNetworkFaults,
  HostProblem,
  LostBridge,
} from '../../../../ops/host-problems.ts';
import { groupRing, ringAfter } from '../paths/peers.ts';
import type { Probe, ProbeFactory } from '../probe.ts';
import { type Exchange, type ExchangeWorld, FrameExchange } from './exchange.ts';
import { FlapWatch } from './flaps.ts';
import { isQuiet, judgeExchange, workingVlans } from './judge-exchange.ts';
import { checkOnRequest } from './requested-check.ts';
import { bridgeProblem, shrunkenBridge, type Verdict } from './verdicts.ts';
import { type WantedBridges, wantedBridges } from './wanted-bridges.ts';

/**
 * The minimum pause between two exchanges of test frames while there is no fault. The pause grows with the
 * size of the node group, because every frame reaches all hosts.
 */
const min_pause_ms = 15_000;
const pause_per_node_ms = 250;
/** The pause between two exchanges while a confirmed fault lasts. */
const while_failing_ms = 5_000;
const max_peers = 4;

const no_faults: GuestNetworkFaults = { lost: [], unreached: [] };

export class BridgeProbe implements Probe {
  readonly name = 'bridge checks';
  /** The interval is short, but most runs only find that no exchange is due. */
  readonly every_ms = 2_000;
  readonly #world: ExchangeWorld;
  readonly #frames: BridgeFrames;
  readonly #exchange: FrameExchange;
  /**
   * The bridges that have reached another host at some time, each with its MTU. It is null until the stored
   * record has been read.
   */
  #worked: ReadonlyMap<string, number> | null = null;
  #tested: readonly string[] = [];
  #flaps: ReadonlyMap<string, FlapWatch> = new Map();
  /** A peer has suspected a fault since the last exchange. Its guests may be about to move here. */
  #is_wanted_soon = false;
  #tested_ms = 0;
  #due_ms = 0;
  #was_on_secondary = false;
  /**
   * `#found` has the faults that the last exchange found. `#confirmed` has those that the previous exchange
   * had found too.
   */
  #found = no_faults;
  #confirmed = no_faults;
  #problems: readonly HostProblem[] = [];
  #problem_ids: readonly string[] = [];
  /** The reasons for which the last exchange could not tell, by bridge. */
  #doubts: ReadonlyMap<string, string> = new Map();

  constructor(world: ExchangeWorld, frames: BridgeFrames, listBridges: () => Promise<Bridges>) {
    this.#world = world;
    this.#frames = frames;
    this.#exchange = new FrameExchange(world, frames, {
      listBridges,
      isUnsteady: (name) => this.#flaps.get(name)?.is_unsteady === true,
      onSuspicion: () => {
        this.#is_wanted_soon = true;
      },
    });
    world.mesh.handle('probe.check-bridges', (_from, { nics }) => this.#checkOnRequest(nics));
  }

  guestNetworks(): GuestNetworkFaults | undefined {
    const { lost, unreached, working_without_primary } = this.#confirmed;
    return lost.length + unreached.length > 0 || working_without_primary ? this.#confirmed : undefined;
  }

  isOutdated(): boolean {
    return this.#wanted().names.some((name) => !this.#tested.includes(name));
  }

  async run(is_requested: boolean): Promise<readonly HostProblem[]> {
    const { env, state, node_uuid, mesh } = this.#world;
    const self = state.get('nodes', node_uuid);
    if (self === undefined) return [];
    const ring = groupRing(state, self);
    const others = ringAfter(self, state.list('nodes'));
    const is_on_secondary =
      self.vm_capable && others.some(({ member }) => mesh.networksTo(member).in_use === 'secondary');
    const is_news = is_requested || is_on_secondary !== this.#was_on_secondary || this.isOutdated();
    const scale = timeScale({ ha: haParams(state) });
    const is_early = this.#is_wanted_soon && env.now_ms() - this.#tested_ms >= while_failing_ms * scale;
    if (!is_news && !is_early && env.now_ms() < this.#due_ms) return this.#problems;
    this.#is_wanted_soon = false;
    this.#was_on_secondary = is_on_secondary;
    const wanted = this.#wanted();
    // While this host reaches other nodes only over the secondary network, nodes outside its group take part
    // too. Even a node that runs no guests and has no bridges shows whether the other hosts still have the
    // primary network.
    const peers = [...new Set([...ring, ...(is_on_secondary ? others : [])])].slice(0, max_peers);
    const is_settled = await this.#test(wanted, peers, is_on_secondary);
    this.#tested = wanted.names;
    this.#tested_ms = env.now_ms();
    const is_failing = is_on_secondary || this.#confirmed.lost.length > 0;
    const pause_ms = is_failing ? while_failing_ms : Math.max(min_pause_ms, pause_per_node_ms * ring.length);
    this.#due_ms = env.now_ms() + (is_settled ? pause_ms * scale : 0);
    return this.#problems;
  }

  #wanted(further: readonly NicParams[] = []): WantedBridges {
    return wantedBridges(this.#world, (hypervisor) => this.#frames.concerns(hypervisor), further);
  }

  #checkOnRequest(nics: readonly NicParams[]): Promise<readonly BridgeResult[]> {
    const { state, node_uuid } = this.#world;
    const peers = groupRing(state, state.get('nodes', node_uuid)!).slice(0, max_peers);
    const worked = this.#worked ?? new Map();
    return checkOnRequest(this.#wanted(nics), worked, (names) => this.#exchange.run(names, peers));
  }

  /**
   * Tests the bridges. Resolves to false if it has found a new fault, which the next exchange has to confirm.
   */
  async #test(
    { names, untagged }: WantedBridges,
    peers: readonly Node[],
    is_on_secondary: boolean,
  ): Promise<boolean> {
    this.#worked ??= new Map(Object.entries(await this.#frames.recall()));
    const worked = this.#worked;
    const background = { untagged, worked };
    let exchange: Exchange | null = null;
    if (peers.length > 0 && (names.length > 0 || is_on_secondary)) {
      // One peer is enough to show that the bridges work. More peers are needed to tell which host has a
      // fault.
      const is_suspect = is_on_secondary || this.#problems.length + this.#found.lost.length > 0;
      const first = await this.#exchange.run(names, is_suspect ? peers : peers.slice(0, 1));
      const is_enough =
        is_suspect || peers.length === 1 || names.every((name) => isQuiet(first, name, background));
      exchange = is_enough ? first : await this.#exchange.run(names, peers);
    }
    this.#flaps = new Map(names.map((name) => [name, this.#flaps.get(name) ?? new FlapWatch(name)]));
    const verdicts =
      exchange === null
        ? []
        : names.map(
            (name) =>
              [name, this.#withFlaps(exchange, name, judgeExchange(exchange, name, background))] as const,
          );
    this.#logDoubts(verdicts);
    const reaching = verdicts.flatMap(([name, { state }]) => (state === 'works' ? name : []));
    const shrunken = reaching.flatMap(
      (name) =>
        shrunkenBridge(name, exchange!.own.get(name), exchange!.peers.get(name)!, worked.get(name)) ?? [],
    );
    const working = reaching.filter((name) => !shrunken.some(({ bridge }) => bridge === name));
    const apart = verdicts.flatMap(([bridge, verdict]): LostBridge[] => {
      if (verdict.state !== 'apart') return [];
      const { reason, is_certain } = verdict;
      // A link that flaps affects all VLANs, even if they work at the moment.
      const spared = this.#flaps.get(bridge)!.is_flapping ? [] : workingVlans(exchange!, bridge);
      return [{ bridge, reason, is_certain, ...(spared.length > 0 && { spared }) }];
    });
    this.#problems = verdicts.flatMap(
      ([name, verdict]) => bridgeProblem(name, verdict, worked.has(name)) ?? [],
    );
    const is_settled = this.#confirm({
      lost: [...apart, ...shrunken].filter(({ bridge }) => worked.has(bridge)),
      unreached: apart.flatMap(({ bridge }) => (worked.has(bridge) ? [] : bridge)),
      ...(is_on_secondary && exchange?.lacks_primary && { working_without_primary: reaching }),
    });
    await this.#record(working.map((name) => [name, exchange!.own.get(name)!.mtu]));
    return is_settled;
  }

  #logDoubts(verdicts: readonly (readonly [string, Verdict])[]): void {
    const before = this.#doubts;
    this.#doubts = new Map(
      verdicts.flatMap(([name, one]) => (one.state === 'unknown' ? [[name, one.reason]] : [])),
    );
    for (const [bridge, reason] of this.#doubts)
      if (before.get(bridge) !== reason)
        this.#world.env.log('info', 'cannot tell whether a bridge reaches other nodes', { bridge, reason });
  }

  /** Replaces the verdict on a link that flaps, so that its fault is reported without interruptions. */
  #withFlaps({ bridges, peers }: Exchange, name: string, verdict: Verdict): Verdict {
    const { env, state } = this.#world;
    const seen = { bridge: bridges[name], verdict, peers: peers.get(name) ?? [] };
    const flap = this.#flaps.get(name)!.note(seen, env.now_ms(), timeScale({ ha: haParams(state) }));
    return flap === null ? verdict : { state: 'apart', ...flap, is_link: false };
  }

  #confirm(found: GuestNetworkFaults): boolean {
    const before = this.#found;
    const lost = found.lost.filter(({ bridge }) => before.lost.some((loss) => loss.bridge === bridge));
    const unreached = found.unreached.filter((bridge) => before.unreached.includes(bridge));
    const working = before.working_without_primary && found.working_without_primary;
    const has_new_problem = this.#problems.some(({ id }) => !this.#problem_ids.includes(id));
    this.#problem_ids = this.#problems.map(({ id }) => id);
    this.#found = found;
    this.#confirmed = { lost, unreached, ...(working && { working_without_primary: working }) };
    return (
      !has_new_problem &&
      lost.length + unreached.length === found.lost.length + found.unreached.length &&
      working === found.working_without_primary
    );
  }

  /** Stores which bridges have worked. A bridge whose check is turned off is dropped from the record. */
  async #record(working: readonly (readonly [string, number])[]): Promise<void> {
    const { state, node_uuid, env } = this.#world;
    const before = [...this.#worked!];
    const now = [...new Map([...before, ...working])].filter(([name]) =>
      checksBridge(state, node_uuid, name),
    );
    if (now.join() === before.join()) return;
    this.#worked = new Map(now);
    await this.#frames.remember(Object.fromEntries(now)).catch(({ message }: Error) => {
      env.log('warn', 'cannot record which bridges have reached other nodes', { error: message });
    });
  }
}

export const createBridgeProbe: ProbeFactory = (world) => {
  const { bridge_frames, network } = world.drivers;
  const listBridges = network.get('bridged')?.bridges;
  return bridge_frames && listBridges ? new BridgeProbe(world, bridge_frames, listBridges) : null;
};
