/**
 * Writes to standard output and standard error for all programs. A failed write does not interrupt a command,
 * so the command finishes its work and its exit status stays accurate. A reader that closes the pipe early
 * (`| head`) is not an error, but any other loss of output is.
 */
import { getSystemErrorMessage } from 'node:util';

type Write = (text: string | Uint8Array) => void;

let is_output_closed = false;
let only_prints = false;

/**
 * Returns a write function for a stream. It opens the stream only at the first write, because that takes
 * time. After an error, it drops all further output.
 */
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

/** Errors on standard error are ignored, because there is nowhere to report them. */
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
 * Makes the process exit when its standard output is closed. Call it when a command has nothing left to do
 * but print, possibly forever.
 */
export function endWithOutput(): void {
  only_prints = true;
  if (is_output_closed) process.exit();
}
