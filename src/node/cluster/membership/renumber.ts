/**
 * Implements `skein cluster renumber`, which gives several nodes new addresses at once. It can start without
 * a quorum: this host dials the others at their new addresses and passes those addresses on, so that all can
 * connect and elect a leader. One Raft entry then records the addresses. Votes and Raft logs are not altered,
 * so a wrong address cannot lose a committed change.
 */

import * as z from 'zod';
import type { Command } from '../../../config/commands.ts';
import type { Node } from '../../../config/model.ts';
import {
  movedTo,
  type NodeAddresses,
  neededIps,
  whyUnfitAddress,
} from '../../../config/nodes/node-addresses.ts';
import { checkIp } from '../../../config/validate.ts';
import { findNamed } from '../../../ops/engine/full-names.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import { needNode, propose } from '../../base/api/member-calls.ts';
import { clusterMethod } from '../../base/api/method.ts';
import type { Member } from '../../base/member-types.ts';

const ip = z.string().refine((text) => checkIp(text) === null, 'expected an IP address');
const wanted_schema = z.object({ node: z.string(), primary_ip: ip, secondary_ip: ip.optional() });

type Wanted = z.infer<typeof wanted_schema>;

interface Move {
  readonly node: Node;
  readonly to: NodeAddresses;
}

export interface Renumbered {
  readonly nodes: readonly Pick<Node, 'name' | 'primary_ip' | 'secondary_ip'>[];
  /** The nodes whose new addresses were recorded although they did not answer. */
  readonly unreachable: readonly string[];
}

const call_timeout_ms = 3_000;
/** How long to keep trying to reach a node. An attempt to dial its old address may have to time out first. */
const reach_ms = 15_000;
const retry_ms = 500;
const election_ms = 30_000;
const help = 'skein cluster renumber --help';

function planMoves(member: Member, wanted: readonly Wanted[]): readonly Move[] {
  const moves = wanted.map(({ node: name, primary_ip, secondary_ip = null }): Move => {
    const node = needNode(member, name);
    return { node, to: movedTo(node, primary_ip, secondary_ip) };
  });
  const after = member.state
    .list('nodes')
    .map((node) => ({ ...node, ...moves.find((move) => move.node.uuid === node.uuid)?.to }));
  for (const move of moves) {
    const { node, to } = move;
    const others = after.filter(({ uuid }) => uuid !== node.uuid);
    const why = moves.some((other) => other !== move && other.node.uuid === node.uuid)
      ? `node ${node.name} is listed twice`
      : whyUnfitAddress(clusterOf(member.state), node, to.primary_ip, others);
    if (why !== null) throw new ApiFailure('invalid', why, help);
  }
  return moves;
}

/**
 * Notifies every node of the new addresses. Returns, for the UUID of each node that answered, those of its
 * new addresses that its host lacks.
 */
async function notifyNodes(
  { env, mesh, state }: Member,
  moves: readonly Move[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const peers = moves.map(({ node, to }) => ({ peer_id: node.peer_id, addresses: to.addresses }));
  const answers = new Map<string, readonly string[]>();
  const end_ms = env.now_ms() + reach_ms;
  async function tell({ uuid, member, name }: Node): Promise<void> {
    const move = moves.find(({ node }) => node.uuid === uuid);
    const params = { peers, ips: move ? neededIps(move.to) : [] };
    while (!signal.aborted && env.now_ms() < end_ms) {
      try {
        answers.set(uuid, await mesh.call(member, 'member.moved', params, { timeout_ms: call_timeout_ms }));
        return;
      } catch (error) {
        env.log('debug', 'cannot tell a node of new addresses', {
          node: name,
          error: (error as Error).message,
        });
        await sleep(env, retry_ms);
      }
    }
  }
  // This host calls itself too, and starts to dial the others at their new addresses when it handles that
  // call.
  await Promise.all(state.list('nodes').map(tell));
  signal.throwIfAborted();
  return answers;
}

/**
 * Builds the commands that set the new addresses. Nodes may swap addresses, but the state machine refuses an
 * address that is in use, so such nodes get a temporary address first.
 */
function commandsOf(moves: readonly Move[], time: number): readonly Command[] {
  const taken = new Set(moves.map(({ to }) => to.primary_ip));
  const set = (uuid: string, changes: Partial<NodeAddresses>): Command => ({
    type: 'node-set',
    time,
    uuid,
    changes,
  });
  const vacating = moves.filter(({ node }) => taken.has(node.primary_ip));
  return [
    // RFC 6666 reserves 100::/64, and the state between the commands of a batch is never visible.
    ...vacating.map(({ node }, at) => set(node.uuid, { primary_ip: `100::${at + 1}` })),
    ...moves.map(({ node, to }) => set(node.uuid, to)),
  ];
}

async function renumber(
  member: Member,
  { nodes, force }: { readonly nodes: readonly Wanted[]; readonly force: boolean },
  { signal }: { readonly signal: AbortSignal },
): Promise<Renumbered> {
  // This host's copy of the state may lack a node that the others have.
  const known = nodes.filter(({ node }) => findNamed(member.state.list('nodes'), node) !== undefined);
  const first = planMoves(member, member.replica.status().leader === 0 && known.length > 0 ? known : nodes);
  const answers = await notifyNodes(member, first, signal);
  for (const { node } of force ? [] : first) {
    const lacked = answers.get(node.uuid) ?? [];
    if (lacked.length > 0)
      throw new ApiFailure(
        'refused',
        `node ${node.name} does not have the address ${lacked.join(' or ')}; nothing was changed`,
        'correct the address, or add it to the host first',
      );
  }
  const silent = (among: readonly Node[]): readonly string[] =>
    among.filter(({ uuid }) => !answers.has(uuid)).map(({ name }) => name);
  await member.readBarrier(election_ms, false).catch(() => {
    throw new ApiFailure(
      'no-quorum',
      `the cluster still has no leader, and nothing was changed; unreachable nodes: ${silent(member.state.list('nodes')).join(', ') || 'none'}`,
      'run skein status on those hosts, and list every node that has a new address',
    );
  });
  const moves = planMoves(member, nodes);
  const unreachable = silent(moves.map(({ node }) => node));
  if (unreachable.length > 0 && !force)
    throw new ApiFailure(
      'unavailable',
      `nothing was changed, because these nodes do not answer at their new addresses: ${unreachable.join(', ')}`,
      'correct the addresses, or add --force if those hosts are switched off',
    );
  const time = member.env.wall_s();
  await propose(member, { type: 'batch', time, commands: commandsOf(moves, time) });
  return {
    nodes: moves.map(({ node, to }) => ({
      name: node.name,
      primary_ip: to.primary_ip,
      secondary_ip: to.secondary_ip,
    })),
    unreachable,
  };
}

export const renumber_methods = {
  'cluster.renumber': clusterMethod({
    params: z.object({ nodes: z.array(wanted_schema).min(1).max(2_000), force: z.boolean().default(false) }),
    access: 'root',
    help,
    run: renumber,
  }),
};
