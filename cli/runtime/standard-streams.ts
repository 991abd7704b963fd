/**
 * Standard output and standard error of all programs. A failed write does not interrupt a command, so its
 * work is finished and its exit status tells the truth. A reader that has seen enough (`| head`) is no error,
 * but lost output is.
 */
import { getSystemErrorMessage } from 'node:util';

type Write = (text: string | Uint8Array) => void;

let is_output_closed = false;
let only_prints = false;

/** It opens the stream at the first write, because that takes time, and drops what follows an error. */
function writerTo(name: 'stdout' | 'stderr', onError: (error: NodeJS.ErrnoException) => void): Write {
  let stream: NodeJS.WriteStream | undefined;
  let has_failed = false;
  return (text) => {
    stream ??= process[name].on('error', (error) => {
      if (has_failed) return;
      has_failed = true;
      onError(error);
    });
    if (!has_failed) stream.write(text);
  };
}

/** There is no place to report its errors. */
export const writeErr: Write = writerTo('stderr', () => undefined);

export const writeOut: Write = writerTo('stdout', ({ code, errno, message }) => {
  is_output_closed = true;
  if (code !== 'EPIPE') {
    const reason = errno === undefined ? message : getSystemErrorMessage(errno);
    writeErr(`skein: cannot write the output: ${reason}\nTry: send the output to another place\n`);
    process.on('exit', (status) => {
      if (status === 0) process.exitCode = 1;
    });
  }
  if (only_prints) process.exit();
});

/**
 * For a command that from now on only prints, perhaps for ever: the process ends when its output takes no
 * more.
 */
export function endWithOutput(): void {
  only_prints = true;
  if (is_output_closed) process.exit();
}
