/** API methods that answer queries, for commands and for the remote API. */

import * as z from 'zod';
import type { PinnedState } from '../../../config/api.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Present } from '../../../ganeti/trial.ts';
import { resourceCommand } from '../../../text/terms.ts';
import { type ApiContext, ApiFailure } from '../../base/api/api-server.ts';
import { inspectsCluster, needs, readsCluster } from '../../base/api/bearer.ts';
import { knownLeader } from '../../base/api/member-calls.ts';
import { clusterMethod, no_params } from '../../base/api/method.ts';
import { releasable, runPaced, runPinned } from '../../base/api/paced.ts';
import { readState } from '../../base/api/read-state.ts';
import type { Pace } from '../../base/api/request-scheduler.ts';
import { version } from '../../base/host/version.ts';
import type { Member } from '../../base/member-types.ts';
import { withArchived } from '../../base/store/archived-jobs.ts';
import { predictionView } from '../../cluster/ha/prediction-view.ts';
import type { TakeoverOf } from '../../cluster/ha/protection.ts';
import { archiveFilter } from '../access/members/archive-filter.ts';
import { query_scopes } from '../access/members/query-scopes.ts';
import { asBearer, reader_schema } from '../access/members/reader.ts';
import { seesJob, visibleState } from '../access/members/visible-state.ts';
import { guardRows } from '../access/token-rows.ts';
import { problemsByInstance } from '../problems/instance-view.ts';
import { clusterInfo } from '../rapi/routes/cluster-info.ts';
import { createContext } from './context.ts';
import { type QueryKind, query_kinds, resources } from './fields/index.ts';
import { surveyProviders } from './fields/provider-fields.ts';
import { parseFilter } from './filter-text.ts';
import { surveyGuests } from './guest-details.ts';
import { surveyOs } from './os-survey.ts';
import { fieldsOf, prepareQuery, takePlainRows } from './query.ts';
import { currentTakeovers, recentTakeovers } from './recent-takeovers.ts';
import type { PreparedQuery } from './resource.ts';
import { type QueryAnswer, QueryError, type QueryWorld, UnknownNames } from './types.ts';

const kind = z.enum(query_kinds);
const names = z.array(z.string()).max(10_000);
const fields = z.array(z.string().max(1_000)).max(1_000);
const stale = z.boolean().optional();
const ganeti = z.boolean().optional();
const cells_schema = z.object({
  what: kind,
  fields: fields.optional(),
  filter: z.union([z.string(), z.array(z.unknown())]).nullish(),
  names: names.optional(),
  stale,
  ganeti,
  /** If true, the filter is applied to the values with their secrets removed. */
  filter_redacted: z.boolean().optional(),
  /** Includes the jobs in this node's archive. */
  archived: z.boolean().optional(),
  reader: reader_schema.optional(),
});

/** Converts an error of the query code to an API error with a hint. */
function failure(error: unknown, what: QueryKind): unknown {
  const command = resourceCommand(what);
  if (error instanceof QueryError)
    return new ApiFailure('invalid', error.message, `${command} list-fields to list the available fields`);
  if (error instanceof UnknownNames) return new ApiFailure('not-found', error.message, `${command} list`);
  return error;
}

/**
 * Returns the names of the nodes without a current report. Rows for exports and OS definitions come from the
 * nodes, so theirs are missing.
 */
function unreachableNodes(world: QueryWorld): readonly string[] {
  const { heard } = createContext(world);
  return world.state.list('nodes').flatMap((node) => (heard(node) ? [] : [node.name]));
}

interface Answer extends QueryAnswer {
  readonly stale_ms: number | null;
  readonly index: number;
  /** The nodes whose rows are missing, because they cannot be reached. */
  readonly unanswered?: readonly string[];
}

type Question = z.output<typeof cells_schema>;

/**
 * Runs the query in slices that let other work proceed. If that run shows that details of guests or a new
 * prediction of failovers are needed, it gets them and runs the query again. Most queries need only one run.
 */
async function runInSlices(
  member: Member,
  query: PreparedQuery,
  world: QueryWorld,
  pace: Pace,
): Promise<QueryAnswer> {
  const needed = new Set<string>();
  const recent = recentTakeovers(member);
  let needs_prediction = false;
  const takeoverOf: TakeoverOf = (instance) => {
    const takeover = recent(instance);
    needs_prediction ||= takeover === undefined;
    return takeover;
  };
  const first_run = releasable(pace);
  let found: QueryAnswer | null = await runPaced(
    query.steps({ ...world, takeoverOf, guestDetails: (node) => void needed.add(node) }),
    first_run.pace,
  );
  if ((needed.size === 0 && !needs_prediction) || world.stale) return found;
  found = null;
  await first_run.release();
  const predicted = needs_prediction ? await currentTakeovers(member) : recent;
  const guestDetails = await surveyGuests(member, needed);
  return runPaced(query.steps({ ...world, takeoverOf: predicted, guestDetails }), pace);
}

/**
 * For the resources `os` and `extstorage`, asks the nodes for their data and adds it to `world`, the input
 * from which the query is answered.
 */
async function surveyed(member: Member, what: QueryKind, world: QueryWorld): Promise<QueryWorld> {
  if (what === 'os' && !world.stale) return { ...world, definitions: await surveyOs(member, world) };
  if (what === 'extstorage' && !world.stale)
    return { ...world, providers: await surveyProviders(member, world) };
  return world;
}

