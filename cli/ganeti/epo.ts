/**
 * `gnt-cluster epo` (emergency power-off): shuts down the instances of the selected hosts, and then powers
 * the hosts off. With `--on`, it powers them on, and the stopped instances start again automatically. It
 * refuses to power off so many voters that the cluster would lose its quorum, because it could then not power
 * them on again.
 */
import type { Command } from 'commander';
import { type PowerOptions, powerCommand } from '../commands/node/node-power.ts';
import { parseDuration } from '../options/sizes.ts';
import type { Row } from '../output/fields.ts';
import { confirm } from '../runtime/confirm.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../runtime/exit-status.ts';
import type { Wrap } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { type SubmitOptions, submitJobs } from '../runtime/submit.ts';

interface EpoOptions extends SubmitOptions {
  readonly on?: boolean;
  readonly groups?: boolean;
  readonly all?: boolean;
  readonly force?: boolean;
  readonly oobTimeout?: string;
  readonly shutdownTimeout?: string;
  readonly powerDelay?: string;
}

const fields = ['name', 'group', 'master', 'voter', 'offline', 'ndparams', 'bmc'];

/** Returns the selected nodes: the named nodes, the nodes of the named groups, or all nodes. */
async function chosen(
  session: Session,
  names: readonly string[],
  { groups, all }: EpoOptions,
): Promise<readonly Row[]> {
  if (all === true ? names.length > 0 || groups === true : names.length === 0)
    throw usageError('expected node names, --groups with group names, or --all alone', 'only one of them');
  if (!groups) return session.query('node', names, false, fields);
  const found = (await session.query('group', names, false, ['name'])).map(({ name }) => name);
  return (await session.query('node', [], false, fields)).filter(({ group }) => found.includes(group));
}

/**
 * Checks that the cluster can power these nodes off, and later on again.
 * @throws CliError if a node has no power control, or if too few Raft voters would be left to power the nodes
 * on again
 */
async function checkOff(session: Session, off: readonly Row[]): Promise<void> {
  const voters = (await session.query('node', [], false, fields)).filter(({ voter }) => voter === true);
  const left = voters.filter(({ name }) => !off.some((node) => node.name === name));
  if (2 * left.length <= voters.length)
    throw new CliError(
      `${left.length} of ${voters.length} voting nodes would be left: too few for a quorum, so the cluster could not power the nodes on again`,
      'select fewer nodes, or shut down the hosts directly; everything restarts automatically when they are back',
    );
  const without = off.find(({ ndparams, bmc }) => !bmc && !(ndparams as Row).oob_program);
  if (without)
    throw new CliError(
      `node ${without.name} has no out-of-band script`,
      `gnt-node modify --node-parameters oob_program=PATH ${without.name}`,
    );
}

async function epo(session: Session, names: readonly string[], options: EpoOptions): Promise<ExitStatus> {
  const nodes = await chosen(session, names, options);
  const { oobTimeout, powerDelay, shutdownTimeout } = options;
  const power: PowerOptions = {
    ...(options.reason === undefined ? {} : { reason: options.reason }),
    headers: true,
    force: true,
    ignoreStatus: true,
    ...(oobTimeout === undefined ? {} : { oobTimeout }),
    ...(powerDelay === undefined ? {} : { powerDelay }),
  };
  const namesOf = (rows: readonly Row[]) => rows.map(({ name }) => String(name));
  if (options.on) {
    // Skip nodes that are marked offline. An administrator has taken them out of service, and may be working
    // on them.
    const on = namesOf(nodes.filter(({ offline }) => offline !== true));
    if (on.length === 0)
      throw new CliError('all selected nodes are marked offline', 'gnt-node power on NODE');
    return powerCommand(session, 'on', on, power);
  }
  const named = !options.all && !options.groups;
  const off = namesOf(nodes.filter(({ master }) => named || master !== true));
  if (off.length === 0)
    throw new CliError('only the leader was selected, and it is never powered off', 'gnt-node list');
  const master = nodes.find((node) => node.master === true);
  if (named && master)
    throw new CliError(
      `node ${master.name} is the leader and cannot power itself off`,
      'gnt-cluster master-failover on another node first',
    );
  await checkOff(
    session,
    nodes.filter(({ name }) => off.includes(String(name))),
  );
  const instances = await session.query('instance', [], false, ['name', 'pnode', 'admin_state']);
  const running = namesOf(
    instances.filter((row) => row.admin_state === 'up' && off.includes(String(row.pnode))),
  );
  await confirm(
    session,
    `This will shut down ${running.length === 0 ? 'no instances' : running.join(', ')}, and power off ${off.join(', ')}.`,
    options.force === true,
  );
  const timeout =
    shutdownTimeout === undefined
      ? {}
      : { shutdown_timeout: parseDuration(shutdownTimeout, '--shutdown-timeout') };
  const down = off.map((node_name) => [{ OP_ID: 'OP_NODE_GO_DOWN', node_name, time_limit: 0, ...timeout }]);
  const status = await submitJobs(session, down, options);
  return status === exit_status.ok ? powerCommand(session, 'off', off, power) : status;
}

export function addEpo(cluster: Command, wrap: Wrap): void {
  cluster
    .command('epo')
    .description('emergency power-off: shut down the instances of nodes and power the nodes off, or on again')
    .argument('[names...]', 'nodes')
    .option('--on', 'power the nodes on; the instances that were shut down start automatically')
    .option('--groups', 'the names are node groups')
    .option('--all', 'all nodes; the leader is never powered off')
    .option('-f, --force', 'do not ask for confirmation')
    .option('--oob-timeout <seconds>', 'timeout of the out-of-band script for each node (default: 60)')
    .option(
      '--shutdown-timeout <time>',
      'time for the guest to shut down before it is powered off (default: 2m)',
    )
    .option('--power-delay <seconds>', 'delay between powering on two nodes (default: 2)')
    .action(wrap((session, names: string[], options: EpoOptions) => epo(session, names, options)));
}
