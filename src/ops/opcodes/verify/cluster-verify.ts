/**
 * Implements `cluster verify`, which asks the hosts afresh and reports what the catalogue of problems then
 * finds. It changes nothing. Findings appear in the job log and in the result, which is `[success,
 * findings]`. Each finding has Ganeti's format `[type, error code, object type, object name, text]`, followed
 * by the index of its cause if it has one. Only findings of type ERROR make the verification fail.
 *
 * One job runs all checks. Ganeti instead submits separate jobs for the configuration and for the nodes of
 * each group. Those opcodes exist here too for clients that submit them, and their result is true if there is
 * no error.
 */

import { toStranded } from '../../../placement/redundancy/stranded.ts';
import { named } from '../../../text/names.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { clusterHooks } from '../../hooks/declare-hooks.ts';
import { verified } from '../../hooks/hook-subjects.ts';
import type { ProbeReport } from '../../host-problems.ts';
import { name, nullable, parser } from '../../params.ts';
import type { FailureForecast } from '../../planning/failure-forecast.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf, needGroup } from '../common/lookup.ts';
import type { Finding, NodeReport, Verdict, VerifyAsk } from './finding.ts';
import { askNodes, finding_params, node_check_params, reportFindings } from './verify-run.ts';

const renewal_wait_ms = 2_000;

const parse = parser({ ...finding_params, ...node_check_params, group_name: nullable(name) });
const parseConfig = parser(finding_params);
const parseGroup = parser({ ...finding_params, ...node_check_params, group_name: name });

export const clusterVerify: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_CLUSTER_VERIFY',
  version: 1,
  rights: 'cluster',
  hooks: clusterHooks('cluster-verify', {
    subject: verified,
    pre: 'nobody',
    post: 'nodes',
    failed(result, failures) {
      const [, findings] = result as [boolean, readonly Finding[]];
      const found = failures.map((why): Finding => ['ERROR', 'ENODEHOOKS', 'node', '', why]);
      return [false, [...findings, ...found]];
    },
  }),
  parse,
  summary: (given) => summary('OP_CLUSTER_VERIFY', given.group_name),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, given) {
    const reports = await askNodes(ctx, () => {
      clusterOf(ctx.state);
      return given.group_name === null ? null : needGroup(ctx.state, given.group_name).uuid;
    });
    const { good, findings } = await reportFindings(ctx, given, async () =>
      verify(ctx, 'all', await reports(), given.skip_checks),
    );
    return [good, findings];
  },
};

export const clusterVerifyConfig: Opcode<ReturnType<typeof parseConfig>> = {
  id: 'OP_CLUSTER_VERIFY_CONFIG',
  version: 1,
  rights: 'internal',
  parse: parseConfig,
  summary: () => summary('OP_CLUSTER_VERIFY_CONFIG', null),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, given) {
    const { good } = await reportFindings(ctx, given, () =>
      ctx.ports.problems({ scope: 'configuration', reports: [], stranded: null }),
    );
    return good;
  },
};

export const clusterVerifyGroup: Opcode<ReturnType<typeof parseGroup>> = {
  id: 'OP_CLUSTER_VERIFY_GROUP',
  version: 1,
  rights: 'internal',
  hooks: clusterHooks('cluster-verify', {
    subject: verified,
    pre: 'nobody',
    post: 'nodes',
    failed: () => false,
  }),
  parse: parseGroup,
  summary: (given) => summary('OP_CLUSTER_VERIFY_GROUP', given.group_name),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, given) {
    const reports = await askNodes(ctx, () => needGroup(ctx.state, given.group_name).uuid);
    const { good } = await reportFindings(ctx, given, async () =>
      verify(ctx, 'nodes', await reports(), given.skip_checks),
    );
    return good;
  },
};

/** What the failure of each node would cause. */
interface Redundancy extends Pick<VerifyAsk, 'stranded'> {
  readonly remarks: readonly Verdict[];
}

export function redundancyIn(forecasts: readonly FailureForecast[]): Redundancy {
  // A guest that is not meant to fail over is a choice of the administrator, and no problem.
  const remarks = forecasts
    .filter(({ unprotected }) => unprotected.length > 0)
    .map(({ node, unprotected }): Verdict => {
      const guests = `${counted(unprotected.length, 'instance')} would stay down if it failed`;
      const text = `${guests}: ${named(unprotected)}; see skein ha what-if ${node}`;
      return { line: ['NOTICE', 'ENODEN1', 'node', node, text] };
    });
  return { stranded: forecasts.flatMap(({ node, shortfalls }) => toStranded(node, shortfalls)), remarks };
}

async function checkRedundancy(ctx: RunContext, reports: readonly NodeReport[]): Promise<Redundancy> {
  const nodes = reports.map(({ uuid }) => uuid);
  // The nodes have just repeated their health checks, but placement learns the results only from the next
  // lease renewals. So this waits briefly for them.
  const idsOf = (probes?: ProbeReport): string => probes?.problems.map(({ id }) => id).join() ?? '';
  const hasArrived = (): boolean =>
    reports.every(
      ({ uuid, report }) => !report || idsOf(report.probes) === idsOf(ctx.ports.live(uuid)?.probes),
    );
  if (!hasArrived()) await ctx.until(hasArrived, renewal_wait_ms);
  try {
    if (!ctx.ports.forecast)
      return { stranded: await ctx.ports.placement.report({ type: 'stranded', nodes }), remarks: [] };
    return redundancyIn(await ctx.ports.forecast(nodes));
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    const text = `could not check N+1 redundancy: ${error.message}`;
    const { cluster_name } = clusterOf(ctx.state);
    return { stranded: [], remarks: [{ line: ['WARNING', 'ENODEN1', 'cluster', cluster_name, text] }] };
  }
}

async function verify(
  ctx: RunContext,
  scope: VerifyAsk['scope'],
  reports: readonly NodeReport[],
  skipped: readonly string[],
): Promise<readonly Verdict[]> {
  // N+1 is not checked for a single host, because no amount of capacity lets it survive its own failure.
  const is_skipped = skipped.includes('nplusone_mem') || ctx.state.count('nodes') === 1;
  const { stranded, remarks }: Redundancy = is_skipped
    ? { stranded: null, remarks: [] }
    : await checkRedundancy(ctx, reports);
  const offline = reports
    .filter(({ uuid }) => ctx.state.get('nodes', uuid)?.offline)
    .map(
      ({ name }): Verdict => ({
        line: ['NOTICE', 'ENODERPC', 'node', name, 'is marked offline, and is not checked'],
      }),
    );
  return [...(await ctx.ports.problems({ scope, reports, stranded })), ...offline, ...remarks];
}
