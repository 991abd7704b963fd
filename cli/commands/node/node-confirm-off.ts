/** `skein node confirm-off`: an operator confirms that an unreachable host is powered off. */
import type { Command } from 'commander';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { confirm } from '../../runtime/confirm.ts';
import { type ExitStatus, exit_status } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';

export interface ConfirmOffOptions {
  readonly yes?: boolean;
  readonly force?: boolean;
  readonly by?: string;
  readonly reason?: string;
}

type Preview = ApiMethods['node.vouch-look']['result'];

export function describeConfirmOff(command: Command): Command {
  return command
    .description('confirm that an unreachable host is powered off, so that its instances can fail over')
    .argument('<node>')
    .option('--yes', 'do not ask for confirmation')
    .option('-f, --force', 'same as --yes')
    .option('--by <name>', 'who confirms it (default: the current user)')
    .option('--reason <text>', 'how you know; recorded with the confirmation');
}

/** Returns the name of the user who runs the command. Under sudo, that is the original user and not root. */
function currentUser({ env }: { readonly env: Readonly<Record<string, string | undefined>> }): string {
  const { userInfo } = process.getBuiltinModule('node:os');
  return env.SUDO_USER ?? userInfo().username;
}

function lossOf({ name, boot, moves, stays, given_up, offline }: Preview): string {
  const list = (names: readonly string[]) => (names.length === 0 ? 'none' : names.join(', '));
  return [
    `You confirm that ${name} (boot ${boot}) is powered off or destroyed, and that its instances cannot resume there.`,
    `Restarted on other nodes after the failover timeout: ${list(moves)}.`,
    ...(stays.length === 0
      ? []
      : [`Not restarted, because of their disks or repair policy: ${list(stays)}.`]),
    given_up.length === 0
      ? ''
      : `The data of ${list(given_up)} will be lost${offline ? '' : ` once ${name} is also marked offline`}: they will be reinstalled from their OS definitions (autorepair reinstall).`,
    moves.length === 0
      ? ''
      : `If ${name} is still running, these instances will run twice and corrupt their shared disks. Cut its power first.`,
  ]
    .filter((line) => line !== '')
    .join('\n');
}

export async function confirmOffCommand(
  session: Session,
  node: string,
  options: ConfirmOffOptions,
): Promise<ExitStatus> {
  const preview = await session.call('node.vouch-look', { node });
  await confirm(session, lossOf(preview), options.yes === true || options.force === true);
  // For a remote caller, the cluster records the name of the login and ignores `--by`.
  const login = await session.remote?.json<{ kind: string; name: string }>('GET', '/skein/v1/session');
  const by = login ? `${login.kind} ${login.name}` : (options.by ?? currentUser(session.terminal));
  const { horizon_ms } = await session.call('node.vouch', {
    node: preview.name,
    boot: preview.boot,
    by,
    text: options.reason ?? '',
  });
  if (session.globals.json) session.printJson({ ...preview, by });
  else
    session.print(
      `${by} confirmed that ${preview.name} is powered off (boot ${preview.boot}). This takes effect once it has been unreachable for ${(horizon_ms / 1000).toFixed(1)} s.`,
    );
  return exit_status.ok;
}
