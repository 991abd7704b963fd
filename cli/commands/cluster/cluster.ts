/** `skein cluster`: create, inspect, change, verify and destroy a cluster. */

import type { Job, JobOp, OpInput } from '../../../src/config/model.ts';
import { fieldsOf, infoOf } from '../../../src/errors/error-info.ts';
import type { Reason } from '../../../src/errors/reasons.ts';
import { releasedReasons } from '../../../src/errors/released-messages.ts';
import { ApiCallError } from '../../../src/node/services/api/api-client.ts';
import { collect } from '../../options/collect.ts';
import {
  addIPolicyOptions,
  type IPolicyOptions,
  ipolicyOf,
  specOptions,
} from '../../options/ipolicy-options.ts';
import { printInfo } from '../../output/info.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { warnOfHostProblems } from '../node/host.ts';
import { registerAcme } from './cluster-acme.ts';
import { type BalanceOptions, balanceCommand, describeBalance } from './cluster-balance.ts';
import { registerBurnin } from './cluster-burnin.ts';
import { type CapacityOptions, capacity } from './cluster-capacity.ts';
import { registerConf } from './cluster-conf.ts';
import { clusterInfoLines } from './cluster-info.ts';
import { readiness } from './cluster-readiness.ts';
import { registerRecover } from './cluster-recover.ts';
import { registerRenumber } from './cluster-renumber.ts';
import { registerSecret } from './cluster-secret.ts';
import { addInitOptions, type InitOptions, initSettings } from './init-settings.ts';
import { listParameters } from './list-parameters.ts';
import { addParameterOptions, parametersOf } from './parameter-options.ts';
import { registerRemoteCommands } from './remote-commands.ts';
import { registerShutdown } from './shutdown.ts';

interface ModifyOptions extends SubmitOptions, IPolicyOptions {
  readonly force?: boolean;
}

async function init(session: Session, name: string, options: InitOptions): Promise<void> {
  const given = initSettings(options);
  const status = await session.call('status', {});
  const params = { cluster_name: name, node_name: options.nodeName ?? status.name, ...given };
  const { uuid, primary_ip } = await session.call('cluster.init', params);
  await warnOfHostProblems(session);
  const node = primary_ip === undefined ? params.node_name : `${params.node_name} (${primary_ip})`;
  if (session.globals.json) session.printJson({ cluster_name: name, uuid });
  else session.print(`Created cluster ${name} on ${node}. Next: skein node add`);
}

function modifyOp(options: ModifyOptions): OpInput {
  const ipolicy = ipolicyOf(options);
  const changes = { ...parametersOf(options, 'modify'), ...(ipolicy === undefined ? {} : { ipolicy }) };
  if (Object.keys(changes).length === 0 && !options.params)
    throw usageError('nothing to change: no parameter was given', 'skein cluster list-parameters');
  return { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...changes, ...(options.force ? { force: true } : {}) };
}

interface VerifyOptions extends SubmitOptions {
  readonly errorCodes?: boolean;
  readonly verbose?: boolean;
  readonly ignoreErrors?: readonly string[];
  readonly nplus1Mem: boolean;
  readonly hvParamAssessment: boolean;
}

function verifyOp(options: VerifyOptions): OpInput {
  const op: Record<string, unknown> & { OP_ID: string } = { OP_ID: 'OP_CLUSTER_VERIFY' };
  if (options.errorCodes) op.error_codes = true;
  if (options.verbose) op.verbose = true;
  if (options.ignoreErrors) op.ignore_errors = options.ignoreErrors;
  const skipped = [
    ...(options.nplus1Mem ? [] : ['nplusone_mem']),
    ...(options.hvParamAssessment ? [] : ['hvparam_assessment']),
  ];
  if (skipped.length > 0) op.skip_checks = skipped;
  return op;
}

/**
 * Prints what a verification found. The result of `op` is a list of findings, or an object that holds this
 * list and a boolean for overall success. Each finding is [severity, error code, kind of object, name of
 * object, text].
 */
