/** `skein node confirm-off`: an operator confirms that an unreachable host is powered off. */
import type { Command } from 'commander';
import type { ApiMethods } from '../../../src/node/api/api-types.ts';
import { confirm } from '../../runtime/confirm.ts';
import { type ExitStatus, exit_status } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';

export interface ConfirmOffOptions {
  readonly yes?: boolean;
  readonly force?: boolean;
  readonly by?: string;
  readonly reason?: string;
}

type Look = ApiMethods['node.vouch-look']['result'];

export function describeConfirmOff(command: Command): Command {
  return command
    .description('give your word that a silent host is off and will not come back with what it ran')
    .argument('<node>')
    .option('--yes', 'do not ask')
    .option('-f, --force', 'the same')
    .option('--by <name>', 'whose word it is (default: the user who types this)')
    .option('--reason <text>', 'how you know; kept with the word');
}

/** Who types: behind sudo, the one who became root. */
function typist({ env }: { readonly env: Readonly<Record<string, string | undefined>> }): string {
  const { userInfo } = process.getBuiltinModule('node:os');
  return env.SUDO_USER ?? userInfo().username;
}

function lossOf({ name, boot, moves, stays, given_up, offline }: Look): string {
  const list = (names: readonly string[]) => (names.length === 0 ? 'nothing' : names.join(', '));
  return [
    `You say that ${name} (boot ${boot}) has no power, or is gone, and will not come back with what it ran.`,
    `After T of silence this is started elsewhere: ${list(moves)}.`,
    ...(stays.length === 0
      ? []
      : [`This stays, since its disks or its policy hold it there: ${list(stays)}.`]),
    given_up.length === 0
      ? ''
      : `The data of ${list(given_up)} is given up${offline ? '' : ` once ${name} is marked offline, too`}: they are made anew from their OS definitions (autorepair reinstall).`,
    moves.length === 0
      ? ''
      : `If ${name} is on after all, they run twice, and what they write to shared disks is lost: pull its plug first.`,
  ]
    .filter((line) => line !== '')
    .join('\n');
}

export async function confirmOffCommand(
  session: Session,
  node: string,
  options: ConfirmOffOptions,
): Promise<ExitStatus> {
  const look = await session.call('node.vouch-look', { node });
  await confirm(session.terminal, lossOf(look), options.yes === true || options.force === true);
  const by = options.by ?? typist(session.terminal);
  const word = await session.call('node.vouch', {
    node: look.name,
    boot: look.boot,
    by,
    text: options.reason ?? '',
  });
  if (session.globals.json) session.printJson({ ...look, by });
  else
    session.print(
      `${look.name} is taken to be off in boot ${look.boot}, by the word of ${by}, once it has been silent for T (${(word.horizon_ms / 1000).toFixed(1)} s).`,
    );
  return exit_status.ok;
}
