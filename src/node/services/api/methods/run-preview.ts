/** Makes a preview of jobs for a user's request. It works on any node, because it submits no job. */
import { isLost } from '../../../../ops/opcodes/common/lookup.ts';
import { opcodes } from '../../../../ops/opcodes/registry.ts';
import { supposedPlacement } from '../../../../ops/planning/placement-queue.ts';
import { createPreview, type PreviewHost } from '../../../../ops/preview/preview.ts';
import type { Preview } from '../../../../ops/preview/preview-types.ts';
import { type ApiContext, ApiFailure } from '../../../base/api/api-server.ts';
import { FairQueue } from '../../../base/api/fair-queue.ts';
import { knownLeader } from '../../../base/api/member-calls.ts';
import type { Member } from '../../../base/member-types.ts';
import { nodeAsker } from '../../../cluster/leader/ask-node.ts';

type Request = Pick<ApiContext, 'caller' | 'pace' | 'signal'>;

const queues = new WeakMap<Member, FairQueue>();

function queueOf(member: Member): FairQueue {
  const refusal = () =>
    new ApiFailure('unavailable', 'too many plans are already being made', 'the same command in a moment');
  if (!queues.has(member)) queues.set(member, new FairQueue({ total: 16, of_caller: 8, refusal }));
  return queues.get(member)!;
}

function hostOf(member: Member, { pace, signal }: Request): PreviewHost {
  const { state, env, placement } = member;
  const live = member.liveNodes();
  return {
    job: 0,
    op: 0,
    state,
    opcodes,
    wall: () => env.wall_s(),
    now_ms: () => env.now_ms(),
    draw: { uuid: () => env.uuid(), random: () => env.random() },
    askNode: nodeAsker(state, member.mesh, () => env.now_ms()),
    supposePlacement: supposedPlacement({
      answer: (view, ask) => placement.answer(view, ask),
      report: (view, ask) => placement.reportApart(view, ask, signal),
    }),
    ports: {
      live: (node) => live.get(node),
      // Only the leader has evidence, but it has some for every node that it has declared lost.
      evidence(uuid) {
        const node = state.get('nodes', uuid);
        return node && isLost(node) ? { kind: 'horizon', text: node.health_reason } : null;
      },
      voters: () => member.replica.status().configuration.voters,
      leader: () => state.list('nodes').find((node) => node.member === knownLeader(member))?.uuid ?? '',
      query: () => Promise.reject(new Error('a preview runs no queries')),
      problems: () => Promise.reject(new Error('a preview verifies nothing')),
    },
    async pace() {
      signal.throwIfAborted();
      await pace();
    },
  };
}

/** Runs one preview at a time. Read the state with the nodes' reports first. */
export function withPreview<T>(
  member: Member,
  request: Request,
  use: (preview: Preview) => Promise<T>,
): Promise<T> {
  const { caller = '', signal } = request;
  return queueOf(member).run(caller, () => use(createPreview(hostOf(member, request))), { signal });
}
