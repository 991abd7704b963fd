/**
 * The API methods for `skein cluster recover`, which forces a cluster that has lost its majority to continue
 * from one host, as a new "generation". The agent checks that a recovery is allowed, stops the Raft replica,
 * copies its data, records the request in `member.json` and restarts. The recovery is then carried out during
 * the start (recover-store.ts).
 *
 * This file also handles a host that learns that its cluster was recovered without it. That host "stands
 * down": it stops its replica, gives up any leadership and starts nothing until an operator makes it follow
 * the recovery (rejoin the new generation) or leave the cluster.
 */
import * as z from 'zod';
import type { StateView } from '../../../config/api.ts';
import { unseenNodes } from '../../../config/cluster/apply-recover.ts';
import { meta_key } from '../../../config/keys.ts';
import type { ClusterGeneration } from '../../../mesh/mesh-types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { RecoverLook } from '../../base/api/api-data.ts';
import { ApiFailure, type ApiHandler } from '../../base/api/api-server.ts';
import { bindMethods, hostMethod, no_params } from '../../base/api/method.ts';
import type { Host } from '../../base/host/host.ts';
import type { Member } from '../../base/member-types.ts';
import { type MemberFile, writeMemberFile } from '../membership/member-file.ts';
import { orderFollow, orderRecovery } from './recover-store.ts';

const word_timeout_ms = 15_000;
/** The agent exits after this delay, so that the answer reaches the caller first. */
const exit_delay_ms = 50;

export interface RecoverApiDeps {
  readonly env: Pick<Env, 'after' | 'wall_s' | 'log' | 'fatal'>;
  readonly host: Host;
  member(): Member | null;
  /** Returns the content of `member.json` if this host has stood down, and otherwise null. */
  stood(): MemberFile | null;
  /** Closes the running member without handing over the leadership. `member` returns null afterwards. */
  stop(): Promise<void>;
  /** Makes a durable copy of the Raft log, the state and `member.json`, and resolves with its path. */
  keepCopy(name: string): Promise<string>;
  exit(code: number): void;
}

/** Returns a one-line explanation of why this host has stood down. */
export function supersededText({ cluster_name, superseded }: MemberFile): string {
  const { recovered_s = 0, recovered_by = '' } = superseded ?? {};
  const when = recovered_s > 0 ? ` on ${new Date(recovered_s * 1000).toISOString()}` : '';
  const by = recovered_by === '' ? '' : ` by ${recovered_by}`;
  return `cluster ${cluster_name} was recovered without this host${when}${by}: this host no longer takes part in the cluster`;
}

export const superseded_next =
  'to rejoin and keep the instances running: skein cluster recover --follow; or skein node leave --force, then skein join TOKEN';

/**
 * Returns a warning about the nodes that have neither returned since a recovery nor been confirmed to be off.
 */
export function unseenWarnings(state: StateView): readonly string[] {
  const unseen = unseenNodes(state.get('meta', meta_key)?.recovery);
  const silent = [...unseen].filter(([, word]) => !word);
  if (silent.length === 0) return [];
  const names = silent
    .map(([uuid]) => state.get('nodes', uuid)?.name ?? uuid)
    .sort()
    .join(', ');
  return [
    `not seen since the cluster was recovered: ${names}; their instances do not fail over until the nodes rejoin or you confirm that they are powered off: skein cluster recover --off NODE`,
  ];
}

/**
 * Returns the handler for contact from a peer of a later generation. The first contact while a member is
 * running makes this host stand down.
 */
export function onSuperseded(deps: RecoverApiDeps): (theirs: ClusterGeneration) => void {
  let begun = false;
  return (theirs) => {
    const member = deps.member();
    // The mesh accepts peers before the member has started. Such a contact can be ignored, because the peer
    // will connect again.
    if (begun || member === null) return;
    begun = true;
    standDown(deps, member, theirs).catch((error: Error) =>
      deps.env.fatal(`this host cannot leave the old cluster generation: ${error.message}`, error),
    );
  };
}

async function standDown(deps: RecoverApiDeps, member: Member, theirs: ClusterGeneration): Promise<void> {
  const nodes = member.state.list('nodes');
  const known = nodes.map((node) => ({
    member: node.member,
    peer_id: node.peer_id,
    addresses: [...node.addresses],
  }));
  const file = {
    ...member.file,
    superseded: theirs,
    // Save the latest known peers. A host that follows the recovery starts without any state, and needs them
    // to find the cluster.
    peers: known.length > 0 ? known : member.file.peers,
  };
  deps.env.log('error', supersededText(file), { next: superseded_next, ...theirs });
  await deps.stop();
  await writeMemberFile(deps.host.membership, file);
  deps.exit(0);
}

function checkName(given: string, name: string): void {
  if (given === name) return;
  throw new ApiFailure(
    'invalid',
    `the name of this cluster is ${name}, not ${given}`,
    'type the name of the cluster',
  );
}

interface Recovery extends RecoverApiDeps {
  /** Whether a recovery is running on this host. */
  changing: boolean;
}

