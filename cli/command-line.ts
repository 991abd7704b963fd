/**
 * Runs a command line. It loads only the requested command group, because every command pays for start-up
 * time. It turns each error into a line that says what was wrong, a line that says what to try, and an exit
 * status.
 */

import { Command, CommanderError } from 'commander';
import { infoOf } from '../src/errors/error-info.ts';
import { version } from '../src/node/base/host/version.ts';
import { ApiCallError } from '../src/node/services/api/api-client.ts';
import { failureText } from '../src/text/terms.ts';
import { ganeti_nouns } from './ganeti/nouns.ts';
import { expectCommand } from './runtime/asked-command.ts';
import { commandOf, unknownWord, words } from './runtime/command-words.ts';
import { adviceOfCode, CliError, errorText, exit_status, exitOfCode } from './runtime/exit-status.ts';
import { help_layout } from './runtime/help.ts';
import { inHelpOrder, topicOf } from './runtime/help-topics.ts';
import type { Action, Group, Register, Wrap } from './runtime/register.ts';
import { warnOfRepeatedOptions } from './runtime/repeated-options.ts';
import { type GlobalOptions, Session } from './runtime/session.ts';
import { usageProblem } from './runtime/suggestions.ts';
import { escaping, type Terminal } from './runtime/terminal.ts';

