/**
 * Presents the job archives of the hosts as one archive of the cluster. A host lacks the jobs that were
 * archived before it joined or while it was away. Job IDs have no gaps, so it knows which jobs it lacks, and
 * asks other hosts for them. It does not store their answers.
 */
import type { StateView } from '../../../config/api.ts';
import { jobKey, meta_key } from '../../../config/keys.ts';
import type { Job } from '../../../config/model.ts';
import { RpcError } from '../../../mesh/mesh-types.ts';
import type { Env } from '../../../runtime/env.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import { runPaced, type Steps, sizeOf } from '../../base/api/paced.ts';
import {
  Overloaded,
  type Pace,
  peerCaller,
  type RequestScheduler,
  unpaced,
} from '../../base/api/request-scheduler.ts';
import type { PeerParams, PeerResult } from '../../base/peer-calls.ts';
import type { JobArchive } from '../../base/store/job-archive.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { job_fields, withProjectName } from '../query/fields/job-fields.ts';
import { compileFilter } from '../query/filter.ts';
import type { QueryFilter } from '../query/types.ts';

/** Reads archived jobs from this host and from others. */
export interface SharedArchive {
  /**
   * Returns the archived jobs that match. A host that does not answer only causes a warning in the agent's
   * log.
   * @param ids The job IDs, or null for all jobs.
   * @throws If too many jobs match.
   */
  read(ids: readonly number[] | null, filter: QueryFilter | null, pace?: Pace): Promise<readonly Job[]>;
}

interface Deps {
  readonly state: StateView;
  readonly mesh: Pick<Mesh, 'call' | 'handle' | 'isUp' | 'isStanding'>;
  readonly env: Pick<Env, 'log'>;
  readonly member: number;
  readonly requests: Pick<RequestScheduler, 'run'>;
}

const method = 'archive.read';
const max_hosts = 3;
/** How many recent job IDs a listing checks for gaps. It is about the capacity of an archive. */
const max_ids = 100_000;
const ids_per_step = 512;
/** The memory that one number takes in a set. */
const id_bytes = 32;
/** The size of one page of jobs. It is well below the frame size limit of the mesh. */
const page_bytes = 2 << 20;
const timeout_ms = 10_000;

const fields = new Map(job_fields.map((field) => [field.name, field]));

function matcher(
  state: StateView,
  filter: QueryFilter | null,
  pace: Pace,
): (job: Job) => boolean | Promise<boolean> {
  if (filter === null) return () => true;
  const { test } = compileFilter(filter, fields);
  return (job) => runPaced(test({ ...withProjectName(state, job), archived: true }), pace);
}

/**
 * Returns the IDs of the jobs that are no longer in the state.
 * @param ids The IDs to check, or null for the newest `max_ids`.
 */
function* archivedIds(state: StateView, ids: readonly number[] | null): Steps<Set<number>> {
  const last = (state.get('meta', meta_key)?.next_job ?? 1) - 1;
  const gone = new Set<number>();
  const count = ids?.length ?? Math.min(last, max_ids);
  for (let at = 0; at < count; at += 1) {
    const id = ids?.[at] ?? last - at;
    if (id <= last && state.get('jobs', jobKey(id)) === undefined) gone.add(id);
    if (at % ids_per_step === ids_per_step - 1) yield ids_per_step * id_bytes;
  }
  return gone;
}

function* firstPage(found: readonly Job[]): Steps<PeerResult<typeof method>> {
  let count = 0;
  for (let bytes = 0; count < found.length; count++) {
    bytes += Buffer.byteLength(JSON.stringify(found[count]));
    if (bytes > page_bytes && count > 0) break;
    yield 0;
  }
  return { jobs: found.slice(0, count), more: found.slice(count).map(({ id }) => id) };
}

/**
 * Creates the shared archive. It also answers the requests of other hosts, using only this host's archive
 * `own`.
 */
export function shareArchive(
  own: Pick<JobArchive, 'read'>,
  { state, mesh, env, member, requests }: Deps,
): SharedArchive {
  mesh.handle(method, (from, { ids, filter }, { signal }) =>
    requests.run(peerCaller(from), signal, async (pace) =>
      runPaced(firstPage(await own.read(ids, matcher(state, filter, pace), pace)), pace),
    ),
  );

  /**
   * Returns the Raft member IDs of the hosts to ask. The hosts that joined earliest come first, because their
   * archives are the most complete.
   */
  const others = (): readonly number[] =>
    state
      .list('nodes')
      .filter((node) => mesh.isUp(node.member) || (!mesh.isStanding(node.member) && node.health === 'member'))
      .map((node) => node.member)
      .filter((other) => other !== member)
      .sort((a, b) => a - b)
      .slice(0, max_hosts);

  async function ask(
    other: number,
    { ids, filter }: PeerParams<typeof method>,
    pace: Pace,
  ): Promise<readonly Job[]> {
    const found: Job[] = [];
    try {
      for (let rest = ids; rest.length > 0;) {
        const page = await mesh.call(other, method, { ids: rest, filter }, { timeout_ms });
        found.push(...page.jobs);
        rest = page.more;
        await pace(sizeOf(page.jobs) / 2);
      }
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (error.code === 'invalid')
        throw new ApiFailure('invalid', error.message, "skein job list --archived 'id > NUMBER'");
      // A busy node will soon answer again, unlike one that is down. Fail the request instead of returning an
      // incomplete list.
      if (error.code === 'remote-busy') throw new Overloaded('a node with archived jobs is too busy', false);
      env.log('warn', 'cannot read the job archive of another node', {
        member: other,
        error: error.message,
      });
    }
    return found;
  }

  return {
    async read(ids, filter, pace = unpaced) {
      const lacking = await runPaced(archivedIds(state, ids), pace);
      const matches = matcher(state, filter, pace);
      const isWanted = (job: Job): boolean | Promise<boolean> => {
        lacking.delete(job.id);
        return matches(job);
      };
      let found = await own.read(ids, isWanted, pace);
      for (const other of others()) {
        const theirs = await ask(other, { ids: [...lacking], filter }, pace);
        for (const { id } of theirs) lacking.delete(id);
        found = found.concat(theirs);
      }
      return found;
    },
  };
}
