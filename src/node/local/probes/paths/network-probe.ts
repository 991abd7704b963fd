/**
 * Reports the peers that this host reaches on only one of its two networks (docs/internals/mesh.md, "Two
 * networks"). The host remembers which peers it has ever reached over the secondary network. Only for those
 * peers does a missing connection count as a failure, because the others may be blocked by a firewall on
 * purpose.
 */
import * as z from 'zod';
import type { Node } from '../../../../config/model.ts';
import { listensAt, secondaryAddress } from '../../../../config/nodes/node-addresses.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import { secondary_network_file } from '../../../base/host/host.ts';
import type { Probe, ProbeWorld } from '../probe.ts';
import { networkFailure, notListeningHint, unusedNetworkHint } from './network-problems.ts';
import { ringAfter } from './peers.ts';

export interface NetworkWorld extends Pick<ProbeWorld, 'env' | 'state' | 'node_uuid'> {
  readonly options: Pick<ProbeWorld['options'], 'listen'>;
  readonly mesh: Pick<ProbeWorld['mesh'], 'isStanding' | 'networksTo' | 'testNetworks'>;
  readonly records: Pick<ProbeWorld['records'], 'read' | 'write'>;
}

/**
 * The maximum number of peers to test. A voting Raft member has permanent connections to all nodes, but need
 * not test them all, because those nodes test their own connection to it.
 */
const max_tested = 16;
/** The time that the mesh needs to detect that a connection does not respond. */
const test_ms = 2_000;

const record_schema = z.object({ own_ip: z.string(), peer_ips: z.array(z.string()) });

class CarriedPaths {
  readonly #world: NetworkWorld;
  #known: z.infer<typeof record_schema> | undefined;
  #is_saved = true;

  constructor(world: NetworkWorld) {
    this.#world = world;
  }

  /**
   * Records the peers that have been connected over the secondary network, and returns the secondary IPs of
   * all peers that ever were.
   */
  async update(self: Node, connected: readonly Node[]): Promise<ReadonlySet<string>> {
    const { records, state, env } = this.#world;
    this.#known ??= record_schema.safeParse(
      await records.read(secondary_network_file).catch(() => null),
    ).data;
    const ips = new Set(this.#known?.own_ip === self.secondary_ip ? this.#known.peer_ips : []);
    for (const { secondary_ip } of connected) {
      if (!ips.has(secondary_ip)) this.#is_saved = false;
      ips.add(secondary_ip);
    }
    const peer_ips = state
      .list('nodes')
      .flatMap(({ secondary_ip }) => (ips.has(secondary_ip) ? secondary_ip : []));
    this.#known = { own_ip: self.secondary_ip, peer_ips };
    if (this.#is_saved) return ips;
    try {
      await records.write(secondary_network_file, this.#known);
      this.#is_saved = true;
    } catch (error) {
      env.log('debug', 'cannot record that the secondary network works', { error: (error as Error).message });
    }
    return ips;
  }
}

async function findProblems(
  world: NetworkWorld,
  carried: CarriedPaths,
  is_requested: boolean,
): Promise<readonly HostProblem[]> {
  const { env, state, mesh, options } = world;
  const self = state.get('nodes', world.node_uuid);
  const address = self && secondaryAddress(self);
  if (self === undefined || address === undefined) return [];
  const ring = ringAfter(self, state.list('nodes')).filter((peer) => secondaryAddress(peer) !== undefined);
  if (!listensAt(options.listen, address)) return ring.length > 0 ? [notListeningHint(self)] : [];
  const peers = ring.filter(
    ({ member }) => mesh.isStanding(member) && mesh.networksTo(member).secondary !== null,
  );
  const isHalfUp = ({ member }: Node): boolean =>
    mesh.networksTo(member).primary !== mesh.networksTo(member).secondary;
  const tested = [...new Set([...peers.filter(isHalfUp), ...peers])].slice(0, max_tested);
  for (const { member } of tested) mesh.testNetworks(member);
  if (is_requested && tested.length > 0) await sleep(env, test_ms);
  const worked = await carried.update(
    self,
    peers.filter(({ member }) => mesh.networksTo(member).has_secondary_worked),
  );
  const half_up = peers.filter(isHalfUp);
  const no_primary = half_up.filter(({ member }) => mesh.networksTo(member).secondary === true);
  const no_secondary = half_up.filter(({ member }) => mesh.networksTo(member).secondary === false);
  const lost = no_secondary.filter(({ secondary_ip }) => worked.has(secondary_ip));
  const unused = no_secondary.filter((peer) => !lost.includes(peer));
  return [
    ...(no_primary.length > 0 ? [networkFailure('primary', self, no_primary)] : []),
    ...(lost.length > 0 ? [networkFailure('secondary', self, lost)] : []),
    ...(unused.length > 0 ? [unusedNetworkHint(self, unused)] : []),
  ];
}

export function createNetworkProbe(world: NetworkWorld & Pick<ProbeWorld, 'drivers'>): Probe | null {
  if (world.drivers.paths === undefined) return null;
  const carried = new CarriedPaths(world);
  return {
    name: 'networks between nodes',
    every_ms: 10_000,
    run: (is_requested) => findProblems(world, carried, is_requested),
  };
}