/** The command groups. Each has the first word of its commands, and a function that loads them. */
export const groups: readonly Group[] = [
  {
    name: 'instance',
    summary: 'create, start, stop and migrate virtual machines',
    load: async (asked) =>
      asked === 'list'
        ? (await import('./commands/instance/instance-list.ts')).registerListAlone
        : (await import('./commands/instance/instance.ts')).register,
  },
  {
    name: 'node',
    summary: 'add, inspect, drain and remove the cluster’s hosts',
    load: async () => (await import('./commands/node/node.ts')).register,
  },
  {
    name: 'job',
    summary: 'list, inspect and cancel jobs',
    load: async () => (await import('./commands/jobs/job.ts')).register,
  },
  {
    name: 'cluster',
    summary: 'create, configure and verify the cluster',
    load: async () => (await import('./commands/cluster/cluster.ts')).register,
  },
  {
    name: 'group',
    summary: 'manage node groups',
    load: async () => (await import('./commands/node/group.ts')).register,
  },
  {
    name: 'tag',
    summary: 'tag the cluster, groups, nodes, instances and networks',
    load: async () => (await import('./commands/cluster/tag.ts')).register,
  },
  {
    name: 'filter',
    summary: 'pause, reject or rate-limit jobs by rule',
    load: async () => (await import('./commands/jobs/filter.ts')).register,
  },
  {
    name: 'realm',
    summary: 'manage single sign-on with OpenID Connect and LDAP',
    load: async () => (await import('./commands/access/realm.ts')).register,
  },
  {
    name: 'user',
    summary: 'manage the users of the web interface',
    load: async () => (await import('./commands/access/user.ts')).register,
  },
  {
    name: 'token',
    summary: 'manage access tokens for the remote API',
    load: async () => (await import('./commands/access/token.ts')).register,
  },
  {
    name: 'alert',
    summary: 'show problems, and send alerts by webhook or mail',
    load: async () => (await import('./commands/alert/alert.ts')).register,
  },
  {
    name: 'repair',
    summary: 'show, suspend and resume automatic repair',
    load: async () => (await import('./commands/ha/repair.ts')).register,
  },
  {
    name: 'maintenance',
    summary: 'reboot hosts in turn (rolling maintenance)',
    load: async () => (await import('./commands/node/maintenance.ts')).register,
  },
  {
    name: 'disk',
    summary: 'list disks and remove detached ones',
    load: async () => (await import('./commands/storage/disk.ts')).register,
  },
  {
    name: 'network',
    summary: 'manage networks and their IP address pools',
    load: async () => (await import('./commands/network/network.ts')).register,
  },
  {
    name: 'firewall',
    summary: 'manage the security groups of instances',
    load: async () => (await import('./commands/network/firewall.ts')).register,
  },
  {
    name: 'device',
    summary: 'pass PCI and USB devices through to instances',
    load: async () => (await import('./commands/node/device.ts')).register,
  },
  {
    name: 'project',
    summary: 'manage projects, their quotas and their members',
    load: async () => (await import('./commands/project/project.ts')).register,
  },
  {
    name: 'snapshot',
    summary: 'take, roll back and remove snapshots of instances',
    load: async () => (await import('./commands/storage/snapshot.ts')).register,
  },
  {
    name: 'backup',
    summary: 'back up and restore instances',
    load: async () => (await import('./commands/backups/backup.ts')).register,
  },
  {
    name: 'replication',
    summary: 'choose the instances that are copied to a second site',
    load: async () => (await import('./commands/sites/replication.ts')).register,
  },
  {
    name: 'site',
    summary: 'pair with a second site, rehearse its use and switch to it',
    load: async () => (await import('./commands/sites/site.ts')).register,
  },
  {
    name: 'image',
    summary: 'manage the catalog of disk images and ISOs',
    load: async () => (await import('./commands/storage/image.ts')).register,
  },
  {
    name: 'launch',
    summary: 'create a guest from a cloud image, and show how to log in',
    load: async () => (await import('./commands/instance/launch/launch-command.ts')).registerLaunch,
  },
  {
    name: 'os',
    summary: 'list and configure OS definitions',
    load: async () => (await import('./commands/storage/os.ts')).register,
  },
  {
    name: 'storage',
    summary: 'manage storage pools, and show external storage providers',
    load: async () => (await import('./commands/storage/storage.ts')).register,
  },
  {
    name: 'setup',
    summary: 'create a cluster, with a few questions and safe defaults',
    load: async () => (await import('./commands/setup/setup.ts')).register,
  },
  {
    name: 'join',
    summary: 'add this host to a cluster, with a token from `skein node add`',
    load: async () => (await import('./commands/node/join.ts')).register,
  },
  {
    name: 'status',
    summary: 'show this host’s role, leader, lease and guests',
    load: async () => (await import('./commands/status/status.ts')).register,
  },
  {
    name: 'logs',
    summary: 'show the log of a node’s agent',
    load: async () => (await import('./commands/status/logs.ts')).register,
  },
  {
    name: 'audit',
    summary: 'show who did what, newest first',
    load: async () => (await import('./commands/access/audit.ts')).register,
  },
  {
    name: 'support-bundle',
    summary: 'write one file with what is needed to diagnose the cluster',
    load: async () => (await import('./commands/support/support-bundle.ts')).register,
  },
  {
    name: 'remote',
    summary: 'log in to clusters from a workstation',
    load: async () => (await import('./remote/remote-command.ts')).register,
  },
  {
    name: 'inventory',
    summary: 'print the instances as a dynamic inventory for Ansible',
    load: async () => (await import('./remote/inventory-command.ts')).register,
  },
  {
    name: 'host',
    summary: 'check whether this host is ready to run guests',
    load: async () => (await import('./commands/node/host.ts')).register,
  },
  {
    name: 'watch',
    summary: 'print cluster events as they happen',
    load: async () => (await import('./commands/status/watch.ts')).register,
  },
  {
    name: 'top',
    summary: 'show what hosts and guests use, live',
    load: async () => (await import('./commands/top/top.ts')).register,
  },
  {
    name: 'list',
    summary: 'short for `instance list`',
    load: async () => (await import('./commands/instance/instance-list.ts')).registerShortList,
  },
  {
    name: 'ha',
    summary: 'show the state of high availability, or suspend it',
    load: async () => (await import('./commands/ha/ha.ts')).register,
  },
  {
    name: 'raft',
    summary: 'show the Raft state and transfer leadership',
    load: async () => (await import('./commands/cluster/raft.ts')).register,
  },
  {
    name: 'lab',
    summary: 'run a test cluster on this machine',
    load: async () => (await import('./lab/command.ts')).register,
  },
  {
    name: 'sim',
    summary: 'simulate a cluster and inject faults',
    load: async () => (await import('./commands/sim/sim.ts')).register,
  },
  {
    name: 'htools',
    summary: 'run Ganeti’s placement tools (hbal, hspace and others)',
    load: async () => (await import('./commands/ganeti/htools.ts')).register,
  },
  {
    name: 'import',
    summary: 'import from Ganeti, Proxmox, libvirt or VMware',
    load: async () => (await import('./import/command.ts')).register,
  },
  {
    name: 'export',
    summary: 'export the configuration for Ganeti’s tools',
    load: async () => (await import('./commands/ganeti/export.ts')).register,
  },
  {
    name: 'completion',
    summary: 'print a completion script for bash, zsh or fish',
    load: async () => (await import('./completion/completion.ts')).registerWith(allPrograms),
  },
  { name: '__complete', summary: '', load: async () => (await import('./completion/complete.ts')).register },
];

/**
 * These command groups work without a cluster, or choose the cluster themselves. A damaged file of saved
 * cluster logins (`skein remote`) must therefore not stop them.
 */
const self_contained = new Set(['remote', 'inventory', 'lab', 'sim', 'htools', 'completion', '__complete']);

