/**
 * Implements `cluster verify`, which checks the configuration, nodes, guests, disks, spare memory and clocks,
 * and changes nothing. Findings appear in the job log and in the result, which is `[success, findings]`. Each
 * finding has Ganeti's format `[type, error code, object type, object name, text]`, followed by the index of
 * its cause if it has one. Only findings of type ERROR make the verification fail.
 *
 * One job runs all checks. Ganeti instead submits separate jobs for the configuration and for the nodes of
 * each group. Those opcodes exist here too for clients that submit them, and their result is true if there is
 * no error.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { clusterHooks } from '../../hooks/declare-hooks.ts';
import { verified } from '../../hooks/hook-subjects.ts';
import type { ProbeReport } from '../../host-problems.ts';
import { name, nullable, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf, needGroup } from '../common/lookup.ts';
import type { Finding, Notice } from './finding.ts';
import { verifyCertificates } from './verify-certificates.ts';
import {
  type NodeReport,
  strandedFinding,
  verifyConfiguration,
  verifyDisks,
  verifyNodes,
  verifyPolicies,
} from './verify-checks.ts';
import { withClockRemedy } from './verify-clocks.ts';
import { verifyFailures } from './verify-failures.ts';
import { verifyMigrationTime } from './verify-migration-time.ts';
import { askNodes, finding_params, node_check_params, reportFindings } from './verify-run.ts';
import { verifyCeph } from './verify-storage.ts';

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
    const { good, findings } = await reportFindings(ctx, given, async () => [
      ...verifyConfiguration(ctx.state),
      ...verifyPolicies(ctx.state),
      ...(await nodeFindings(ctx, await reports(), given.skip_checks)),
    ]);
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
    const { good } = await reportFindings(ctx, given, () => [
      ...verifyConfiguration(ctx.state),
      ...verifyPolicies(ctx.state),
    ]);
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
      nodeFindings(ctx, await reports(), given.skip_checks),
    );
    return good;
  },
};

async function nodeFindings(
  ctx: RunContext,
  reports: readonly NodeReport[],
  skipped: readonly string[],
): Promise<readonly (Finding | Notice)[]> {
  // These checks run immediately, because they compare the reports with the current state and clock.
  const found = [
    ...verifyCertificates(reports, ctx.wall()),
    ...verifyNodes(ctx.state, reports, ctx.wall()).map(withClockRemedy),
    ...reports.flatMap((node) => verifyMigrationTime(ctx.state, node)),
    ...verifyCeph(reports, (node) => ctx.ports.live(node)),
    ...verifyDisks(ctx.state, reports, (node) => ctx.ports.live(node), ctx.wall()),
  ];
  // N+1 is not checked for a single host, because no amount of capacity lets it survive its own failure.
  if (skipped.includes('nplusone_mem') || ctx.state.count('nodes') === 1) return found;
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
    if (ctx.ports.forecast) return [...found, ...verifyFailures(ctx.state, await ctx.ports.forecast(nodes))];
    const stranded = await ctx.ports.placement.report({ type: 'stranded', nodes });
    return [...found, ...stranded.map(strandedFinding)];
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    const { cluster_name } = clusterOf(ctx.state);
    return [
      ...found,
      ['WARNING', 'ENODEN1', 'cluster', cluster_name, `could not check N+1 redundancy: ${error.message}`],
    ];
  }
}
