/** Shows the progress of an upload or a download in one line. It appears only on a terminal. */
import { bytes_per_mib } from '../../src/text/quantities.ts';
import type { Terminal } from '../runtime/terminal.ts';

export interface TransferProgress extends Disposable {
  show(done_bytes: number): void;
}

const interval_ms = 200;
const clear_line = Buffer.from('\r\x1b[K');
const mib = (bytes: number): string => (bytes / bytes_per_mib).toFixed(1);

/**
 * Creates the progress line, which is removed when the result is disposed.
 * @param total_bytes the size of the transfer, or 0 if it is unknown
 */
export function transferProgress(terminal: Terminal, title: string, total_bytes: number): TransferProgress {
  let next_ms = 0;
  return {
    show(done_bytes) {
      if (!terminal.err_is_tty || terminal.now_ms() < next_ms) return;
      next_ms = terminal.now_ms() + interval_ms;
      const percent = Math.floor((100 * done_bytes) / total_bytes);
      const rest = total_bytes > 0 ? `of ${mib(total_bytes)} MiB (${percent}%)` : 'MiB';
      terminal.err(clear_line);
      terminal.err(`${title}: ${mib(done_bytes)} ${rest}`);
    },
    [Symbol.dispose]() {
      if (next_ms > 0) terminal.err(clear_line);
    },
  };
}
