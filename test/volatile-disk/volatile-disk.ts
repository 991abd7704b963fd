/**
 * A FUSE file system that stores written data only when it is synced. Names and sizes are stored at once. A
 * write with O_DSYNC stores only its own pages, and a punched hole needs a sync like any write.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { runTool } from '../../cli/lab/run-tool.ts';

export interface VolatileDisk {
  /**
   * A directory with the same files, but only their synced data. That is the minimum that survives a power
   * cut. Do not write to it.
   */
  readonly stable_dir: string;
  /**
   * Simulates a power cut. Each unsynced page of 4 KiB keeps its last write, the one before, or neither. Open
   * descriptors can no longer write. Returns the number of pages that lost their last write.
   */
  cutPower(seed: number): Promise<number>;
  /**
   * The next sync that has data to store in a file of at least 1 MiB drops that data. As on Linux, each open
   * descriptor gets EIO once, and the data stays readable until it leaves the page cache.
   */
  failNextSync(): Promise<void>;
  failedSyncs(): Promise<number>;
  /** Blocks all syncs for the next `ms` milliseconds. A power cut makes the blocked syncs fail. */
  stallSyncs(ms: number): Promise<void>;
  /** Also deletes the data. */
  unmount(): Promise<void>;
}

export interface VolatileOptions {
  /**
   * Delays each sync. Reads and other files are served meanwhile, but Linux makes writes and syncs of the
   * same FUSE file wait. A benchmark should therefore use `mountSlowDisk`.
   */
  readonly sync_delay_ms?: number;
}

const timeout_ms = 60_000;

/** The reason to skip a test, or false. */
export const no_volatile_disk: string | false =
  process.getuid?.() === 0 && ['/dev/fuse', '/usr/bin/gcc', '/usr/include/fuse3'].every(existsSync)
    ? false
    : 'needs root, /dev/fuse, and the packages gcc and libfuse3-dev';

async function compile(program: string): Promise<void> {
  const sources = ['file-system.c', 'cache.c'].map((name) => join(import.meta.dirname, name));
  const flags = ['-O1', '-Wall', '-pthread', '-D_GNU_SOURCE', '-D_FILE_OFFSET_BITS=64'];
  await runTool(['gcc', ...flags, '-o', program, ...sources, '-lfuse3'], { timeout_ms });
}

/**
 * Mounts an empty disk, which is also unmounted if this process dies. Await each of its methods before the
 * next.
 */
export async function mountVolatileDisk(
  mountpoint: string,
  options: VolatileOptions = {},
): Promise<VolatileDisk> {
  const scratch = mkdtempSync(join(tmpdir(), 'skein-volatile-'));
  const program = join(scratch, 'file-system');
  const stable_dir = join(scratch, 'stable');
  try {
    for (const dir of [stable_dir, mountpoint]) mkdirSync(dir, { recursive: true });
    await compile(program);
    const server = spawn(program, [resolve(mountpoint), String(options.sync_delay_ms ?? 0)], {
      cwd: stable_dir,
      stdio: ['pipe', 'pipe', 'inherit'],
      // Detach the server, so that Ctrl-C in the terminal does not kill it before it has unmounted.
      detached: true,
    });
    const answers = createInterface(server.stdout);
    const ask = async (command: string): Promise<number> => {
      server.stdin.write(`${command}\n`);
      const [line] = await once(answers, 'line', { signal: AbortSignal.timeout(timeout_ms) });
      return Number(line);
    };
    await ask('failed-syncs');
    return {
      stable_dir,
      cutPower: (seed) => ask(`cut-power ${seed}`),
      failedSyncs: () => ask('failed-syncs'),
      async failNextSync() {
        await ask('fail-next-sync');
      },
      async stallSyncs(ms) {
        await ask(`stall-syncs ${ms}`);
      },
      async unmount() {
        server.stdin.end();
        if (server.exitCode === null && server.signalCode === null)
          await once(server, 'exit', { signal: AbortSignal.timeout(timeout_ms) });
        rmSync(scratch, { recursive: true, force: true });
      },
    };
  } catch (error) {
    rmSync(scratch, { recursive: true, force: true });
    throw error;
  }
}
