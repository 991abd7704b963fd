/**
 * Finds bridges on which a guest would start, but could not reach anything. An isolated bridge may be
 * intended, so the bridges are compared with those of other nodes.
 */
import type { BridgeState, Bridges } from '../../../../drivers/network/types.ts';
import { DriverError } from '../../../../drivers/types.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { groupRing } from '../paths/peers.ts';
import type { ProbeWorld } from '../probe.ts';

export interface BridgeSurvey {
  readonly own: Bridges;
  readonly others: readonly { readonly node: string; readonly bridges: Bridges }[];
}

const nodes_compared = 2;
const peer_timeout_ms = 2_000;

type World = Pick<ProbeWorld, 'state' | 'mesh' | 'drivers' | 'node_uuid' | 'ask'>;

/**
 * Lists this host's bridges. Errors are ignored: if the program `ip` is missing, the check of each link fails
 * and reports that.
 */
async function ownBridges({ drivers }: World): Promise<Bridges> {
  return (
    (await drivers.network
      .get('bridged')
      ?.bridges?.()
      .catch(() => undefined)) ?? {}
  );
}

/**
 * Asks a few neighbours in the ring of the group's nodes for their bridges. If any connected node were chosen
 * instead, the Raft voters, to which all nodes are connected, would get every request.
 */
function askNeighbours(
  { state, mesh, node_uuid, ask }: World,
  fresh: boolean,
): Promise<BridgeSurvey['others']> {
  const answers = groupRing(state, state.get('nodes', node_uuid)!)
    .toSorted((a, b) => Number(mesh.isUp(b.member)) - Number(mesh.isUp(a.member)))
    .slice(0, nodes_compared)
    .map(async ({ uuid, name }) => ({
      node: name,
      bridges: await ask(uuid, 'probe.bridges', { fresh }, peer_timeout_ms).catch(() => ({})),
    }));
  return Promise.all(answers);
}

/**
 * Returns a function that lists this host's bridges, and asks other nodes for the last known state of their
 * bridges.
 */
export function createBridgeSurvey(world: ProbeWorld): () => Promise<BridgeSurvey> {
  let own: Bridges = {};
  world.mesh.handle('probe.bridges', async (_from, { fresh }) => (fresh ? ownBridges(world) : own));
  return async () => {
    own = await ownBridges(world);
    return { own, others: await askNeighbours(world, false) };
  };
}

/**
 * Like {@link createBridgeSurvey}, but makes the other nodes list their bridges now. A node that has only
 * standbys (stopped copies of another cluster's instances) never lists its bridges by itself.
 */
export async function surveyBridgesNow(world: World): Promise<BridgeSurvey> {
  return { own: await ownBridges(world), others: await askNeighbours(world, true) };
}

/**
 * @throws DriverError if guests on that bridge would be cut off. A missing bridge is left to the check of the
 * link.
 */
export function checkUplink({ own, others }: BridgeSurvey, name: string): void {
  const bridge = own[name];
  if (bridge === undefined) return;
  const fail = (what: string, hint: string) => new DriverError('failed', `bridge "${name}" ${what}`, hint);
  const otherWith = (test: (theirs: BridgeState) => boolean) =>
    others.find(({ bridges }) => bridges[name] !== undefined && test(bridges[name]));
  if (!bridge.is_up) throw fail('is down', `ip link set ${name} up`);
  const connected = otherWith(({ has_carrier }) => has_carrier);
  if (bridge.uplinks.length > 0 && !bridge.has_carrier)
    throw fail(
      `has no carrier on ${bridge.uplinks.join(', ')}`,
      'bring that interface up, and check its cable',
    );
  if (connected && !bridge.has_carrier)
    throw fail(
      `has no uplink, although it has one on ${connected.node}`,
      `ip link set INTERFACE master ${name}`,
    );
  const larger = otherWith(({ mtu }) => mtu > bridge.mtu);
  if (larger)
    throw fail(
      `has an MTU of ${bridge.mtu}, but of ${larger.bridges[name]!.mtu} on ${larger.node}`,
      'give the bridge and its uplink the same MTU on all nodes',
    );
}

/**
 * Reports a host that is the only one to have, or to lack, the script kvm-vif-bridge. The script cannot be
 * tested without a guest, but such a host is most likely misconfigured.
 */
export function scriptProblems({ own, others }: BridgeSurvey): readonly HostProblem[] {
  const hasScript = (bridges: Bridges): boolean | undefined => Object.values(bridges)[0]?.has_script;
  const has_script = hasScript(own);
  const known = others.filter(({ bridges }) => hasScript(bridges) !== undefined);
  if (has_script === undefined || known.length < (has_script ? 1 : nodes_compared)) return [];
  if (known.some(({ bridges }) => hasScript(bridges) === has_script)) return [];
  return [
    {
      id: 'vif-script',
      kind: 'host-changed',
      severity: 'warning',
      text: `connects guests ${has_script ? 'with' : 'without'} the script kvm-vif-bridge, unlike ${known.map(({ node }) => node).join(' and ')}`,
      remedy: 'Install the script on all nodes of the group, or remove it from all.',
      avoid: true,
    },
  ];
}
