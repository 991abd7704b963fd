/**
 * The live view of `skein top`. It uses the terminal's alternate screen, and restores the terminal when it
 * ends.
 */
import { ApiCallError } from '../../../src/node/services/api/api-client.ts';
import type { Usage } from '../../../src/node/services/api/api-types.ts';
import { realAfter } from '../../../src/runtime/real-after.ts';
import { startTask } from '../../../src/runtime/task.ts';
import { formatTime } from '../../output/fields.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import type { Terminal } from '../../runtime/terminal.ts';
import { type Order, orders, sorted, topLines } from './top-screen.ts';

const control = {
  enter: Buffer.from('\x1b[?1049h'),
  leave: Buffer.from('\x1b[?1049l'),
  home: Buffer.from('\x1b[H'),
  clear_line: Buffer.from('\x1b[K'),
  clear_rest: Buffer.from('\x1b[J'),
};
/** q, Ctrl-C and Ctrl-D. */
const quit_keys = ['q', '\x03', '\x04'];

function draw(terminal: Terminal, usage: Usage, order: Order, problem: string): void {
  const keys = `by ${order}. Keys: ${orders.map((one) => `${one[0]} ${one}`).join(', ')}, q quit`;
  const lines = [
    `${formatTime(usage.time)} ${keys}`,
    problem,
    ...topLines(sorted(usage, order), (terminal.rows ?? 24) - 3),
  ];
  terminal.out(control.home);
  for (const line of lines) {
    terminal.out(control.clear_line);
    terminal.out(`${line.slice(0, terminal.columns)}\n`);
  }
  terminal.out(control.clear_rest);
}

/**
 * Resolves when the user quits. While the agent does not answer, the last figures stay on the screen with a
 * notice.
 */
export async function showLive(
  session: Session,
  ask: () => Promise<Usage>,
  first_order: Order,
  interval_ms: number,
): Promise<void> {
  const { terminal } = session;
  let [usage, order, problem] = [await ask(), first_order, ''];
  const quit = Promise.withResolvers<void>();

  async function refresh(signal: AbortSignal): Promise<void> {
    try {
      [usage, problem] = [await ask(), ''];
    } catch (error) {
      if (!(error instanceof ApiCallError || error instanceof CliError)) throw error;
      problem = `Cannot refresh: ${error.message}`;
      await session.disconnect();
    }
    if (!signal.aborted) draw(terminal, usage, order, problem);
  }
  function onKeys(chunk: Buffer): void {
    for (const key of chunk.toString()) {
      if (quit_keys.includes(key)) quit.resolve();
      order = orders.find((one) => one[0] === key) ?? order;
    }
    draw(terminal, usage, order, problem);
  }

  const undo = terminal.onInterrupt(quit.resolve);
  const keyboard = terminal.stdin_is_tty ? terminal.stdin : null;
  keyboard?.setRawMode?.(true);
  keyboard?.on('data', onKeys);
  terminal.out(control.enter);
  const task = startTask({ after: realAfter }, null, {
    every_ms: interval_ms,
    on_failure: quit.reject,
    run: refresh,
  });
  try {
    draw(terminal, usage, order, problem);
    await quit.promise;
  } finally {
    task.stop();
    undo();
    keyboard?.off('data', onKeys);
    keyboard?.setRawMode?.(false);
    terminal.out(control.leave);
  }
}
