/** `skein node fence-test`: lets a host's watchdog reset the host once, to prove that the watchdog works. */
import type { Command } from 'commander';
import { confirm } from '../../runtime/confirm.ts';
import type { ExitStatus } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

export interface FenceTestOptions extends SubmitOptions {
  readonly force?: boolean;
}

export function describeFenceTest(command: Command): Command {
  return addSubmitOptions(command)
    .description('test a node’s watchdog by letting it hard-reset the host')
    .argument('<node>')
    .option('-f, --force', 'do not ask for confirmation');
}

export async function fenceTestCommand(
  session: Session,
  node: string,
  options: FenceTestOptions,
): Promise<ExitStatus> {
  const { name } = await session.queryOne('node', node);
  const loss = `This will hard-reset ${name} through its watchdog. Everything that runs on the host stops without warning.`;
  await confirm(session, loss, options.force === true);
  return submitJobs(session, [[{ OP_ID: 'OP_NODE_FENCE_TEST', node_name: name }]], options);
}