/** Returns the first argument that is neither an option nor the value of a global option, or null. */
export function firstWord(argv: readonly string[]): string | null {
  return words(argv)[0] ?? null;
}

/** Creates a program that has the global options but no commands yet. */
export function createProgram(terminal: Terminal): Command {
  return new Command('skein')
    .description('Manages virtual machines on any number of hosts, without a master.')
    .option(
      '--socket <path>',
      'the agent’s socket (default: $SKEIN_SOCKET, /run/skein/api.sock, or the lab in ./.lab)',
    )
    .option('--remote <name>', 'send the command to this cluster of `skein remote list`')
    .option('-N, --on <node>', 'send the command to this node of the lab')
    .option('--json', 'print JSON')
    .helpCommand(false)
    .showHelpAfterError(false)
    .configureHelp(help_layout)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.out(text),
      writeErr: (text) => terminal.err(text),
      outputError: () => undefined,
      getOutHelpWidth: () => terminal.columns,
      getErrHelpWidth: () => terminal.columns,
    });
}

/**
 * Loads and registers the command group named `word`. If no group has that name, all groups are registered
 * with only their names and summaries, for the help and for suggestions.
 * @param word the first word of the command line, null if there is none, or `all` to load every group for
 * shell completion
 * @param asked the second word of the command line, which names the subcommand
 */
export async function registerGroups(
  program: Command,
  wrap: Wrap,
  word: string | null | 'all',
  asked: string | null = null,
): Promise<void> {
  expectCommand(program, asked);
  const loaded = new Set<Register>();
  for (const group of word === null ? inHelpOrder(groups) : groups) {
    if (word === 'all' || group.name === word) {
      const register = await group.load(asked);
      if (!loaded.has(register)) register(program, wrap, asked);
      loaded.add(register);
    } else if (word === null || !groups.some((known) => known.name === word)) {
      program
        .command(group.name, { hidden: group.name.startsWith('__') })
        .description(group.summary)
        .helpGroup(topicOf(group.name));
    }
  }
}

/**
 * Returns `skein` and then the Ganeti-compatible `gnt-*` programs, with all of their commands. They serve
 * only to be inspected, so the actions of the commands do nothing.
 */
export async function allPrograms(terminal: Terminal): Promise<readonly Command[]> {
  const wrap: Wrap = () => async () => undefined;
  const skein = createProgram(terminal);
  await registerGroups(skein, wrap, 'all');
  const { ganetiProgram } = await import('./ganeti/program.ts');
  const programs = [skein];
  for (const noun of ganeti_nouns)
    programs.push(
      await ganetiProgram(`gnt-${noun}`, { program: createProgram(terminal), groups, wrap, asked: null }),
    );
  return programs;
}

/** With one of these flags, a command line without a command is not a usage error. */
const help_flags: ReadonlySet<string> = new Set(['-h', '--help', '--version']);

function report(terminal: Terminal, message: string, next: string): void {
  terminal.err(errorText(message, next));
}

function commandPath(command: Command): string {
  return command.parent ? `${commandPath(command.parent)} ${command.name()}` : command.name();
}

/** Returns the line that the user meant by one that names no command, or null. */
async function meantCommand(argv: readonly string[], terminal: Terminal): Promise<readonly string[] | null> {
  const { guessCommand } = await import('./guesses/guess.ts');
  return guessCommand(argv, async (line) => {
    const program = createProgram(terminal);
    await registerGroups(program, () => async () => undefined, firstWord(line));
    return commandOf(program, line);
  });
}

/** Commander's errors for a line that may have the value of an option as its last argument. */
const argument_errors = ['commander.excessArguments', 'commander.missingMandatoryOptionValue'];

/** Runs a command and resolves with null, or runs nothing and resolves with the line that the user meant. */
async function runOrGuess(
  program: Command,
  typed: readonly string[],
  terminal: Terminal,
): Promise<readonly string[] | null> {
  const command = commandOf(program, typed);
  const may_guess = program.name() === 'skein';
  const meant = may_guess && unknownWord(command, typed) && (await meantCommand(typed, terminal));
  if (meant) return meant;
  warnOfRepeatedOptions(command, terminal);
  try {
    await program.parseAsync([...typed], { from: 'user' });
    return null;
  } catch (error) {
    if (!may_guess || !(error instanceof CommanderError) || !argument_errors.includes(error.code))
      throw error;
    const corrected = (await import('./guesses/guess.ts')).guessArgument(typed, command);
    if (corrected === null) throw error;
    return corrected;
  }
}

