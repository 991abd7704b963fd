/** `skein node fence-test`: has a host reset by its watchdog, once, as the proof that it can be. */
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
    .description('prove that the watchdog of a node resets it: the host goes down hard, and must come back')
    .argument('<node>')
    .option('-f, --force', 'do not ask');
}

export async function fenceTestCommand(
  session: Session,
  node: string,
  options: FenceTestOptions,
): Promise<ExitStatus> {
  const { name } = await session.queryOne('node', node);
  const loss = `This will reset ${name} hard, by its watchdog: whatever runs there besides skein ends without warning.`;
  await confirm(session.terminal, loss, options.force === true);
  return submitJobs(session, [[{ OP_ID: 'OP_NODE_FENCE_TEST', node_name: name }]], options);
}