export function recoverMethods(deps: RecoverApiDeps): ReadonlyMap<string, ApiHandler> {
  return bindMethods(recover_methods, { ...deps, changing: false });
}

function running(deps: Recovery): Member {
  const member = deps.member();
  if (member !== null) return member;
  const stood = deps.stood();
  if (stood !== null) throw new ApiFailure('refused', supersededText(stood), superseded_next);
  throw new ApiFailure('no-cluster', 'this host is not in a cluster', 'skein status');
}

async function exclusively<T>(deps: Recovery, act: () => Promise<T>): Promise<T> {
  if (deps.changing)
    throw new ApiFailure('refused', 'a recovery is already running on this host', 'skein status');
  deps.changing = true;
  try {
    return await act();
  } finally {
    deps.changing = false;
  }
}

/**
 * Runs `act` and then exits the agent, whether it succeeds or fails. No member is running afterwards, and the
 * next start finds out from `member.json` what to do.
 */
async function ordered<T>(deps: Recovery, act: () => Promise<T>): Promise<T> {
  try {
    const result = await act();
    deps.env.after(exit_delay_ms, () => deps.exit(0));
    return result;
  } catch (error) {
    deps.env.after(exit_delay_ms, () => deps.exit(1));
    const { message } = error as Error;
    throw new ApiFailure('refused', `the recovery did not start: ${message}`, 'skein status');
  }
}

export const recover_methods = {
  /**
   * Reports whether `cluster recover` is allowed on this host, and what it would do. It asks every node
   * directly, and changes nothing.
   */
  'recover.look': hostMethod({
    params: no_params,
    access: 'root',
    run: (deps: Recovery): Promise<RecoverLook> => running(deps).surveyRecovery(),
  }),
  /**
   * Makes this host the only voter of a new generation of its cluster, after a majority was lost for good.
   * The agent restarts after the answer. `off` names the nodes that the operator confirms to be powered off.
   */
  'cluster.recover': hostMethod({
    params: z.object({ cluster_name: z.string(), off: z.array(z.string()).optional() }),
    help: 'skein cluster recover --help',
    access: 'root',
    run: (deps: Recovery, { cluster_name, off = [] }) =>
      exclusively(deps, async () => {
        const member = running(deps);
        checkName(cluster_name, member.file.cluster_name);
        const look = await member.surveyRecovery();
        if (look.refusal !== null) throw new ApiFailure('refused', look.refusal, look.next);
        const nodes = member.state.list('nodes');
        const words = off.map((name) => {
          const node = nodes.find((one) => one.name === name);
          const answers = look.nodes.some((one) => one.name === name && one.answers);
          if (node !== undefined && !answers) return node.uuid;
          throw new ApiFailure(
            'invalid',
            `node ${name} ${node ? 'is reachable, so it is not powered off' : 'does not exist'}`,
            '',
          );
        });
        const time = deps.env.wall_s();
        const before = Math.max(
          member.file.generation,
          member.state.get('cluster', 'cluster')?.generation ?? 0,
        );
        // The generation is based on the time, so two survivors that are recovered separately get different
        // generations, and the later recovery wins.
        const generation = Math.max(before + 1, Math.floor(time * 1000));
        return ordered(deps, async () => {
          await deps.stop();
          const copy = await deps.keepCopy(`before-generation-${generation}`);
          await orderRecovery(deps.host, member.file, { generation, time, words });
          deps.env.log('warn', 'recovered the cluster on this host: starting a new generation', {
            generation,
            copy,
          });
          return { cluster_name, generation, copy };
        });
      }),
  }),
  /** Rejoins a cluster that was recovered without this host. Guests keep running. */
  'cluster.follow': hostMethod({
    params: z.object({ cluster_name: z.string() }),
    help: 'skein cluster recover --help',
    access: 'root',
    run: (deps: Recovery, { cluster_name }) =>
      exclusively(deps, async () => {
        const stood = deps.stood();
        const of = stood?.superseded;
        if (stood === null || of === undefined) {
          running(deps);
          throw new ApiFailure(
            'refused',
            'this host has not detected a recovery of its cluster',
            'start this host while the host on which you ran the recovery is up and reachable',
          );
        }
        checkName(cluster_name, stood.cluster_name);
        return ordered(deps, async () => {
          const copy = await deps.keepCopy(`before-generation-${of.generation}`);
          await orderFollow(deps.host, stood, of);
          return { cluster_name, generation: of.generation, recovered_by: of.recovered_by, copy };
        });
      }),
  }),
  /** Confirms that a node which has not been seen since the recovery is powered off. */
  'recover.word': hostMethod({
    params: z.object({ node: z.string() }),
    help: 'skein cluster recover --help',
    access: 'root',
    async run(deps: Recovery, { node: name }) {
      const member = running(deps);
      const node = member.state.list('nodes').find((one) => one.name === name);
      if (!node) throw new ApiFailure('not-found', `node ${name} does not exist`, 'skein node list');
      const command = { type: 'node-word', time: deps.env.wall_s(), uuid: node.uuid } as const;
      await member.leader.call('lead.propose', { command }, { timeout_ms: word_timeout_ms, repeat: true });
      return null;
    },
  }),
};
