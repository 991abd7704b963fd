/**
 * `skein ha`: shows the state of high availability (HA). It can also disarm HA, which turns off fencing and
 * failover for a while, such as for network maintenance.
 */

import type { HaStatus } from '../../../src/node/base/api/api-data.ts';
import { parseDuration } from '../../options/sizes.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Register } from '../../runtime/register.ts';
import { addFailureCommands } from './ha-failures.ts';
import type { ProtectOptions } from './protect.ts';

interface DisarmOptions {
  readonly for: string;
  readonly force?: boolean;
}

const longest_s = 86_400;

/** Formats seconds in the largest unit that gives a whole number: 90 as `90 s`, and 1800 as `30 min`. */
function periodText(seconds: number): string {
  if (seconds === 0 || seconds % 60 !== 0) return `${seconds} s`;
  return seconds % 3_600 === 0 ? `${seconds / 3_600} h` : `${seconds / 60} min`;
}

/** Formats the HA status as human-readable lines. */
export function haLines(status: HaStatus): readonly string[] {
  const { too_few, held, disarmed, unconfirmed, shut_down = [], jobs = [], time_only } = status;
  const minutes = (s: number) => `${Math.ceil(s / 60)} min`;
  const limits = [held, too_few].filter((text) => text !== '');
  const armed =
    limits.length === 0 ? 'Armed: instances of a failed node are restarted on other nodes.' : 'Armed, but:';
  return [
    disarmed === null
      ? armed
      : `Disarmed for another ${minutes(disarmed.left_s)}: no instance is paused, killed or failed over, and no node is fenced. To arm it now: skein ha arm`,
    ...limits.map((text) => `  ${text}`),
    ...(disarmed === null && unconfirmed.length > 0
      ? [
          `No automatic failover for nodes that have not reported since HA was disarmed: ${unconfirmed.join(', ')}. If one is powered off: skein node confirm-off NODE`,
        ]
      : []),
    ...(shut_down.length > 0
      ? [
          `Stopped guests wait for these nodes to return from a planned shutdown: ${shut_down.join(', ')}. If one stays off: skein node confirm-off NODE`,
        ]
      : []),
    ...jobs.map(({ instance, reason }) => `Instance ${instance}: ${reason}`),
    ...time_only.map(({ node, reason }) => `${node} is fenced by lease timeout only: ${reason}`),
  ];
}

export const register: Register = (program, wrap) => {
  const ha = program.command('ha').description('show the state of high availability, or suspend it');
  addExamples(ha.command('status'), 'skein ha status')
    .description('show whether HA is armed, what blocks failover, and which nodes lack a tested watchdog')
    .action(
      wrap(async (session) => {
        const status = await session.call('ha.status', {});
        if (session.globals.json) session.printJson(status);
        else session.printLines(haLines(status));
      }),
    );
  addExamples(ha.command('protect'), 'skein ha protect --all', {
    note: 'Restart the guest if there is no other way',
    line: 'skein ha protect --allow-restart web1',
  })
    .aliases(['add', 'create'])
    .description('make running instances fail over automatically, by a live migration where that is enough')
    .argument('[instance...]')
    .option('--all', 'all instances, except those that are not meant to fail over')
    .option('--allow-restart', 'restart instances that cannot be migrated or converted while they run')
    .option('--shutdown-timeout <time>', 'how long a guest may take to shut down for a restart (default: 2m)')
    .option('--reason <text>', 'a note to record with the jobs')
    .option('--dry-run', 'show and check all steps and the space that they need, but change nothing')
    .action(
      wrap(async (session, names: string[], options: ProtectOptions) =>
        (await import('./protect.ts')).protect(session, names, options),
      ),
    );
  addFailureCommands(ha, wrap);
  addExamples(ha.command('disarm'), 'skein ha disarm --for 30m')
    .description('turn off fencing and failover for a while, for example during network maintenance')
    .requiredOption('--for <time>', 'how long, such as 30m (at most 1d); HA then arms itself again')
    .option('-f, --force', 'do not ask for confirmation')
    .action(
      wrap(async (session, options: DisarmOptions) => {
        const for_s = parseDuration(options.for, '--for');
        const loss = `For ${periodText(for_s)}, instances of a failed node will not fail over, unless the node is known to be powered off.`;
        await confirm(session, loss, options.force === true);
        await session.call('ha.disarm', { for_s: Math.min(for_s, longest_s + 1) });
        if (!session.globals.json)
          session.print(
            `Disarmed for ${periodText(for_s)}. It takes effect on each node when the change reaches it. To check: skein ha status`,
          );
      }),
    );
  addExamples(ha.command('resume-failover'), 'skein ha resume-failover')
    .alias('lift-brake')
    .description('override mass-failure protection and fail over the instances of all unreachable nodes')
    .option('-f, --force', 'do not ask for confirmation')
    .action(
      wrap(async (session, options: { readonly force?: boolean }) => {
        const loss =
          'This will restart the instances of all unreachable nodes (see skein ha status) on other nodes. If only the network is down, waiting lets them resume where they were paused.';
        await confirm(session, loss, options.force === true);
        const { lost } = await session.call('ha.lift-brake', {});
        if (session.globals.json) session.printJson({ lost });
        else if (lost === null) session.print('Mass-failure protection is not active.');
        else
          session.print(
            `Failover resumed. Declared lost: ${lost.join(', ') || 'none'}. To follow the repairs: skein repair status`,
          );
      }),
    );
  addExamples(ha.command('arm'), 'skein ha arm')
    .description('turn fencing and failover back on')
    .action(
      wrap(async (session) => {
        await session.call('ha.arm', {});
        if (!session.globals.json) session.print('Armed.');
      }),
    );
};
