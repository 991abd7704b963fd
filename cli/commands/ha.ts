/** `skein ha`: high availability as a whole; for work on the network it can be disarmed for a while. */
import type { HaStatus } from '../../src/node/api/api-types.ts';
import { parseDuration } from '../options/sizes.ts';
import { confirm } from '../runtime/confirm.ts';
import type { Register } from '../runtime/register.ts';

interface DisarmOptions {
  readonly for: string;
  readonly force?: boolean;
}

const longest_s = 86_400;

/** Lines for people. */
export function haLines({ too_few, held, disarmed, unconfirmed, time_only }: HaStatus): readonly string[] {
  const minutes = (s: number) => `${Math.ceil(s / 60)} min`;
  const limits = [held, too_few].filter((text) => text !== '');
  const armed = limits.length === 0 ? 'Armed: guests of lost hosts are started elsewhere.' : 'Armed, but:';
  return [
    disarmed === null
      ? armed
      : `Disarmed for another ${minutes(disarmed.left_s)}: nothing is paused, killed, fenced or failed over. To arm it now: skein ha arm`,
    ...limits.map((text) => `  ${text}`),
    ...(disarmed === null && unconfirmed.length > 0
      ? [
          `Not heard since it was disarmed, so that their silence proves nothing: ${unconfirmed.join(', ')}. If one is off: skein node vouch-off NODE`,
        ]
      : []),
    ...time_only.map(({ node, reason }) => `${node} is protected by time only: ${reason}`),
  ];
}

export const register: Register = (program, wrap) => {
  const ha = program.command('ha').description('high availability as a whole');
  ha.command('status')
    .description('whether it is armed, what holds it back, and which hosts have a watchdog that is proven')
    .action(
      wrap(async (session) => {
        const status = await session.call('ha.status', {});
        if (session.globals.json) session.printJson(status);
        else session.printLines(haLines(status));
      }),
    );
  ha.command('disarm')
    .description(
      'for work on the network: nothing is paused, killed, fenced or failed over; arms again by itself',
    )
    .requiredOption('--for <time>', 'at most a day, such as 30m')
    .option('-f, --force', 'do not ask')
    .action(
      wrap(async (session, options: DisarmOptions) => {
        const for_s = parseDuration(options.for, '--for');
        const loss = `For ${options.for} no guest of a lost host is started elsewhere, unless the host is known to be off.`;
        await confirm(session.terminal, loss, options.force === true);
        await session.call('ha.disarm', { for_s: Math.min(for_s, longest_s + 1) });
        if (!session.globals.json)
          session.print(
            `Disarmed for ${options.for}. Each host follows once it hears of it: skein ha status`,
          );
      }),
    );
  ha.command('resume-failover')
    .alias('lift-brake')
    .description('lift the storm brake: guests of all hosts that fell silent together are started elsewhere')
    .option('-f, --force', 'do not ask')
    .action(
      wrap(async (session, options: { readonly force?: boolean }) => {
        const loss =
          'Guests of all silent hosts (skein ha status) are started anew elsewhere. If only the network is gone, they would otherwise go on where they were paused.';
        await confirm(session.terminal, loss, options.force === true);
        const { lost } = await session.call('ha.lift-brake', {});
        if (session.globals.json) session.printJson({ lost });
        else if (lost === null) session.print('The storm brake is not on.');
        else
          session.print(
            `Lifted. Declared lost: ${lost.join(', ') || 'none'}. What follows: skein repair status`,
          );
      }),
    );
  ha.command('arm')
    .description('end a disarming now')
    .action(
      wrap(async (session) => {
        await session.call('ha.arm', {});
        if (!session.globals.json) session.print('Armed.');
      }),
    );
};
