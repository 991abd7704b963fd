/**
 * What the agent does for `skein cluster recover`: checks, stops the replica, keeps a copy, writes the order,
 * and starts anew, where the order is carried out (recover-store.ts). Also how a host stands down when it
 * hears that its cluster was recovered without it: it lays down its replica and the lead, and starts nothing,
 * until an operator has it follow or leave.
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
/** After the answer to whoever asked. */
const exit_delay_ms = 50;

export interface RecoverApiDeps {
  readonly env: Pick<Env, 'after' | 'wall_s' | 'log' | 'fatal'>;
  readonly host: Host;
  member(): Member | null;
  /** `member.json` of a host that stands down. */
  stood(): MemberFile | null;
  /** Closes the running member without handing over: from now on this host has none. */
  stop(): Promise<void>;
  /** A durable copy of log, state and `member.json`; answers where. */
  keepCopy(name: string): Promise<string>;
  exit(code: number): void;
}

/** Why a host stands down, and what to do, in one line. */
export function supersededText({ cluster_name, superseded }: MemberFile): string {
  const { recovered_s = 0, recovered_by = '' } = superseded ?? {};
  const when = recovered_s > 0 ? ` on ${new Date(recovered_s * 1000).toISOString()}` : '';
  const by = recovered_by === '' ? '' : ` by ${recovered_by}`;
  return `cluster ${cluster_name} was recovered without this host${when}${by}: this host no longer takes part in the cluster`;
}

export const superseded_next =
  'to rejoin and keep the instances running: skein cluster recover --follow; or skein node leave --force, then skein join TOKEN';

/** After a recovery: who is not back, and what that means. */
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
 * What to do at each greeting of a later generation: at the first that finds a member here, this host stands
 * down.
 */
export function onSuperseded(deps: RecoverApiDeps): (theirs: ClusterGeneration) => void {
  let begun = false;
  return (theirs) => {
    const member = deps.member();
    // The mesh is heard before its member has started: the next greeting says it again.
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
    // Those of the later generation: whoever follows begins without any state.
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

/** From here on there is no member: whatever becomes of it, the next start finds out. */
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
  /** What `cluster recover` would do here, and whether it may; asks every node directly, changes nothing. */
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
        // Of two survivors recovered apart neither is taken for the other: the later one counts.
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