function printFindings(
  session: Session,
  op: JobOp | undefined,
  codes: boolean,
  notices: readonly string[],
): ExitStatus {
  const result = op?.result;
  const record = typeof result === 'object' && result !== null ? (result as Record<string, unknown>) : {};
  const lists = [result, ...Object.values(record)];
  const findings = lists.find(
    (list): list is readonly (readonly unknown[])[] =>
      Array.isArray(list) && list.length > 0 && list.every((item) => Array.isArray(item) && item.length >= 4),
  );
  const keyOf = ([type, , kind, name]: readonly unknown[]) => `${type === 'ERROR' ? 0 : 1} ${kind} ${name}`;
  const sorted = (findings ?? []).toSorted((a, b) =>
    keyOf(a).localeCompare(keyOf(b), 'en', { numeric: true }),
  );
  const causeOf = (finding: readonly unknown[]) => (codes ? undefined : findings?.[Number(finding[5])]);
  const effects = Map.groupBy(sorted, causeOf);
  for (const cause of effects.get(undefined) ?? [])
    for (const finding of [cause, ...(effects.get(cause) ?? [])]) {
      const [type, code, kind, name, text] = finding;
      const lead = finding === cause ? `${type}:` : `  - ${type}:`;
      session.print(codes ? [type, code, kind, name, text].join(':') : `${lead} ${kind} ${name}: ${text}`);
    }
  const reasons =
    (fieldsOf(op?.error, 'problems-found')?.causes as readonly Reason[] | undefined) ??
    releasedReasons(sorted.map(([, , , , text]) => String(text)));
  if (!codes) session.troubles.push(...reasons.map((reason) => ({ reason })));
  for (const notice of notices) session.terminal.err(`${notice}\n`);
  const verdict = Object.values(record).find((value) => typeof value === 'boolean');
  const failed =
    verdict === undefined ? (findings ?? []).some(([type]) => type === 'ERROR') : verdict === false;
  if (!codes) session.print(failed ? 'The cluster has errors.' : 'No errors found.');
  if (!codes && failed)
    session.terminal.err(
      'Try: skein repair status to see automatic repairs, or skein instance why NAME for an instance that is not running\n',
    );
  return failed ? exit_status.failure : exit_status.ok;
}

/**
 * Returns the notices of a verification. They appear only in the job's log, with Ganeti's prefix `NOTICE: `.
 */
const noticesOf = ({ ops }: Job): readonly string[] =>
  (ops[0]?.log ?? []).map((entry) => String(entry[3])).filter((line) => line.startsWith('NOTICE: '));

async function verify(session: Session, options: VerifyOptions): Promise<ExitStatus> {
  let found: ExitStatus = exit_status.ok;
  const print = (job: Job): void => {
    const notices = options.verbose ? [] : noticesOf(job);
    found = printFindings(session, job.ops[0], options.errorCodes === true, notices);
  };
  // The job's log repeats the findings, so it is shown only on request.
  const status = await submitJobs(session, [[verifyOp(options)]], options, {
    onSuccess: print,
    show_log: options.verbose === true,
  }).catch((error: unknown) => {
    // A verification runs hooks as root and loads every node, so it is not for readers.
    if (!(error instanceof ApiCallError) || infoOf(error).reason !== 'right-missing') throw error;
    throw new ApiCallError(
      error.code,
      error.message,
      'skein alert list, which shows the problems to readers too',
      infoOf(error),
    );
  });
  return status === exit_status.ok ? found : status;
}

async function destroy(session: Session, sure: boolean, options: SubmitOptions): Promise<ExitStatus> {
  const [row] = await session.query('cluster', [], false);
  const name = String(row?.cluster_name ?? row?.name ?? 'this cluster');
  await confirm(session, `This will destroy cluster ${name} and its whole configuration.`, sure);
  try {
    return await submitJobs(session, [[{ OP_ID: 'OP_CLUSTER_DESTROY' }]], options);
  } catch (error) {
    // The job is deleted with the cluster and the agent restarts, so this error may be the only sign of
    // success.
    if (!(error instanceof ApiCallError) || error.code !== 'no-cluster') throw error;
    if (session.globals.json) session.printJson({ destroyed: name });
    else session.terminal.err(`Destroyed cluster ${name}. This host no longer belongs to a cluster.\n`);
    return exit_status.ok;
  }
}

