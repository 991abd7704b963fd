/**
 * Commands that run something on the hosts: `cluster command`, `cluster copyfile` and
 * `node restricted-command`.
 */
import { resolve } from 'node:path';
import type { Command } from 'commander';
import type { Job } from '../../../src/config/model.ts';
import { collect } from '../../options/collect.ts';
import { parseWhole } from '../../options/key-values.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface Choice {
  readonly node?: readonly string[];
  readonly nodeGroup?: string;
}

interface CommandOptions extends Choice {
  readonly showMachineNames?: boolean;
  readonly failureOnly?: boolean;
  readonly timeout: string;
}

/** The number of nodes that are contacted in parallel. */
const at_once = 10;
const ruler = '------------------------------------------------';

/**
 * Returns the names of the selected nodes that are not marked offline. This host comes last, in case the
 * command takes it down.
 */
async function chosenNodes(session: Session, { node = [], nodeGroup }: Choice): Promise<readonly string[]> {
  const rows = await session.query('node', node, false, ['name', 'offline', 'group']);
  const [group] = nodeGroup === undefined ? [] : await session.query('group', [nodeGroup], false, ['name']);
  const meant = rows.filter((row) => nodeGroup === undefined || row.group === group?.name);
  if (meant.length === 0 && rows.length > 0)
    throw usageError(`none of the selected nodes is in group ${nodeGroup}`, 'skein node list -o name,group');
  const offline = meant.filter((row) => row.offline === true).map(({ name }) => name);
  if (offline.length > 0) session.terminal.err(`Note: skipping offline node(s): ${offline.join(', ')}\n`);
  const names = meant.filter((row) => row.offline !== true).map(({ name }) => String(name));
  if (names.length === 0) throw usageError('no online node was selected', 'skein node list');
  const { name: own } = await session.call('status', {});
  return [...names.filter((name) => name !== own), ...names.filter((name) => name === own)];
}

/**
 * Runs `act` for each name, `width` at a time. The last name starts only after all others have ended. `show`
 * gets each result or error, in the order of `names`.
 */
async function forEach<T>(
  names: readonly string[],
  width: number,
  act: (name: string) => Promise<T>,
  show: (name: string, outcome: T | Error) => void,
): Promise<void> {
  const outcomes = new Map<string, T | Error>();
  let shown = 0;
  const run = async (name: string): Promise<void> => {
    outcomes.set(name, await act(name).catch((error: Error) => error));
    for (; outcomes.has(names[shown] ?? ''); shown++) show(names[shown]!, outcomes.get(names[shown]!)!);
  };
  const waiting = names.slice(0, -1);
  const worker = async (): Promise<void> => {
    for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) await run(name);
  };
  await Promise.all(Array.from({ length: width }, worker));
  await run(names.at(-1)!);
}

async function command(
  session: Session,
  words: readonly string[],
  options: CommandOptions,
): Promise<ExitStatus> {
  const timeout_s = parseWhole(options.timeout, '--timeout', 1);
  const line = words.join(' ');
  let status: ExitStatus = exit_status.ok;
  const ask = (node: string) =>
    session.call('node.command', { node, command: line, timeout_s }, { timeout_ms: null });
  // `gnt-cluster command` runs on one node at a time, as in Ganeti. Users who restart a service with it rely
  // on that.
  const width = session.globals.ganeti ? 1 : at_once;
  await forEach(await chosenNodes(session, options), width, ask, (name, outcome) => {
    const failed = outcome instanceof Error;
    if (failed) status = exit_status.failure;
    // Ganeti also reports an unreachable node with the return code 255.
    const { code, output } = failed ? { code: 255, output: outcome.message } : outcome;
    if (options.failureOnly && code === 0) return;
    session.print(ruler);
    printOutput(session, 'node', name, output, options.showMachineNames);
    session.print(`return code = ${code}`);
  });
  return status;
}

function printOutput(session: Session, word: string, name: string, output: string, each_line = false): void {
  const text = output.replace(/\n$/, '');
  if (each_line) session.printLines(text === '' ? [] : text.split('\n').map((one) => `${name}: ${one}`));
  else session.print(`${word}: ${name}\n${text}`);
}