/**
 * Runs `argv`, which excludes the paths of Node.js and the script. Resolves with the exit status, and rejects
 * only because of a bug.
 */
export async function runCommandLine(argv: readonly string[], raw: Terminal): Promise<number> {
  const terminal = escaping(raw);
  let program = createProgram(terminal);
  let status: number = exit_status.ok;
  let runbook_text = '';
  let json_error = '';
  const wrap: Wrap =
    <A extends readonly unknown[]>(action: Action<A>) =>
    async (...args: unknown[]) => {
      const command = commandOf(program, typed);
      const called = commandPath(command).split(' ');
      const session = new Session(terminal, program.opts<GlobalOptions>(), called);
      session.is_dry_run = command.getOptionValue('dryRun') === true;
      try {
        if (!self_contained.has(called[1] ?? '')) await session.prepare();
        const result = await action(session, ...(args as unknown as A));
        status = typeof result === 'number' ? result : exit_status.ok;
      } catch (error) {
        if (error instanceof ApiCallError) session.troubles.push({ kind: error.code, ...infoOf(error) });
        else if (error instanceof CliError) session.troubles.push(infoOf(error));
        throw error;
      } finally {
        // Scripts parse the output of the Ganeti-compatible `gnt-*` programs, so only `skein` prints links to
        // the manual's troubleshooting pages (runbooks).
        if (session.troubles.length > 0 && called[0] === 'skein')
          runbook_text = await (await import('./output/runbook-links.ts')).runbookText(session);
        await session.disconnect();
      }
    };
  let typed = argv;
  try {
    const [called = ''] = argv;
    if (called.startsWith('gnt-')) {
      typed = argv.slice(1);
      const { expandOptionPrefixes, ganetiProgram } = await import('./ganeti/program.ts');
      program = await ganetiProgram(called, { program, groups, wrap, asked: firstWord(typed) });
      typed = expandOptionPrefixes(program, typed);
    } else {
      // Offer `--version` only if there is no command, because commander would take the option from anywhere
      // on the line.
      if (firstWord(argv) === null) program.version(`skein ${version}`, '--version', 'print the version');
      await registerGroups(program, wrap, firstWord(argv), words(argv)[1] ?? null);
    }
    if (firstWord(typed) === null && !typed.some((arg) => help_flags.has(arg))) {
      terminal.err(program.helpInformation());
      return exit_status.usage;
    }
    const meant = await runOrGuess(program, typed, terminal);
    return meant === null ? status : await runCommandLine(meant, raw);
  } catch (error) {
    const failed = exitOf(error, terminal, program, typed);
    if (program.opts<GlobalOptions>().json) json_error = errorJson(error);
    // In Ganeti, the status `no_master` means "ask another node", and scripts ignore it. So the `gnt-*`
    // programs report an ordinary failure instead.
    return failed === exit_status.no_master && program.name() !== 'skein' ? exit_status.failure : failed;
  } finally {
    if (runbook_text !== '') terminal.err(runbook_text);
    if (json_error !== '') terminal.err(json_error);
  }
}

function exitOf(error: unknown, terminal: Terminal, program: Command, typed: readonly string[]): number {
  if (error instanceof CliError) {
    report(terminal, error.message, error.next);
    return error.exit;
  }
  if (error instanceof ApiCallError) {
    const message = takesOpcodes(commandOf(program, typed)) ? error.message : failureText(error.message);
    report(terminal, message, error.next === '' ? adviceOfCode(error.code) : error.next);
    return exitOfCode(error.code);
  }
  if (error instanceof CommanderError) {
    if (error.exitCode === 0) return exit_status.ok;
    // Commander has printed the help, because a command group was given without a subcommand.
    if (error.code === 'commander.help') return exit_status.usage;
    const command = commandOf(program, typed);
    const { message, next } = usageProblem(error.message, command);
    report(terminal, message, next ?? `${commandPath(command)} --help`);
    return exit_status.usage;
  }
  throw error;
}

/**
 * Returns the error of a command as one line of JSON, or '' for a mistake in the command line's syntax. It
 * goes to standard error, because scripts take whatever is on standard output for the result.
 */
function errorJson(error: unknown): string {
  if (!(error instanceof ApiCallError || error instanceof CliError)) return '';
  const own_code = error instanceof CliError && error.exit === exit_status.usage ? 'invalid' : 'refused';
  const code = error instanceof ApiCallError ? error.code : own_code;
  return `${JSON.stringify({ error: { code, message: error.message, ...infoOf(error) } })}\n`;
}

const takesOpcodes = (command: Command): boolean => command.name().startsWith('submit');
