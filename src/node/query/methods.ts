/** API methods that answer queries, for commands and for the remote API. */

import * as z from 'zod';
import { cluster_key } from '../../config/keys.ts';
import { ApiFailure, type ApiHandler } from '../api/api-server.ts';
import type { ApiMethods } from '../api/api-types.ts';
import { methodTable, no_params } from '../api/method-table.ts';
import { readState } from '../api/read-state.ts';
import { version } from '../host/version.ts';
import type { Member } from '../member-types.ts';
import { clusterInfo } from '../rapi/routes/cluster-info.ts';
import { withArchived } from '../store/archived-jobs.ts';
import { createContext } from './context.ts';
import { surveyProviders } from './fields/provider-fields.ts';
import { parseFilter } from './filter-text.ts';
import { surveyGuests } from './guest-details.ts';
import { surveyOs } from './os-survey.ts';
import { fieldsOf, plainRows, prepareQuery } from './query.ts';
import { resources } from './resources.ts';
import {
  QueryError,
  type QueryFilter,
  type QueryKind,
  type QueryWorld,
  query_kinds,
  UnknownNames,
} from './types.ts';

const kind = z.enum(query_kinds);
const names = z.array(z.string()).max(10_000);
const fields = z.array(z.string().max(1_000)).max(1_000);
const stale = z.boolean().optional();
const ganeti = z.boolean().optional();
const rows_schema = z.object({
  ...{ resource: kind, names: names.optional(), fields: fields.optional() },
  ...{ stale, ganeti },
});
const cells_schema = z.object({
  what: kind,
  fields: fields.optional(),
  filter: z.union([z.string(), z.array(z.unknown())]).nullish(),
  names: names.optional(),
  stale,
  ganeti,
  archived: z.boolean().optional(),
});
const fields_schema = z.object({ what: kind, fields: fields.optional() });

interface Question {
  readonly what: QueryKind;
  /** undefined: all that say something of their own. */
  readonly fields: readonly string[] | undefined;
  readonly filter: QueryFilter | string | null;
  readonly names: readonly string[];
  readonly stale: boolean;
  readonly ganeti: boolean;
  readonly archived?: boolean | undefined;
}

/** The query's own errors, as clients are told of them. */
function failure(error: unknown, what: QueryKind): unknown {
  if (error instanceof QueryError)
    return new ApiFailure('invalid', error.message, `skein ${what} list-fields to list the available fields`);
  if (error instanceof UnknownNames) return new ApiFailure('not-found', error.message, `skein ${what} list`);
  return error;
}

/** Rows of backups and OS definitions come from the nodes, so those of an unreachable node are missing. */
function unreachableNodes(world: QueryWorld): readonly string[] {
  const { heard } = createContext(world);
  return world.state.list('nodes').flatMap((node) => (heard(node) ? [] : [node.name]));
}

export function queryMethods(member: Member): ReadonlyMap<string, ApiHandler> {
  const { state, env } = member;
  const { methods, on } = methodTable();

  async function answer({
    what,
    fields,
    filter,
    names,
    stale,
    ganeti,
    archived = false,
  }: Question): Promise<ApiMethods['query2']['result']> {
    try {
      const wanted = typeof filter === 'string' ? parseFilter(filter) : filter;
      const query = prepareQuery(what, fields ?? resources[what].whole, wanted, names);
      const { stale_ms } = await readState(member, stale, query.live);
      const jobs =
        what === 'job' && member.archive
          ? await withArchived(state, member.archive, { names, filter: wanted, all: archived })
          : null;
      const { leader, configuration } = member.replica.status();
      const world = {
        state,
        live: member.liveNodes(),
        lags: member.lags(),
        stale,
        leader,
        voters: configuration.voters,
        wall_s: env.wall_s(),
        ganeti,
        jobs,
      };
      const more = what === 'os' && !stale ? { definitions: await surveyOs(member, world) } : {};
      const providers = what === 'extstorage' &&
        !stale && { providers: await surveyProviders(member, world) };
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

  on('query', rows_schema, async ({ resource, names = [], fields, stale = false, ganeti = false }) => {
    const found = await answer({ what: resource, fields, filter: null, names, stale, ganeti });
    return { rows: plainRows(found), stale_ms: found.stale_ms, index: found.index };
  });

  on(
    'query2',
    cells_schema,
    ({ what, fields, filter = null, names = [], stale = false, ganeti = false, archived }) =>
      answer({ what, fields, filter, names, stale, ganeti, archived }),
  );

  on('cluster.info', no_params, async () => {
    await readState(member, false);
    const master = state.list('nodes').find((node) => node.member === member.replica.status().leader);
    return clusterInfo(state.get('cluster', 'cluster')!, master?.name ?? null, version);
  });

  on('config.get', no_params, async () => {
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
  });

  on('query.fields', fields_schema, async ({ what, fields = null }) => ({ fields: fieldsOf(what, fields) }));
  return methods;
}
