/** Shows the progress of an upload or a download in one line. */
import { bytes_per_mib } from '../../src/text/quantities.ts';
import type { Terminal } from '../runtime/terminal.ts';

export interface TransferProgress extends Disposable {
  show(done_bytes: number): void;
}

const interval_ms = 200;
/** Without a terminal, a long transfer prints a line this often. */
export const log_interval_ms = 60_000;
const clear_line = Buffer.from('\r\x1b[K');
const mib = (bytes: number): string => (bytes / bytes_per_mib).toFixed(1);

/**
 * Creates the progress line, which is removed when the result is disposed.
 * @param total_bytes the size of the transfer, or 0 if it is unknown
 */
export function transferProgress(terminal: Terminal, title: string, total_bytes: number): TransferProgress {
  const { err_is_tty } = terminal;
  let next_ms = err_is_tty ? 0 : terminal.now_ms() + log_interval_ms;
  return {
    show(done_bytes) {
      if (terminal.now_ms() < next_ms) return;
      next_ms = terminal.now_ms() + (err_is_tty ? interval_ms : log_interval_ms);
      const percent = Math.floor((100 * done_bytes) / total_bytes);
      const rest = total_bytes > 0 ? `of ${mib(total_bytes)} MiB (${percent}%)` : 'MiB';
      if (err_is_tty) terminal.err(clear_line);
      terminal.err(`${title}: ${mib(done_bytes)} ${rest}${err_is_tty ? '' : '\n'}`);
    },
    [Symbol.dispose]() {
      if (err_is_tty && next_ms > 0) terminal.err(clear_line);
    },
  };
}
