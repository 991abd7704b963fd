/** The peer calls that only the leader answers, and the relay that forwards lease renewals to it. */

import type { StateView } from '../../../config/api.ts';
import { haParams } from '../../../config/ha/ha-settings.ts';
import { jobKey } from '../../../config/keys.ts';
import type { ReplicaApi } from '../../../consensus/api.ts';
import { tell_wait_every_ms } from '../../../ops/engine/waiting.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';
import type { RequestScheduler } from '../../base/api/request-scheduler.ts';
import type { PeerNote, PeerParams } from '../../base/peer-calls.ts';
import type { ClusterKey } from '../../base/secrets/cluster-key.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import type { LeaderDuties } from '../../start/leader-duties.ts';
import { lagsOf } from './lags.ts';
import { relayMs } from './leader-client.ts';
import { proposeJoin } from './propose-join.ts';
import { createSubmitter } from './submit-jobs.ts';

export interface LeaderMethodsDeps {
  readonly env: Pick<Env, 'after' | 'now_ms' | 'wall_s'>;
  readonly requests: Pick<RequestScheduler, 'run'>;
  readonly state: StateView;
  readonly replica: ReplicaApi;
  readonly mesh: Pick<Mesh, 'call' | 'handle' | 'setRelay'>;
  readonly secrets: Pick<ClusterKey, 'sealJobs'>;
  readonly node_uuid: string;
  /** The agent's name, for messages. */
  readonly name: string;
  /** Returns null while this member is not the leader. */
  duties(): LeaderDuties | null;
  /** See {@link Leadership.takingOver}. */
  takingOver(): Promise<void> | null;
}

class NotLeader extends Error {
  readonly code = 'not-leader';
}

function dutiesOf({ duties, name }: LeaderMethodsDeps): LeaderDuties {
  const current = duties();
  if (!current) throw new NotLeader(`${name} is not the leader`);
  return current;
}

export function serveLeaderMethods(deps: LeaderMethodsDeps): void {
  const { state, replica, mesh, node_uuid, duties } = deps;
  const led = () => dutiesOf(deps);
  /**
   * Calls wait while this newly elected leader is still taking over. If they were refused, the caller would
   * back off for longer than the takeover lasts.
   */
  const afterTakeover = <T>(act: () => Promise<T>): Promise<T> => deps.takingOver()?.then(act) ?? act();

  mesh.handle('lead.read', async (_from, { with_live, repair_of }) => {
    const { index } = await afterTakeover(() => {
      led();
      return replica.readIndex();
    });
    return {
      index,
      live: with_live ? [...(duties()?.live() ?? [])] : null,
      held: duties()?.held() ?? '',
      ...(repair_of !== undefined && { repair: duties()?.explainRepair(repair_of) ?? [] }),
      lags: with_live ? [...lagsOf(replica.status().commit, replica.progress())] : [],
    };
  });
  mesh.handle('lead.propose', (_from, { command }) =>
    afterTakeover(() => {
      const current = led();
      if (command.type !== 'node-join') return current.propose(command);
      const stopped = (): boolean => duties() !== current;
      return proposeJoin(current, state, command, { after: deps.env.after, stopped });
    }),
  );
  mesh.handle('lead.lift-brake', () => led().liftBrake());
  mesh.handle('lead.leave', async (_from, { uuid, boot }) => ({ index: await led().leave(uuid, boot) }));
  mesh.handle('lead.vouch', async (_from, { uuid, ...confirmation }) => {
    await led().vouch(uuid, confirmation);
    return null;
  });
  const submit = createSubmitter(deps, (command) => led().propose(command));
  mesh.handle('lead.submit', (from, params, { signal }) => afterTakeover(() => submit(params, from, signal)));
  mesh.handle('lead.dry-run', async (_from, { requests }) => {
    led();
    const jobs = requests.map(({ op }) => ({ ops: [op], priority: 0, depends: [], reason: [] }));
    const sealed = await deps.secrets.sealJobs(jobs);
    return led().dryRun(requests.map(({ project }, at) => ({ op: sealed[at]!.ops[0]!, project })));
  });
  mesh.handle('lead.renew', async (from, { renewal }) => {
    const grant = await afterTakeover(() => led().granter.renew(renewal));
    const member = state.get('nodes', renewal.node)?.member ?? from;
    if (member !== from) mesh.setRelay(member, from, relayMs(grant));
    return grant;
  });
  mesh.handle('relay.renew', async (from, params) => {
    const status = replica.status();
    if (status.leader === 0 || status.leader === from)
      throw new NotLeader('cannot forward the lease renewal: no other leader is known');
    const grant = await mesh.call(status.leader, 'lead.renew', params, {
      timeout_ms: haParams(state).lease_ms,
    });
    return { ...grant, leader: status.leader };
  });
  mesh.handle('lead.why', async (_from, { job }) => {
    return { why: led().engine.why(job), doing: led().engine.doing(job), wait: led().engine.wait(job) };
  });
  mesh.handle('lead.standings', async () => {
    const { term, standings, votersReason } = led();
    return {
      term,
      leader: state.get('nodes', node_uuid)?.name ?? node_uuid,
      waits_for: votersReason(),
      members: standings(),
    };
  });
  mesh.handle('lead.transfer', async (_from, { to }) => {
    led();
    await replica.transferLeadership(to ?? undefined);
    return null;
  });
  mesh.handle('lead.progress', (_from, params, ctx) => streamProgress(deps, params, ctx));
}

/** Sends a job's progress messages until the caller cancels or this member's term as leader ends. */
function streamProgress(
  deps: LeaderMethodsDeps,
  { job, until_end }: PeerParams<'lead.progress'>,
  ctx: { readonly signal: AbortSignal; note(note: PeerNote<'lead.progress'>): void },
): Promise<{ index: number } | null> {
  const { env, state, replica, duties } = deps;
  const { engine } = dutiesOf(deps);
  if (ctx.signal.aborted) return Promise.resolve(null);
  return new Promise((resolve) => {
    const off = engine.onProgress((note) => {
      if (note.job === job) ctx.note({ op: note.op, step: note.step, ...note.progress });
    });
    // A job that has not started has no steps to report, so periodically report what it is waiting for.
    const reportQueued = (): void => {
      const text = engine.why(job)?.replace(/^waits /, 'waiting ');
      if (text) ctx.note({ op: 0, step: '', text, done: null, total: null, unit: '', eta_s: null });
    };
    const reports = startTask(env, null, { every_ms: tell_wait_every_ms, run: reportQueued });
    const offRole = replica.on('role', () => {
      // A later term has a new job engine. End the stream, so that the caller subscribes again.
      if (duties()?.engine !== engine) finish();
    });
    const hasEnded = () => until_end === true && state.get('jobs', jobKey(job))?.end_timestamp !== null;
    const offApplied = replica.on('applied', () => {
      if (hasEnded()) finish();
    });
    function finish(): void {
      off();
      offApplied();
      reports.stop();
      offRole();
      resolve(hasEnded() ? { index: state.index } : null);
    }
    ctx.signal.addEventListener('abort', finish);
    if (hasEnded()) finish();
  });
}
