/**
 * Writes images through a process of its own, which the keeper can end whatever the agent does
 * (docs/internals/fencing.md, "Programs that write to disks"). Each piece is synced before the next, so that
 * no more than one is in the page cache when it is killed.
 */
import { PassThrough } from 'node:stream';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import type { WriteFence } from './types.ts';

/** Says a line whenever it is ready; reads one, and the bytes that it announces. */
const script =
  'while echo && read -r at bytes path; do dd of="$path" seek="$at" bs="$bytes" count=1 status=none ' +
  'iflag=fullblock oflag=seek_bytes,nofollow conv=nocreat,notrunc,fdatasync || exit; done';
/** Of a whole copy; its step ends it sooner. */
const timeout_ms = 24 * 86_400_000;

type Write = (path: string, offset: number, bytes: Uint8Array) => Promise<void>;

/**
 * Calls `use` once the process is admitted, and ends that after it. What waits is what `use` has not awaited.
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
      input.write(`${offset} ${bytes.byteLength} ${path}\n`);
      input.write(bytes);
      await nextLine();
    });
  } finally {
    over.abort();
    await ended;
  }
}
