/**
 * Asks every other node directly for the status of its Raft replica, before a cluster recovery. The leader is
 * not involved, because there should be none. This changes nothing, and recover-assessment.ts evaluates the
 * answers.
 */
import * as z from 'zod';
import type { StateView } from '../../../config/api.ts';
import { unseenNodes } from '../../../config/cluster/apply-recover.ts';
import { meta_key } from '../../../config/keys.ts';
import type { ReplicaApi } from '../../../consensus/api.ts';
import type { Env } from '../../../runtime/env.ts';
import type { RecoverLook } from '../../base/api/api-data.ts';
import type { RecoverAnswer } from '../../base/peer-calls.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import type { MemberFile } from '../membership/member-file.ts';
import { judgeRecovery, type RecoverPeer, votersOf } from './recover-assessment.ts';
import { type LastEntry, watchSilence } from './recover-watch.ts';

const ask_timeout_ms = 3_000;
/**
 * Extra time for each node that is not connected. A non-voter has to dial most nodes first, and dials 32 per
 * second even if none answers.
 */
const dial_allowance_ms = 40;

const answer_schema = z.object({
  leader: z.number(),
  term: z.number(),
  last_index: z.number(),
  last_term: z.number(),
  last_time: z.number().nullable(),
  faulty: z.boolean(),
});

export interface SurveyDeps {
  readonly env: Pick<Env, 'wall_s' | 'log'>;
  readonly mesh: Pick<Mesh, 'call' | 'handle' | 'isUp' | 'onPeer'>;
  readonly replica: Pick<ReplicaApi, 'status'>;
  readonly state: StateView;
  readonly file: MemberFile;
  last(): LastEntry;
}

/**
 * Starts answering the surveys of other nodes, and returns a function that surveys them. That function never
 * rejects: nodes that do not answer are reported in its result.
 */
export function serveSurvey(deps: SurveyDeps): () => Promise<RecoverLook> {
  const { mesh, replica, state, file } = deps;
  const silentSince = watchSilence(mesh, deps.env.wall_s);

  function own(): RecoverAnswer {
    const status = replica.status();
    const { index, term, time } = deps.last();
    // Also check the connection, because a non-voter's replica does not notice by itself that its leader is
    // gone.
    const is_reachable = status.leader === file.member || mesh.isUp(status.leader);
    return {
      leader: is_reachable ? status.leader : 0,
      term: status.term,
      last_index: index,
      last_term: term,
      last_time: time,
      faulty: status.faulty.some(({ id }) => id === file.member),
    };
  }
  mesh.handle('recover.ask', async () => own());

  async function ask(name: string, member: number, timeout_ms: number): Promise<RecoverPeer> {
    try {
      const value = await mesh.call(member, 'recover.ask', {}, { timeout_ms });
      return { name, member, answer: answer_schema.parse(value), silent_since: null };
    } catch (error) {
      deps.env.log('info', 'node is unreachable', { name, error: (error as Error).message });
      // A host that has lost its power still appears connected until the connection times out.
      const silent_since = mesh.isUp(member) ? deps.env.wall_s() : silentSince(member);
      return { name, member, answer: null, silent_since };
    }
  }

  return async () => {
    const nodes = state.list('nodes');
    const others = nodes.filter((node) => node.member !== file.member);
    const timeout_ms =
      ask_timeout_ms + dial_allowance_ms * others.filter(({ member }) => !mesh.isUp(member)).length;
    const peers = await Promise.all(others.map(({ name, member }) => ask(name, member, timeout_ms)));
    const { configuration, commit } = replica.status();
    const own_name = nodes.find(({ member }) => member === file.member)?.name ?? file.node_name;
    const self = { name: own_name, member: file.member, answer: own() };
    const voters = votersOf(configuration);
    const nameOf = (uuid: string) => nodes.find((node) => node.uuid === uuid)?.name ?? uuid;
    const unseen = unseenNodes(state.get('meta', meta_key)?.recovery);
    return {
      cluster_name: file.cluster_name,
      name: own_name,
      ...judgeRecovery({ self, configuration, peers }),
      last: deps.last(),
      commit,
      nodes: [{ ...self, silent_since: null }, ...peers].map(({ name, member, answer, silent_since }) => ({
        name,
        voter: voters.includes(member),
        answers: answer !== null,
        silent_since,
        last_index: answer?.last_index ?? null,
      })),
      jobs: state
        .list('jobs')
        .filter((job) => job.end_timestamp === null)
        .map(({ id }) => id),
      instances: state.list('instances').map(({ name, owner, guarded, admin_state }) => ({
        name,
        node: nameOf(owner.node),
        guarded,
        stopped: admin_state !== 'up',
      })),
      unseen: [...unseen].map(([uuid, word]) => ({ name: nameOf(uuid), word })),
    };
  };
}
