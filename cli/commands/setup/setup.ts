/**
 * `skein setup`: creates a cluster with its network, administrator, backups and alerts. It checks its input
 * before the first change, and acts only through the agent. Each part can be repeated, so the same command
 * completes a setup that was interrupted.
 */
import { ApiCallError } from '../../../src/node/services/api/api-client.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, errorText, usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { adminPart } from './admin-part.ts';
import { alertsPart } from './alerts-part.ts';
import { backupsPart } from './backups-part.ts';
import { changeCluster, checkedSettings, createCluster } from './cluster-part.ts';
import { by_dhcp, networkPart } from './network-part.ts';
import { poolParts } from './pools-part.ts';
import {
  ask,
  askAdmin,
  askAlerts,
  askBackups,
  cluster_questions,
  default_hosts,
  host_questions,
  parseHosts,
  proposedAddress,
  type Question,
  withAnswers,
} from './questions.ts';
import { JobFailed } from './run-job.ts';
import {
  addSetupOptions,
  dependent_options,
  none,
  type Part,
  type SetupOptions,
  type Survey,
} from './setup-options.ts';

interface Request {
  readonly cluster_name: string | undefined;
  /** The name that this host's agent reports. */
  readonly host_name: string;
  readonly options: SetupOptions;
  readonly survey: Survey;
}

interface Plan {
  readonly cluster_name: string;
  readonly node_name: string;
  readonly options: SetupOptions;
  readonly cluster: Part;
  readonly node_count: number;
  /** The addresses of the cluster, which guests must not get. */
  readonly addresses: readonly string[];
}

const example = 'skein setup prod';
const token_lifetime_s = 3_600;

async function planNewCluster(session: Session, request: Request): Promise<Plan> {
  const { terminal } = session;
  const {
    survey,
    options: { yes },
  } = request;
  if (!yes && !terminal.stdin_is_tty)
    throw usageError('there is no terminal on which to ask questions', 'the same command with --yes');
  if (yes && request.cluster_name === undefined)
    throw usageError('a new cluster needs a name', `${example} --yes`);
  if (!yes) terminal.err('Press Enter to accept the answer in brackets.\n');
  const cluster_name = request.cluster_name ?? (await ask(terminal, 'Name of the cluster', 'prod'));
  const primaryIp = proposedAddress(survey);
  const of_host = {
    ...(primaryIp && { primaryIp }),
    ...(await withAnswers(terminal, request.options, survey, yes ? [] : host_questions)),
  };
  const settings = await checkedSettings(session, of_host, survey);
  const options = await withAnswers(terminal, of_host, survey, yes ? [] : cluster_questions);
  const node_name = options.nodeName ?? request.host_name;
  if (!yes) terminal.err('\n');
  return {
    cluster_name,
    node_name,
    options: {
      hosts: default_hosts,
      ...(settings.nicparams['mode'] === 'bridged' && { guestAddresses: by_dhcp }),
      ...options,
    },
    cluster: createCluster(session, cluster_name, node_name, settings),
    node_count: 1,
    addresses: [settings.master_ip],
  };
}

/** Returns the questions about the parts that an existing cluster lacks. Enter leaves each of them out. */
async function openQuestions(session: Session): Promise<readonly Question[]> {
  const parts: readonly (readonly [Question, readonly unknown[]])[] = [
    [askAdmin(none), (await session.call('user.list', {})).users],
    [askBackups, await session.query('schedule', [], false, ['name'])],
    [askAlerts, await session.call('alert.target-list', {})],
  ];
  return parts.flatMap(([question, found]) => (found.length === 0 ? question : []));
}

async function planChanges(session: Session, request: Request): Promise<Plan> {
  const [cluster = {}] = await session.query('cluster', [], false);
  const cluster_name = String(cluster.name);
  if ((request.cluster_name?.toLowerCase() ?? cluster_name) !== cluster_name)
    throw new CliError(`this host is already in cluster ${cluster_name}`, `skein setup ${cluster_name}`);
  const nodes = await session.query('node', [], false, ['name', 'pip', 'sip']);
  const node = nodes.find(({ name }) => name === request.host_name) ?? {};
  const asks = session.terminal.stdin_is_tty && Object.keys(request.options).length === 0;
  const options = await withAnswers(
    session.terminal,
    request.options,
    request.survey,
    asks ? await openQuestions(session) : [],
  );
  return {
    cluster_name,
    node_name: request.host_name,
    options,
    cluster: changeCluster(session, options, { cluster, node }, request.survey),
    node_count: nodes.length,
    addresses: [cluster.master_ip, ...nodes.flatMap(({ pip, sip }) => [pip, sip])].map(String),
  };
}

