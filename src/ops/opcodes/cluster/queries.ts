/**
 * Ganeti's query opcodes, for scripts that submit queries as jobs. The command line and the remote API run
 * their queries without the job queue. Only the result is recorded, so a new leader repeats an interrupted
 * query.
 */
import { limits } from '../../../config/limits.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { anything, flag, listOf, name, nullable, oneOf, optional, parser } from '../../params.ts';
import { awaitNodeReports } from '../../planning/await-node-reports.ts';
import type { OpRights } from '../../rights.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError, type Question } from '../../types.ts';

/**
 * The resources that can be queried, as in Ganeti. None of them grows with the number of instances, or
 * reveals anything about an instance.
 */
const what = oneOf('cluster', 'os', 'extstorage');
const fields = listOf(name, 100);

async function ask(ctx: RunContext, question: Question): Promise<unknown> {
  // Without the reports of the nodes, a new leader would list every OS definition or storage provider as
  // invalid.
  if ('filter' in question && question.what !== 'cluster')
    await awaitNodeReports(ctx, () =>
      ctx.state
        .list('nodes')
        .filter((node) => !node.offline && node.health === 'member')
        .map(({ uuid }) => uuid),
    );
  const answer = await ctx.ports.query(question);
  const { length } = JSON.stringify(answer);
  if (length <= limits.query_result_chars) return answer;
  throw new OpError(
    'OpExecError',
    `the result has ${length} characters: a job result is limited to ${limits.query_result_chars}; request fewer fields or objects, or use /2/query or /2/info`,
    'wrong_input',
  );
}

/**
 * An API token can read the results of its own jobs, so a query needs the right to read the cluster in
 * addition to the right to modify it.
 */
const reads_cluster: OpRights = {
  public: false,
  permit(check, op) {
    for (const verb of ['modify', 'read'] as const) check.needAll('cluster', verb, op.OP_ID);
    return op;
  },
};

function query<P extends object>(
  id: string,
  parse: Opcode<P>['parse'],
  run: (ctx: RunContext, given: P) => Promise<unknown>,
  rights: OpRights = reads_cluster,
): Opcode<P> {
  const about = (given: P) => ('what' in given ? String(given.what) : null);
  return {
    id,
    version: 1,
    rights,
    parse,
    summary: (given) => summary(id, about(given)),
    locks: () => [],
    run,
  };
}

/** Returns the same result as `/2/query/RESOURCE`. */
export const queryCells = query(
  'OP_QUERY',
  parser({
    what,
    fields,
    qfilter: nullable(listOf(anything, 1_000)),
    use_locking: { ...optional(flag, false), unused: true },
  }),
  (ctx, { what, fields, qfilter }) => ask(ctx, { form: 'cells', what, fields, filter: qfilter }),
);

/** Returns the same result as `/2/query/RESOURCE/fields`. */
export const queryFields = query(
  'OP_QUERY_FIELDS',
  parser({ what, fields: nullable(fields) }),
  (ctx, given) => ask(ctx, { form: 'fields', ...given }),
  'internal',
);

/** Returns the same result as `/2/info`. */
export const clusterQuery = query('OP_CLUSTER_QUERY', parser({}), (ctx) => ask(ctx, { form: 'info' }));

/** Returns a value for each requested field. */
export const clusterConfigQuery = query(
  'OP_CLUSTER_CONFIG_QUERY',
  parser({ output_fields: fields }),
  async (ctx, given) => {
    const rows = await ask(ctx, {
      form: 'values',
      what: 'cluster',
      fields: given.output_fields,
      filter: null,
    });
    return (rows as readonly unknown[])[0];
  },
);

/**
 * Returns a row for each OS definition. Hidden, blacklisted and invalid definitions are included only if the
 * field `hidden`, `blacklisted` or `valid`, respectively, is requested.
 */
export const osDiagnose = query(
  'OP_OS_DIAGNOSE',
  parser({ output_fields: fields, names: optional(listOf(name, 100), []) }),
  (ctx, { output_fields, names }) => {
    const usable = {
      hidden: ['!', ['?', 'hidden']],
      blacklisted: ['!', ['?', 'blacklisted']],
      valid: ['?', 'valid'],
    };
    const unasked = Object.entries(usable).filter(([field]) => !output_fields.includes(field));
    const named = names.length === 0 ? [] : [['|', ...names.map((one) => ['==', 'name', one])]];
    const filter = ['&', ...named, ...unasked.map(([, condition]) => condition)];
    return ask(ctx, { form: 'values', what: 'os', fields: output_fields, filter });
  },
);

/** Returns a row for each external storage provider. */
export const extStorageDiagnose = query(
  'OP_EXT_STORAGE_DIAGNOSE',
  parser({ output_fields: fields, names: optional(listOf(name, 100), []) }),
  (ctx, { output_fields, names }) => {
    const filter = names.length === 0 ? null : ['|', ...names.map((one) => ['==', 'name', one])];
    return ask(ctx, { form: 'values', what: 'extstorage', fields: output_fields, filter });
  },
);