export const register: Register = (program, wrap) => {
  const cluster = program.command('cluster').description('create, inspect and change the cluster');
  const init_command = addExamples(
    cluster.command('init'),
    'skein cluster init --primary-ip 192.0.2.1 --master-ip 192.0.2.10 prod',
  )
    .description('create a new cluster with this host as its first node')
    .argument('<cluster-name>');
  addInitOptions(init_command).action(
    wrap((session, name: string, options: InitOptions) => init(session, name, options)),
  );
  addExamples(cluster.command('info'), 'skein cluster info')
    .alias('show')
    .description('show the state and the parameters of the cluster')
    .option(
      '--stale',
      'read this node’s copy of the state, which works without a quorum but may be out of date',
    )
    .action(
      wrap((session, options: { readonly stale?: boolean }) =>
        printInfo(session, 'cluster', [], true, options.stale === true, clusterInfoLines),
      ),
    );
  const modify = addExamples(
    cluster.command('modify'),
    { note: 'Set the default size of instances', line: 'skein cluster modify -B memory=2g,vcpus=2' },
    {
      note: 'Tolerate longer network outages before a failover',
      line: 'skein cluster modify --ha lease_ms=30s',
    },
    {
      note: 'Fail over in about 10 seconds, on a reliable network',
      line: 'skein cluster modify --ha profile=fast',
    },
  );
  addSubmitOptions(addIPolicyOptions(addParameterOptions(modify, 'modify'), true))
    .description('change cluster parameters')
    .option('-f, --force', 'set new defaults even if some nodes cannot use them')
    .action(wrap((session, options: ModifyOptions) => submitJobs(session, [[modifyOp(options)]], options)));
  addExamples(cluster.command('list-parameters'), 'skein cluster list-parameters --ha')
    .description('list the cluster and HA parameters with their defaults and meaning')
    .option('--ha', 'list only the HA parameters')
    .action(
      wrap(async (session, options: { readonly ha?: boolean }) =>
        listParameters(session, options.ha === true),
      ),
    );
  addExamples(cluster.command('capacity'), 'skein cluster capacity', {
    note: 'Check whether the cluster survives the failure of two nodes',
    line: 'skein cluster capacity --lost n3,n4',
  })
    .description('show how many more instances fit, and the effect of node failures')
    .option(
      '-t, --disk-template <template>',
      'disk template of the new instances (default: the first enabled one)',
    )
    .option('--pool <name>', 'storage pool of the new instances (default: that of the disk template)')
    .option(
      '--lost <what>',
      'check only this failure: nodes (n3,n4), a failure domain (rack:r7), any N nodes of a group (2), or any domain of a level (rack)',
    )
    .action(wrap((session, options: CapacityOptions) => capacity(session, options)));
  addExamples(cluster.command('readiness'), 'skein cluster readiness')
    .description('show what is done and what is missing before production, with the commands for it')
    .action(wrap((session) => readiness(session)));
  describeBalance(cluster.command('balance')).action(
    wrap((session, options: BalanceOptions) => balanceCommand(session, options)),
  );
  addExamples(cluster.command('show-ispecs-cmd'), 'skein cluster show-ispecs-cmd')
    .description('print the command that sets the current instance policy specs')
    .action(
      wrap(async (session) => {
        const [row = {}] = await session.query('cluster', [], false);
        session.print(`skein cluster modify ${specOptions(row, 'ipolicy')}`);
      }),
    );
  addSubmitOptions(addExamples(cluster.command('verify'), 'skein cluster verify'))
    .description('check the configuration, nodes, instances, disks and redundancy')
    .option('--error-codes', 'print one machine-readable line for each problem')
    .option('-v, --verbose', 'show each check as it runs')
    .option('-I, --ignore-errors <code>', 'report this error code as a warning; can be repeated', collect)
    .option('--no-nplus1-mem', 'skip the N+1 redundancy check')
    .option('--no-hv-param-assessment', 'skip the check of hypervisor parameters')
    .action(wrap((session, options: VerifyOptions) => verify(session, options)));
  addExamples(cluster.command('destroy'), 'skein cluster destroy')
    .description('destroy a cluster that has one node and no instances')
    .option('--yes-do-it', 'do not ask for confirmation')
    .option('--ya-rly', 'same as --yes-do-it')
    .option('-f, --force', 'same as --yes-do-it')
    .action(
      wrap(
        (
          session,
          options: SubmitOptions & {
            readonly yesDoIt?: boolean;
            readonly yaRly?: boolean;
            readonly force?: boolean;
          },
        ) => destroy(session, (options.yesDoIt ?? options.yaRly ?? options.force) === true, options),
      ),
    );
  registerRemoteCommands(cluster, wrap);
  registerConf(cluster, wrap);
  registerSecret(cluster, wrap);
  registerAcme(cluster, wrap);
  registerBurnin(cluster, wrap);
  registerShutdown(cluster, wrap);
  registerRecover(cluster, wrap);
  registerRenumber(cluster, wrap);
};