/** Checks the input of the optional parts, and returns those that were asked for, with their names. */
async function optionalParts(
  session: Session,
  plan: Plan,
  survey: Survey,
): Promise<readonly (readonly [string, Part])[]> {
  const isLeftOut = ([key, value]: [string, unknown]): boolean => value === none && key !== 'smtpTls';
  const options: SetupOptions = Object.fromEntries(
    Object.entries(plan.options).filter((entry) => !isLeftOut(entry)),
  );
  const flagOf = (key: string): string => `--${key.replace(/[A-Z]/g, '-$&').toLowerCase()}`;
  for (const [needed, dependents] of Object.entries(dependent_options)) {
    const given = dependents.find((key) => key in options);
    if (given !== undefined && !(needed in options))
      throw usageError(`${flagOf(given)} needs ${flagOf(needed)}`, 'skein setup --help');
  }
  const parts = {
    ...(await poolParts(session, options, survey)),
    network: networkPart(session, options, survey, plan.addresses),
    administrator: adminPart(session, options),
    backups: await backupsPart(session, options, survey, plan.node_name),
    alerts: alertsPart(session, options),
  };
  return Object.entries(parts).flatMap(([name, part]) => (part === null ? [] : [[name, part] as const]));
}

/** Runs a part. If it fails, the error is printed and null is returned, so that the other parts still run. */
async function attempt(session: Session, part: Part): Promise<readonly string[] | null> {
  try {
    return await part();
  } catch (error) {
    if (error instanceof CliError || error instanceof ApiCallError)
      session.terminal.err(errorText(error.message, error.next));
    else if (!(error instanceof JobFailed)) throw error;
    return null;
  }
}

async function joinCommands(session: Session, count: number, secondary: boolean): Promise<readonly string[]> {
  const commands: string[] = [];
  const params = { expires_s: token_lifetime_s, master_capable: true, vm_capable: true };
  while (commands.length < count && !secondary)
    commands.push(`skein join ${(await session.call('token.create', params)).token}`);
  return commands;
}

function nextSteps(join_commands: readonly string[], secondary: boolean): readonly string[] {
  const joining =
    join_commands.length === 0
      ? [`To add a host:          skein node add${secondary ? ' --secondary-ip ADDRESS' : ''}`]
      : [
          'Run one of these commands on each other host. Each works once, within an hour:',
          '',
          ...join_commands.flatMap((line) => [line, '']),
        ];
  return [
    '',
    ...joining,
    'To create a guest:      skein launch debian/13 web1',
    'To see what is missing: skein cluster readiness',
  ];
}

async function setup(session: Session, name: string | undefined, options: SetupOptions): Promise<void> {
  const { in_cluster, name: host_name } = await session.call('status', {});
  const survey = await session.call('host.survey', {});
  const plan = await (in_cluster ? planChanges : planNewCluster)(session, {
    cluster_name: name,
    host_name,
    options,
    survey,
  });
  const missing_hosts = parseHosts(plan.options.hosts ?? '1') - plan.node_count;
  const parts = await optionalParts(session, plan, survey);

  const summary: string[] = [];
  const failed: string[] = [];
  const tell = (lines: readonly string[]): void => {
    summary.push(...lines);
    if (!session.globals.json) session.printLines(lines);
  };
  // Without the cluster, no other part can succeed.
  if (!in_cluster) tell(await plan.cluster());
  for (const [part_name, part] of in_cluster ? [['parameters', plan.cluster] as const, ...parts] : parts) {
    const lines = await attempt(session, part);
    if (lines === null) failed.push(part_name);
    else tell(lines);
  }
  if (summary.length + failed.length === 0)
    tell([`The settings of cluster ${plan.cluster_name} were not changed.`]);
  // With two networks, each token must name the secondary address of its host, which only the user knows.
  const secondary = (options.secondaryIp ?? plan.options.primaryIp) !== plan.options.primaryIp;
  const join_commands = await joinCommands(session, missing_hosts, secondary);
  if (session.globals.json)
    session.printJson({
      cluster_name: plan.cluster_name,
      created: !in_cluster,
      summary,
      failed,
      join_commands,
    });
  else session.printLines(nextSteps(join_commands, secondary));
  if (failed.length > 0)
    throw new CliError(
      `these parts were not set up: ${failed.join(', ')}`,
      'the same command, after you have fixed each error above',
    );
}

export const register: Register = (program, wrap) => {
  const command = addExamples(
    program.command('setup'),
    example,
    { note: 'Without questions', line: 'skein setup --yes --admin alice --backups /mnt/backups prod' },
    { note: 'Add alerts later', line: 'skein setup --alert-mail ops@example.org --smtp mail.example.org' },
  )
    .description(
      'create a cluster, with a few questions and safe defaults; in an existing cluster, change only what the options name',
    )
    .argument('[cluster-name]');
  addSetupOptions(command).action(wrap(setup));
};
