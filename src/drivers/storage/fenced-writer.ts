/**
 * Writes disk images through a separate process, which the keeper (the host's supervisor process) can kill
 * even if the agent hangs. That stops the writes before another host takes the disk over
 * (docs/internals/fencing.md, "Programs that write to disks"). Each chunk is synced before the next is
 * written, so that at most one chunk is in the page cache when the process is killed.
 */
import { PassThrough } from 'node:stream';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import { noteData } from './bulk-data.ts';
import type { WriteFence } from './types.ts';

/**
 * The writer's shell script. It prints an empty line whenever it is ready. It then reads a header line
 * (offset, length and path) and writes that many bytes of its input.
 */
const script =
  'while echo && read -r at bytes path; do dd of="$path" seek="$at" bs="$bytes" count=1 status=none ' +
  'iflag=fullblock oflag=seek_bytes,nofollow conv=nocreat,notrunc,fdatasync || exit; done';
/**
 * The timeout for a whole copy. It is only a fallback, because the job that writes the disk ends the process
 * sooner.
 */
const timeout_ms = 24 * 86_400_000;

type Write = (path: string, offset: number, bytes: Uint8Array) => Promise<void>;

/**
 * Starts the writer process, calls `use` once the process has been registered for fencing (`fence.admit`),
 * and ends the process afterwards. There is no backpressure, so writes that `use` does not await are queued
 * in memory.
 */
export async function withFencedWriter<T>(fence: WriteFence, use: (write: Write) => Promise<T>): Promise<T> {
  const input = new PassThrough();
  const waiting: { resolve(): void; reject(error: Error): void }[] = [];
  const nextLine = () => new Promise<void>((resolve, reject) => void waiting.push({ resolve, reject }));
  const over = new AbortController();
  let failure: Error | null = null;
  const ended = runCommand(['/bin/sh', '-c', script], {
    timeout_ms,
    input,
    admit: fence.admit,
    signal: AbortSignal.any([fence.signal, over.signal]),
    onLine: (_line, stream) => {
      if (stream === 'stdout') waiting.shift()?.resolve();
    },
  })
    .then(
      () => 'the writer process exited',
      (error: Error) => error.message.replace(`"/bin/sh -c ${script}"`, 'the writer process'),
    )
    .then((why) => {
      failure = new DriverError('failed', `cannot write the disk: ${why}`);
      for (const { reject } of waiting.splice(0)) reject(failure);
    });
  try {
    await nextLine();
    return await use(async (path, offset, bytes) => {
      if (failure !== null) throw failure;
      if (/\n|\s$/.test(path))
        throw new DriverError(
          'invalid',
          `invalid disk path ${JSON.stringify(path)}: it must not contain a line break or end with white space`,
        );
      if (bytes.byteLength === 0) return;
      noteData(bytes.byteLength);
      input.write(`${offset} ${bytes.byteLength} ${path}\n`);
      input.write(bytes);
      await nextLine();
    });
  } finally {
    over.abort();
    await ended;
  }
}