async function copyFile(session: Session, file: string, choice: Choice): Promise<ExitStatus> {
  const path = resolve(session.terminal.cwd, file);
  const { name: own } = await session.call('status', {});
  const names = (await chosenNodes(session, choice)).filter((name) => name !== own);
  if (names.length === 0) return exit_status.ok;
  let status: ExitStatus = exit_status.ok;
  const copy = (node: string) => session.call('node.copy-file', { node, path }, { timeout_ms: null });
  await forEach(names, at_once, copy, (name, outcome) => {
    if (!(outcome instanceof Error)) return;
    status = exit_status.failure;
    session.terminal.err(`Copy of file ${path} to node ${name} failed: ${outcome.message}\n`);
  });
  return status;
}

function addChoice(made: Command): Command {
  return made
    .option('-n, --node <node>', 'only this node; can be repeated', collect)
    .option('-g, --node-group <group>', 'only nodes of this group');
}

export function registerRemoteCommands(cluster: Command, wrap: Wrap): void {
  // Options that follow the first word of the shell command belong to that command, and not to `skein`.
  cluster.enablePositionalOptions();
  addChoice(addExamples(cluster.command('command'), 'skein cluster command -M uptime'))
    .description('run a shell command as root on all nodes; only the end of a long output is shown')
    .argument('<command...>')
    .option('-M, --show-machine-names', 'prefix each line with the node name')
    .option('--failure-only', 'show only the nodes where the command failed')
    .option('--timeout <seconds>', 'kill the command after this many seconds', '600')
    .passThroughOptions()
    .action(wrap((session, words: string[], options: CommandOptions) => command(session, words, options)));
  addChoice(addExamples(cluster.command('copyfile'), 'skein cluster copyfile /etc/hosts'))
    .description('copy a file from this host to the same path on all nodes')
    .argument('<file>')
    .option('--use-replication-network', 'accepted for compatibility with Ganeti; has no effect')
    .action(wrap((session, file: string, choice: Choice) => copyFile(session, file, choice)));
}

interface RestrictedOptions extends SubmitOptions {
  readonly nodeGroup?: string;
  readonly showMachineNames?: boolean;
  readonly sync?: boolean;
}

async function restricted(
  session: Session,
  name: string,
  named: readonly string[],
  options: RestrictedOptions,
): Promise<ExitStatus> {
  if (named.length === 0 && options.nodeGroup === undefined)
    throw usageError('no node was given', `skein node restricted-command ${name} NODE, or -g GROUP`);
  const { nodeGroup } = options;
  const choice = { node: named, ...(nodeGroup === undefined ? {} : { nodeGroup }) };
  const nodes = [...(await chosenNodes(session, choice))].sort();
  let found: ExitStatus = exit_status.ok;
  const onSuccess = ({ ops }: Job): void => {
    for (const [at, [ran, text]] of (ops[0]!.result as readonly (readonly [boolean, string])[]).entries()) {
      if (at > 0) session.print(ruler);
      if (ran) printOutput(session, 'Node', nodes[at]!, text, options.showMachineNames);
      else {
        found = exit_status.failure;
        session.terminal.err(`${text}\n`);
      }
    }
  };
  const op = { OP_ID: 'OP_RESTRICTED_COMMAND', command: name, nodes, use_locking: options.sync === true };
  const status = await submitJobs(session, [[op]], options, { onSuccess });
  return status === exit_status.ok ? found : status;
}

export function registerRestricted(node: Command, wrap: Wrap): void {
  addSubmitOptions(
    addExamples(node.command('restricted-command'), 'skein node restricted-command check-raid n2 n3'),
  )
    .description('run a script from /etc/ganeti/restricted-commands on nodes')
    .argument('<name>')
    .argument('[nodes...]')
    .option('-g, --node-group <group>', 'only nodes of this group')
    .option('-M, --show-machine-names', 'prefix each line with the node name')
    .option('--sync', 'lock the nodes, so that no other job changes them meanwhile')
    .action(
      wrap((session, name: string, nodes: string[], options: RestrictedOptions) =>
        restricted(session, name, nodes, options),
      ),
    );
}
