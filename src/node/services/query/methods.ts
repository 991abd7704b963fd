/** API methods that answer queries, for commands and for the remote API. */

import * as z from 'zod';
import { cluster_key } from '../../../config/keys.ts';
import type { Present } from '../../../ganeti/trial.ts';
import { resourceCommand } from '../../../text/terms.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import { inspectsCluster, needs, readsCluster } from '../../base/api/bearer.ts';
import { clusterMethod, no_params } from '../../base/api/method.ts';
import { readState } from '../../base/api/read-state.ts';
import { version } from '../../base/host/version.ts';
import type { Member } from '../../base/member-types.ts';
import { withArchived } from '../../base/store/archived-jobs.ts';
import { archiveFilter } from '../access/members/archive-filter.ts';
import { query_scopes } from '../access/members/query-scopes.ts';
import { asBearer, reader_schema } from '../access/members/reader.ts';
import { seesJob, visibleState } from '../access/members/visible-state.ts';
import { guardRows } from '../access/token-rows.ts';
import { clusterInfo } from '../rapi/routes/cluster-info.ts';
import { createContext } from './context.ts';
import { type QueryKind, query_kinds, resources } from './fields/index.ts';
import { surveyProviders } from './fields/provider-fields.ts';
import { parseFilter } from './filter-text.ts';
import { surveyGuests } from './guest-details.ts';
import { surveyOs } from './os-survey.ts';
import { fieldsOf, plainRows, prepareQuery } from './query.ts';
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
  /** The filter sees the values without their secrets. */
  filter_redacted: z.boolean().optional(),
  /** Includes the jobs in this node's archive. */
  archived: z.boolean().optional(),
  reader: reader_schema.optional(),
});

/** The query's own errors, as clients are told of them. */
function failure(error: unknown, what: QueryKind): unknown {
  const command = resourceCommand(what);
  if (error instanceof QueryError)
    return new ApiFailure('invalid', error.message, `${command} list-fields to list the available fields`);
  if (error instanceof UnknownNames) return new ApiFailure('not-found', error.message, `${command} list`);
  return error;
}

/** Rows of backups and OS definitions come from the nodes, so those of an unreachable node are missing. */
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

async function answer(member: Member, question: z.output<typeof cells_schema>): Promise<Answer> {
  const { state, env } = member;
  const {
    what,
    fields,
    filter = null,
    names = [],
    stale = false,
    ganeti = false,
    archived = false,
  } = question;
  const who = question.reader && asBearer(question.reader, state);
  const scope = query_scopes.get(what);
  try {
    const wanted = typeof filter === 'string' ? parseFilter(filter) : filter;
    const query = prepareQuery(
      what,
      fields ?? resources[what].whole,
      wanted,
      names,
      question.filter_redacted,
      who && scope?.hidden?.(who),
    );
    const { stale_ms } = await readState(member, stale, query.live);
    const jobs =
      what === 'job' && member.archive
        ? await withArchived(
            state,
            member.archive,
            { names, filter: wanted, all: archived },
            who && archiveFilter(who, wanted),
          )
        : null;
    const { leader, configuration } = member.replica.status();
    const world = {
      state: who && scope ? visibleState(who, scope.tables) : state,
      live: member.liveNodes(),
      lags: member.lags(),
      stale,
      leader,
      voters: configuration.voters,
      wall_s: env.wall_s(),
      ganeti,
      jobs: who && jobs ? jobs.filter(seesJob(who)) : jobs,
    };
    const more = what === 'os' && !stale ? { definitions: await surveyOs(member, world) } : {};
    const providers = what === 'extstorage' && !stale && { providers: await surveyProviders(member, world) };
    const unanswered =
      what === 'export' || what === 'os' || what === 'extstorage' ? unreachableNodes(world) : [];
    // The first run shows which nodes must be asked about their guests. Usually there are none.
    const needed = new Set<string>();
    let found = query.run({
      ...world,
      ...more,
      ...providers,
      guestDetails: (node) => void needed.add(node),
    });
    if (needed.size > 0 && !stale)
      found = query.run({ ...world, guestDetails: await surveyGuests(member, needed) });
    return {
      ...found,
      stale_ms,
      index: state.index,
      ...(unanswered.length > 0 && { unanswered }),
    };
  } catch (error) {
    throw failure(error, what);
  }
}

export const query_methods = {
  /**
   * Rows are plain objects: with every field, or with those of `fields` that the resource has; null where there is no value.
   * `names`: names, uuids or globs; empty: all. Linearizable unless `stale`.
   */
  query: clusterMethod({
    params: z.object({
      ...{ resource: kind, names: names.optional(), fields: fields.optional() },
      ...{ stale, ganeti },
    }),
    access: (who, params, pass) =>
      params.resource === 'cluster'
        ? needs(['cluster'], 'read', 'the cluster')(who, params, pass)
        : needs('*', 'read', 'that query')(who, params, pass),
    async run(
      member,
      { resource, ...rest },
    ): Promise<{ rows: readonly Record<string, unknown>[]; stale_ms: number | null; index: number }> {
      const found = await answer(member, { what: resource, ...rest });
      return { rows: plainRows(found), stale_ms: found.stale_ms, index: found.index };
    },
  }),
  /**
   * As Ganeti answers: cells with a status. `fields` absent: all. `filter`: its wire form, or as people write it. `ganeti`: in
   * its words, mirrored disks are `drbd`.
   */
  query2: clusterMethod({
    params: cells_schema,
    access: guardRows,
    run: answer,
  }),
  /** The cluster as Ganeti tells of it (`/2/info` of the remote API). */
  'cluster.info': clusterMethod({
    params: no_params,
    access: readsCluster,
    async run(member): Promise<Readonly<Record<string, unknown>>> {
      await readState(member, false);
      const master = member.state
        .list('nodes')
        .find((node) => node.member === member.replica.status().leader);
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
  /** What fields there are, or what those named are. */
  'query.fields': clusterMethod({
    params: z.object({ what: kind, fields: fields.optional() }),
    access: (_who, params, pass) => pass(params),
    run: async (_member, { what, fields = null }) => ({ fields: fieldsOf(what, fields) }),
  }),
};
