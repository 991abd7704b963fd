/**
 * `skein cluster recover`: restarts a cluster that has permanently lost the majority of its Raft voters, with
 * this node as the only voter. The result is called a new generation of the cluster. The command reports what
 * will be lost and the risks, and continues only after the user has typed the cluster's name.
 */
import type { Command } from 'commander';
import type { AgentStatus, RecoverLook } from '../../../src/node/base/api/api-data.ts';
import { ApiCallError } from '../../../src/node/services/api/api-client.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, exit_status } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

interface RecoverOptions {
  readonly follow?: boolean;
  readonly off?: string;
  readonly yesILoseWhatOnlyTheyKnew?: string;
}

const call_timeout_ms = 15_000;
/** The timeout is long, because the agent copies the Raft log and the state, which may be large. */
const recover_timeout_ms = 600_000;
const restart_timeout_ms = 60_000;
const poll_ms = 250;

function when(time_s: number): string {
  return new Date(time_s * 1000).toISOString().replace(/\.\d+Z$/, 'Z');
}

function list(names: readonly (string | number)[], most = 10): string {
  const shown = names.slice(0, most).join(', ');
  return names.length > most ? `${shown} and ${names.length - most} more` : shown;
}

/** Returns the report that the administrator must read before confirming a recovery. */
export function recoverReport(look: RecoverLook, off: readonly string[]): readonly string[] {
  const { last, nodes } = look;
  const unreachable = nodes.filter((node) => !node.answers);
  const lost = unreachable.filter((node) => node.voter).map((node) => node.name);
  const survivors = nodes.slice(1).filter((node) => node.answers);
  const there = look.instances.filter((one) => unreachable.some((node) => node.name === one.node));
  const here = look.instances.filter((one) => one.node === look.name && one.guarded && !one.stopped);
  const since = last.time === null ? '' : `, written at ${when(last.time)}`;
  return [
    `Cluster ${look.cluster_name} has no quorum. Recovering it on ${look.name} starts a new generation with ${look.name} as its only voter.`,
    '',
    'Unreachable nodes:',
    ...unreachable.map(
      ({ name, voter, silent_since }) =>
        `  ${name}${voter ? ', a voter' : ''}, ${silent_since === null ? 'no heartbeat since this agent started' : `since ${when(silent_since)}`}`,
    ),
    `On this node, the Raft log ends at entry ${last.index} of term ${last.term}${since}; it is known to be committed up to entry ${look.commit}.`,
    survivors.length === 0
      ? 'No other node is reachable.'
      : `No reachable node has a newer Raft log: ${list(survivors.map((node) => `${node.name} (up to entry ${node.last_index ?? '?'})`))}.`,
    '',
    `You will permanently lose the changes that only ${list(lost)} had${last.time === null ? '' : `, made after ${when(last.time)}`}, such as jobs, instance moves and added nodes.`,
    'Entries on this node that are not known to be committed will take effect.',
    look.jobs.length === 0
      ? 'There are no unfinished jobs.'
      : `Unfinished jobs will continue: ${list(look.jobs)}. Their steps on unreachable nodes wait until those nodes are back or known to be off.`,
    `The instances of an unreachable node are not restarted until it rejoins, is powered off out of band, or you confirm that it is off${off.length === 0 ? ' (--off NODE,…)' : ''}.`,
    ...(there.length === 0
      ? []
      : [`  Instances on unreachable nodes: ${list(there.map(({ name, node }) => `${name} on ${node}`))}`]),
    ...(off.length === 0
      ? []
      : [
          `  You confirm that these nodes are powered off, and stay off until they have left the cluster: ${list(off)}`,
        ]),
    ...(here.length === 0
      ? []
      : [
          `  ${list(here.map(({ name }) => name))} will run on this node. They may also be running on ${list(lost)}: power those nodes off first.`,
        ]),
    '',
    `${list(lost)} may still form a quorum of the old generation (split brain). While they run and cannot reach ${look.name}, they can`,
    "elect a leader, hold the master IP and fail over this node's instances. A node that learns of the new generation gives all that up",
    'and stops its HA-managed instances. To bring it back, run skein node leave --force and skein join on it, or skein cluster recover --follow.',
    ...(survivors.length === 0
      ? []
      : [`Afterwards, run on ${list(survivors.map((node) => node.name))}: skein cluster recover --follow`]),
  ];
}

