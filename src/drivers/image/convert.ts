/**
 * Writes an image file of any format to a volume. Two processes share the work. An unprivileged qemu-nbd (the
 * "parser") parses the image and cannot reach the volume. qemu-img copies raw data from it to the volume.
 * Only qemu-img is registered for fencing, which stops its writes if another host may take the volume over.
 */

import { existsSync } from 'node:fs';
import { chown, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Image } from '../../config/model.ts';
import { confinesAsRoot } from '../process/confinement.ts';
import { containedArgv } from '../process/contained-argv.ts';
import { movedGib } from '../process/progress.ts';
import { outputTail, runCommand } from '../process/run-command.ts';
import { steadyMs } from '../process/steady-clock.ts';
import { type Reader, withExport } from '../storage/copy/reader.ts';
import { withDiskFiles } from '../storage/uri/uri-files.ts';
import { parserSaid, qemuFormat } from './inspect.ts';
import type { ImageTarget, ImageTask } from './types.ts';
import { parser_env, parser_input, parser_uid, unprivileged } from './unprivileged.ts';

const start_timeout_ms = 60_000;
const poll_ms = 5;
/**
 * The timeout for the copy. It is only a fallback, because canceling the job that writes the image ends the
 * copy sooner.
 */
const copy_timeout_ms = 86_400_000;
/** This limit is only a fallback, because qemu-nbd is stopped when the copy ends. */
const parser_lifetime_ms = 24 * 86_400_000;
/**
 * An image above this size is written through instead of piling up in the page cache, because the caller's
 * final flush has a timeout.
 */
const max_cached_bytes = 8 * 2 ** 30;

/** Serves the image's raw content on a Unix socket while `use` runs. */
async function withParser<T>(
  path: string,
  format: Image['format'],
  signal: AbortSignal,
  use: (socket: string) => Promise<T>,
): Promise<T> {
  // Only root can enter the outer directory. The parser reaches the inner one as its working directory.
  const outer = await mkdtemp(join(tmpdir(), 'skein-image-'));
  const cwd = join(outer, 'parser');
  const stop = new AbortController();
  let ended: Promise<unknown> | undefined;
  try {
    await mkdir(cwd);
    if (confinesAsRoot()) await chown(cwd, parser_uid, parser_uid);
    const own = ['--socket=/proc/self/cwd/socket', '--pid-file=/proc/self/cwd/ready'];
    const argv = ['qemu-nbd', '--read-only', `--format=${qemuFormat(format)}`, ...own, parser_input];
    let failure: Error | undefined;
    ended = runCommand(await unprivileged(argv, path), {
      timeout_ms: parser_lifetime_ms,
      env: parser_env,
      cwd,
      allow_failure: true,
      signal: AbortSignal.any([signal, stop.signal]),
    })
      .then(({ stderr }) => Promise.reject(new Error(`qemu-nbd cannot open it: ${parserSaid(stderr)}`)))
      .catch((error: Error) => {
        failure = error;
      });
    for (
      const deadline_ms = steadyMs() + start_timeout_ms;
      !existsSync(join(cwd, 'ready'));
      await sleep(poll_ms)
    ) {
      if (failure !== undefined) throw failure;
      if (steadyMs() > deadline_ms)
        throw new Error(`qemu-nbd did not open it within ${start_timeout_ms / 1000} s`);
    }
    return await use(join(cwd, 'socket'));
  } finally {
    stop.abort();
    await ended;
    await rm(outer, { recursive: true, force: true });
  }
}

export function readImage<T>(
  path: string,
  format: Image['format'],
  signal: AbortSignal,
  use: (from: Reader) => Promise<T>,
): Promise<T> {
  return withParser(path, format, signal, (socket) => withExport({ socket, name: '' }, signal, use));
}

/** Receives the output of `qemu-img convert -p`, which repeats `(12.34/100%)` without line breaks. */
function progressOutput(onShare: (share: number) => void): Writable {
  return new Writable({
    write(chunk: Buffer, _encoding, done) {
      const percent = [...chunk.toString().matchAll(/\(([\d.]+)\/100%\)/g)].at(-1)?.[1];
      if (percent !== undefined) onShare(Number(percent) / 100);
      done();
    },
  });
}

/** Data on the volume beyond the end of the image is kept. The caller syncs the volume. */
export function convertImage(
  path: string,
  format: Image['format'],
  size_bytes: number,
  target: ImageTarget,
  { signal, progress }: ImageTask,
): Promise<void> {
  const { admit, opened } = target;
  return withParser(path, format, signal, (socket) =>
    withDiskFiles([target], { signal, ...(admit && { admit }) }, async ({ paths, prefix }) => {
      await opened?.();
      const cached = size_bytes > max_cached_bytes && prefix.length === 0 ? 'writethrough' : 'unsafe';
      // Bypass the page cache if another host can take the volume over, because a cached write could land
      // after that host's writes. The FUSE file that stands for a URI has no such cache.
      const cache = admit !== undefined && prefix.length === 0 ? 'none' : cached;
      const from = `nbd+unix:///?socket=${encodeURIComponent(socket)}`;
      // The FUSE file that stands for a URI cannot punch holes, so zeros are written.
      const zeros = prefix.length > 0 ? ['-S', '0'] : [];
      const argv = [
        'qemu-img',
        'convert',
        '-n',
        '-p',
        ...zeros,
        '-W',
        '-t',
        cache,
        '-f',
        'raw',
        '-O',
        'raw',
        from,
        paths[0]!,
      ];
      const output = progressOutput((share) =>
        progress('writing the image', Math.round(share * size_bytes), size_bytes),
      );
      const options = {
        timeout_ms: copy_timeout_ms,
        progress: movedGib,
        allow_failure: true,
        admit,
        signal,
        output,
      };
      const { code, stderr } = await runCommand([...prefix, ...(await containedArgv(argv))], options);
      if (code !== 0) throw new Error(`it cannot be copied to the disk: ${outputTail(stderr, 2)}`);
    }),
  );
}
