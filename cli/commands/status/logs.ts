/** `skein logs`: an agent's log as readable lines. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { formatLogLine } from '../../../src/text/log-line.ts';
import { parseWhole } from '../../options/key-values.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

export { formatLogLine };

interface LogsOptions {
  readonly follow?: boolean;
  readonly lines: string;
}

const poll_interval_ms = 500;

async function showLog(session: Session, given: string | undefined, options: LogsOptions): Promise<void> {
  const lines = parseWhole(options.lines, '--lines', 0);
  // When following the log through the remote API, ask for the answering node by name. Another node may
  // answer later requests, and a cursor is valid for only one node's log.
  const node =
    given ?? (session.remote && options.follow ? (await session.call('status', {})).name : undefined);
  let request: ApiMethods['node.log']['params'] = { lines, ...(node === undefined ? {} : { node }) };
  for (;;) {
    // While following, retry the call, so that a restart of the agent does not end the command.
    const page = await (request.cursor
      ? session.callAgain('node.log', request)
      : session.call('node.log', request));
    for (const line of page.lines) session.print(session.globals.json ? line : formatLogLine(line));
    if (!options.follow) return;
    session.terminal.endWithOutput?.();
    request = { ...request, cursor: page.cursor };
    if (page.lines.length === 0) await sleep(poll_interval_ms);
  }
}

export const register: Register = (program, wrap) => {
  addExamples(program.command('logs'), 'skein logs', {
    note: 'Follow the log of n2',
    line: 'skein logs -f n2',
  })
    .description('show the log of a node’s agent')
    .argument('[node]', 'default: this node')
    .option('-f, --follow', 'keep printing new lines')
    .option('-n, --lines <count>', 'how many of the last lines to print', '50')
    .action(wrap(showLog));
};