async function typedName(session: Session, given: string | undefined, what: string): Promise<string> {
  if (given !== undefined) return given;
  const { terminal } = session;
  if (!terminal.stdin_is_tty) {
    throw new CliError(
      'Nothing was changed: there is no terminal to ask for confirmation.',
      'the same command with --yes-i-lose-what-only-they-knew CLUSTER',
      exit_status.declined,
    );
  }
  terminal.err(`${what}\nType the name of the cluster to continue: `);
  const { createInterface } = await import('node:readline');
  const lines = createInterface({ input: terminal.stdin, terminal: false });
  const answer = await new Promise<string>((resolve) => {
    const undo = terminal.onInterrupt(() => lines.close());
    lines.once('line', (line) => {
      resolve(line.trim());
      lines.close();
    });
    lines.once('close', () => {
      undo();
      resolve('');
    });
  });
  if (answer === '') throw new CliError('not confirmed: nothing was changed', '', exit_status.declined);
  return answer;
}

/**
 * Polls the restarting agent until `wanted` accepts its status. Returns null if that does not happen within a
 * minute.
 */
async function awaitStatus(
  session: Session,
  wanted: (status: AgentStatus) => boolean,
): Promise<AgentStatus | null> {
  const end_ms = Date.now() + restart_timeout_ms;
  while (Date.now() < end_ms) {
    await session.disconnect();
    try {
      const status = await session.call('status', {}, { timeout_ms: call_timeout_ms });
      if (wanted(status)) return status;
    } catch (error) {
      if (!(error instanceof ApiCallError)) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, poll_ms));
  }
  return null;
}

async function recover(session: Session, options: RecoverOptions): Promise<void> {
  const off = (options.off ?? '').split(',').filter((name) => name !== '');
  const look = await session.call('recover.look', {}, { timeout_ms: call_timeout_ms });
  const later = off.filter((name) => look.unseen.some((one) => one.name === name));
  if (look.refusal !== null && off.length > 0 && later.length === off.length) return confirmOff(session, off);
  if (look.refusal !== null) throw new CliError(`cannot recover: ${look.refusal}`, look.next);
  for (const line of recoverReport(look, off)) session.terminal.err(`${line}\n`);
  const cluster_name = await typedName(session, options.yesILoseWhatOnlyTheyKnew, '');
  const done = await session.call(
    'cluster.recover',
    { cluster_name, off },
    { timeout_ms: recover_timeout_ms },
  );
  const status = await awaitStatus(session, ({ role, established }) => role === 'leader' && established);
  if (status === null)
    throw new CliError('the recovery has started, but this node is not the leader yet', 'skein status');
  if (session.globals.json) session.printJson(done);
  else
    session.print(
      `Recovered cluster ${cluster_name}; the leader is ${status.name}. The old Raft log is in ${done.copy}.`,
    );
}

/**
 * Records, after a recovery, the administrator's confirmation that these nodes are powered off, so that their
 * instances can be restarted elsewhere. It has the same effect as `--off` during the recovery.
 */
async function confirmOff(session: Session, off: readonly string[]): Promise<void> {
  for (const node of off) await session.call('recover.word', { node });
  if (session.globals.json) session.printJson({ off });
  else session.print(`Confirmed as powered off: ${list(off)}.`);
}

async function follow(session: Session, options: RecoverOptions): Promise<void> {
  const { warnings } = await session.call('status', {}, { timeout_ms: call_timeout_ms });
  const what = `${warnings.join('\n')}\nThis will replace the Raft log and state of this node with those of the recovered cluster. A copy is kept.`;
  const cluster_name = await typedName(session, options.yesILoseWhatOnlyTheyKnew, what);
  const done = await session.call('cluster.follow', { cluster_name }, { timeout_ms: recover_timeout_ms });
  const status = await awaitStatus(session, ({ leader }) => leader !== '');
  if (status === null)
    throw new CliError(
      `this node is still waiting for the Raft log from ${done.recovered_by}`,
      `skein status here and on ${done.recovered_by}, and check that skein node list there still shows this node`,
    );
  if (session.globals.json) session.printJson(done);
  else
    session.print(
      `${status.name} has rejoined; the leader is ${status.leader}. The old Raft log is in ${done.copy}.`,
    );
}

export function registerRecover(cluster: Command, wrap: Wrap): void {
  addExamples(
    cluster.command('recover'),
    {
      note: 'On the surviving node with the newest Raft log, after powering off n1 and n2',
      line: 'skein cluster recover --off n1,n2',
    },
    { note: 'Then on every other surviving node', line: 'skein cluster recover --follow' },
  )
    .description('recover a cluster that has permanently lost its quorum')
    .option(
      '--off <nodes>',
      'confirm that these nodes (n1,n2) are powered off and stay off, so that their instances can be restarted elsewhere',
    )
    .option('--follow', 'rejoin a cluster that was recovered on another node')
    .option(
      '--yes-i-lose-what-only-they-knew <cluster>',
      'do not ask for confirmation; give the name of the cluster',
    )
    .action(
      wrap((session, options: RecoverOptions) =>
        options.follow ? follow(session, options) : recover(session, options),
      ),
    );
}