const mentions = (value: unknown, name: string): boolean =>
  Array.isArray(value) ? value.some((item) => mentions(item, name)) : value === name;

async function answer(member: Member, question: Question, { pace }: ApiContext): Promise<Answer> {
  const {
    what,
    fields,
    filter = null,
    names = [],
    stale = false,
    ganeti = false,
    archived = false,
  } = question;
  const { reader } = question;
  const scope = query_scopes.get(what);
  let pinned: PinnedState | undefined;
  try {
    const wanted = typeof filter === 'string' ? parseFilter(filter) : filter;
    if (filter !== null) await pace();
    const query = prepareQuery(
      what,
      fields ?? resources[what].whole,
      wanted,
      names,
      question.filter_redacted,
      reader && scope?.hidden?.(asBearer(reader, member.state)),
    );
    const { stale_ms } = await readState(member, stale, query.live);
    await pace();
    // Pin the state, so that the whole answer reflects one Raft log index although entries are applied
    // between the slices.
    pinned = member.state.pin?.();
    const state = pinned ?? member.state;
    const who = reader && asBearer(reader, state);
    const jobs =
      what === 'job' && member.archive
        ? await withArchived(
            state,
            member.archive,
            { names, filter: wanted, all: archived },
            who && archiveFilter(who, wanted),
            pace,
          )
        : null;
    const { configuration } = member.replica.status();
    const leader = knownLeader(member);
    // The catalogue needs the whole state, also for a reader who sees only a part of it.
    const problems =
      what === 'instance' && !stale && mentions([fields, wanted], 'problems')
        ? await runPinned({ ...predictionView(member), state }, problemsByInstance, pace)
        : null;
    const world = await surveyed(member, what, {
      ...(problems && { problemsOf: (name: string) => problems.get(name)?.map(({ kind }) => kind) ?? [] }),
      state: who && scope ? visibleState(who, scope.tables) : state,
      live: new Map(member.liveNodes()),
      lags: member.lags(),
      stale,
      leader,
      voters: configuration.voters,
      wall_s: member.env.wall_s(),
      held: member.repairHeld(),
      is_member: who !== undefined,
      ganeti,
      jobs: who && jobs ? jobs.filter(seesJob(who)) : jobs,
    });
    const unanswered =
      what === 'export' || what === 'os' || what === 'extstorage' ? unreachableNodes(world) : [];
    return {
      ...(await runInSlices(member, query, world, pace)),
      stale_ms,
      index: state.index,
      ...(unanswered.length > 0 && { unanswered }),
    };
  } catch (error) {
    throw failure(error, what);
  } finally {
    pinned?.release();
  }
}

export const query_methods = {
  /**
   * Runs a query and returns the rows as plain objects. They have every field, or those of `fields` that
   * exist. A missing value is null. `names` selects rows by name, UUID or glob, and an empty list selects
   * all. The read is linearizable unless `stale` is set.
   */
  query: clusterMethod({
    params: z.object({
      resource: kind,
      names: names.optional(),
      fields: fields.optional(),
      stale,
      ganeti,
    }),
    access: (who, params, pass) =>
      params.resource === 'cluster'
        ? needs(['cluster'], 'read', 'the cluster')(who, params, pass)
        : needs('*', 'read', 'that query')(who, params, pass),
    async run(
      member,
      { resource, ...rest },
      ctx,
    ): Promise<{ rows: readonly Record<string, unknown>[]; stale_ms: number | null; index: number }> {
      const found = await answer(member, { what: resource, ...rest }, ctx);
      return { rows: await takePlainRows(found, ctx.pace), stale_ms: found.stale_ms, index: found.index };
    },
  }),
  /**
   * Runs a query and answers in Ganeti's format, in which each cell has a status. Without `fields`, it
   * returns all fields. `filter` may be in the wire format or in the text syntax. With `ganeti`, values use
   * Ganeti's terms: for example, mirrored disks are `drbd`.
   */
  query2: clusterMethod({
    params: cells_schema,
    access: guardRows,
    run: answer,
  }),
  /** Returns the cluster information in Ganeti's format (`/2/info` of the remote API). */
  'cluster.info': clusterMethod({
    params: no_params,
    access: readsCluster,
    async run(member): Promise<Readonly<Record<string, unknown>>> {
      await readState(member, false);
      const master = member.state.list('nodes').find((node) => node.member === knownLeader(member));
      return clusterInfo(member.state.get('cluster', 'cluster')!, master?.name ?? null, version);
    },
  }),
  /** The configuration as it is stored, without jobs and tokens. Linearizable. */
  'config.get': clusterMethod({
    params: no_params,
    access: inspectsCluster,
    async run(member): Promise<Present> {
      const { state } = member;
      await readState(member, false);
      const cluster = state.get('cluster', cluster_key);
      if (cluster === undefined)
        throw new ApiFailure('no-cluster', 'this host has no cluster configuration', 'skein status');
      const [groups, nodes] = [state.list('groups'), state.list('nodes')];
      const [instances, disks] = [state.list('instances'), state.list('disks')];
      return {
        cluster,
        groups,
        nodes,
        instances,
        disks,
        networks: state.list('networks'),
        filters: state.list('filters'),
      };
    },
  }),
  /** Returns the definitions of the named fields, or of all fields of the resource. */
  'query.fields': clusterMethod({
    params: z.object({ what: kind, fields: fields.optional() }),
    access: (_who, params, pass) => pass(params),
    run: async (_member, { what, fields = null }) => ({ fields: fieldsOf(what, fields) }),
  }),
};
