/**
 * `skein cluster shutdown`, and `skein node prepare-shutdown` on the host itself. The local agent does the
 * work.
 */

import type { Command } from 'commander';
import { hasReason } from '../../../src/errors/error-info.ts';
import { ApiCallError } from '../../../src/node/services/api/api-client.ts';
import type { ApiMethods, ShutdownEvent } from '../../../src/node/services/api/api-types.ts';
import { parseDuration } from '../../options/sizes.ts';
import { logText } from '../../output/job-text.ts';
import { JobView, reportEnd } from '../../output/job-view.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus, exit_status } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

function show(view: JobView, event: ShutdownEvent): void {
  if (event.type === 'job') view.job(event.job);
  else if (event.type === 'line')
    view.line(`${event.level === 'warn' ? 'WARNING: ' : ''}${logText(event.text)}`);
}

/**
 * Prepares this host for being switched off. Resolves with null if the agent is from an earlier release that
 * lacks this call, which happens during an upgrade.
 */
export async function prepareOwnHost(
  session: Session,
  request: ApiMethods['host.prepare-shutdown']['params'],
): Promise<ExitStatus | null> {
  const view = new JobView(session.terminal);
  try {
    const onEvent = (event: unknown): void => show(view, event as ShutdownEvent);
    const { job } = await session.callAgain('host.prepare-shutdown', request, { timeout_ms: null, onEvent });
    view.end();
    if (session.globals.json) session.printJson(job);
    if (job?.end_timestamp != null) return reportEnd(session, job, session.globals.json === true);
    if (!session.globals.json) session.terminal.err('This host is ready to be switched off.\n');
    return exit_status.ok;
  } catch (error) {
    view.end();
    if (hasReason(error, 'unknown-method')) return null;
    throw error;
  }
}

interface ShutdownOptions {
  readonly timeout: string;
  readonly force?: boolean;
}

async function shutDownCluster(session: Session, options: ShutdownOptions): Promise<void> {
  const { terminal } = session;
  const timeout_s = parseDuration(options.timeout, '--timeout');
  // Do not ask if there is no terminal. UPS software runs the command that way, and a refusal would leave the
  // guests without a clean shutdown.
  const is_unattended = options.force === true || !terminal.stdin_is_tty;
  await confirm(
    session,
    'This shuts down all instances, and switches off all hosts of the cluster.',
    is_unattended,
  );
  const view = new JobView(terminal);
  let missed: readonly string[] = [];
  let is_powering_off = false;
  const onEvent = (given: unknown): void => {
    const event = given as ShutdownEvent;
    show(view, event);
    if (event.type === 'powering-off') [is_powering_off, missed] = [true, event.missed];
  };
  // The host may be switched off before its agent answers, and `callAgain` repeats calls whose connection is
  // lost. `isOver` prevents that retry, which would shut the cluster down again when the host is back.
  const options_of_call = { timeout_ms: null, onEvent, isOver: () => is_powering_off };
  await session.callAgain('cluster.shutdown', { timeout_s }, options_of_call).catch((error: unknown) => {
    if (!(is_powering_off && error instanceof ApiCallError && error.code === 'unknown-outcome')) throw error;
  });
  if (session.globals.json) session.printJson({ missed });
  if (missed.length > 0)
    throw new CliError(
      `these nodes were not shut down: ${missed.join(', ')}`,
      'skein cluster shutdown on each of them',
    );
}

export function registerShutdown(cluster: Command, wrap: Wrap): void {
  addExamples(cluster.command('shutdown'), 'skein cluster shutdown --timeout 5m')
    .description(
      'shut down all guests in reverse start order, then switch off all hosts; all starts again when they return',
    )
    .option(
      '--timeout <time>',
      'time for all guests to shut down; those that still run then are killed',
      '5m',
    )
    .option('-f, --force', 'do not ask for confirmation; without a terminal it never asks')
    .action(wrap((session, options: ShutdownOptions) => shutDownCluster(session, options)));
}
