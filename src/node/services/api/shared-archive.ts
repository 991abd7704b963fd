/**
 * The archive of jobs as if it were the cluster's. A host lacks what left the state before it joined, or while it was away; jobs are
 * numbered without gaps, so it knows which those are, and asks others. Nothing that they send is kept.
 */
import type { StateView } from '../../../config/api.ts';
import { jobKey, meta_key } from '../../../config/keys.ts';
import type { Job } from '../../../config/model.ts';
import { RpcError } from '../../../mesh/mesh-types.ts';
import type { Env } from '../../../runtime/env.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import type { PeerParams, PeerResult } from '../../base/peer-calls.ts';
import type { JobArchive } from '../../base/store/job-archive.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { job_fields, withProjectName } from '../query/fields/job-fields.ts';
import { compileFilter } from '../query/filter.ts';
import type { QueryFilter } from '../query/types.ts';

/** Archived jobs, wherever they are. */
export interface SharedArchive {
  /** A host that does not answer is a warning in the log. @param ids null: any. @throws when they are too many */
  read(ids: readonly number[] | null, filter: QueryFilter | null): Promise<readonly Job[]>;
}

interface Deps {
  readonly state: StateView;
  readonly mesh: Pick<Mesh, 'call' | 'handle' | 'isUp' | 'isStanding'>;
  readonly env: Pick<Env, 'log'>;
  readonly member: number;
}

const method = 'archive.read';
const most_hosts = 3;
/** How far back a list looks for gaps: about what an archive has room for. */
const most_ids = 100_000;
/** Well within a frame of the mesh. */
const page_bytes = 2 << 20;
const timeout_ms = 10_000;

const fields = new Map(job_fields.map((field) => [field.name, field]));

function matcher(state: StateView, filter: QueryFilter | null): (job: Job) => boolean {
  if (filter === null) return () => true;
  const { holds } = compileFilter(filter, fields);
  return (job) => holds({ ...withProjectName(state, job), archived: true });
}

function firstPage(found: readonly Job[]): PeerResult<typeof method> {
  let count = 0;
  for (let bytes = 0; count < found.length; count++) {
    bytes += Buffer.byteLength(JSON.stringify(found[count]));
    if (bytes > page_bytes && count > 0) break;
  }
  return { jobs: found.slice(0, count), more: found.slice(count).map(({ id }) => id) };
}

/** Also answers the other hosts, from `own` alone. */
export function shareArchive(
  own: Pick<JobArchive, 'read'>,
  { state, mesh, env, member }: Deps,
): SharedArchive {
  mesh.handle(method, async (_from, { ids, filter }) =>
    firstPage(await own.read(ids, matcher(state, filter))),
  );

  /** Who has been a member longest has most. */
  const others = (): readonly number[] =>
    state
      .list('nodes')
      .filter((node) => mesh.isUp(node.member) || (!mesh.isStanding(node.member) && node.health === 'member'))
      .map((node) => node.member)
      .filter((other) => other !== member)
      .sort((a, b) => a - b)
      .slice(0, most_hosts);

  async function ask(other: number, { ids, filter }: PeerParams<typeof method>): Promise<readonly Job[]> {
    const found: Job[] = [];
    try {
      for (let rest = ids; rest.length > 0; ) {
        const page = await mesh.call(other, method, { ids: rest, filter }, { timeout_ms });
        found.push(...page.jobs);
        rest = page.more;
      }
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (error.code === 'invalid')
        throw new ApiFailure('invalid', error.message, "skein job list --archived 'id > NUMBER'");
      env.log('warn', 'cannot read the job archive of another node', {
        member: other,
        error: error.message,
      });
    }
    return found;
  }

  return {
    async read(ids, filter) {
      const last = (state.get('meta', meta_key)?.next_job ?? 1) - 1;
      const asked = ids ?? Array.from({ length: Math.min(last, most_ids) }, (_, back) => last - back);
      const lacking = new Set(
        asked.filter((id) => id <= last && state.get('jobs', jobKey(id)) === undefined),
      );
      const matches = matcher(state, filter);
      let found = await own.read(ids, (job) => {
        lacking.delete(job.id);
        return matches(job);
      });
      for (const other of others()) {
        const theirs = await ask(other, { ids: [...lacking], filter });
        for (const { id } of theirs) lacking.delete(id);
        found = found.concat(theirs);
      }
      return found;
    },
  };
}
