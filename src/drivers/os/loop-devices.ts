/**
 * Provides loop devices for disks that are files, because many OS definitions need block devices. A small
 * process holds each loop device open and has already detached it, so the kernel releases the device when its
 * last user has ended. That process ends when its standard input is closed, and therefore also when the agent
 * dies.
 */

import { PassThrough } from 'node:stream';
import { outputTail, runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';

const attach_timeout_ms = 60_000;
/**
 * The maximum lifetime of the holding process. It is only a fallback, because the script that uses the device
 * has a shorter timeout.
 */
const lifetime_ms = 24 * 86_400_000;

/**
 * The shell script that holds a loop device. At its end it removes the device's kpartx mappings. An OS script
 * that was killed may have left them, and they would keep the device in use.
 */
const holder = `
device=$(losetup --find --show "$@") || exit
command exec 9<"$device"
held=$?
losetup --detach "$device" && [ $held = 0 ] || exit 1
echo "$device"
read -r _
for mapping in /sys/block/"\${device##*/}"/holders/*; do
  [ ! -e "$mapping" ] || dmsetup remove --deferred "$(cat "$mapping/dm/name")"
done
sync "$device"
`;

export interface LoopOptions {
  /** The command line prefix that makes the disk files visible to a program. */
  readonly prefix: readonly string[];
  readonly read_only: boolean;
  /** Receives the reason why a file got no loop device. The file is then used directly, as under Ganeti. */
  onProblem(text: string): void;
}

interface LoopDevice {
  readonly path: string;
  /**
   * Releases the device. Resolves with the reason if its data did not reach the file, and otherwise with
   * null.
   */
  release(): Promise<string | null>;
}

/** Attaches a file to a loop device. If that fails, it resolves with the error text instead. */
async function attach(file: string, { prefix, read_only }: LoopOptions): Promise<LoopDevice | string> {
  const input = new PassThrough();
  const attached = Promise.withResolvers<string>();
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), attach_timeout_ms);
  const argv = [...prefix, '/bin/sh', '-c', holder, 'sh', ...(read_only ? ['--read-only'] : []), file];
  const ended = runCommand(argv, {
    timeout_ms: lifetime_ms,
    input,
    signal: late.signal,
    allow_failure: true,
    onLine: (line, stream) => void (stream === 'stdout' && attached.resolve(line)),
  }).then(
    ({ code, stderr }) => (code === 0 ? null : outputTail(stderr, 2)),
    () => 'losetup did not finish',
  );
  const path = await Promise.race([attached.promise, ended.then(() => null)]);
  clearTimeout(timer);
  if (path === null) return String(await ended);
  return {
    path,
    release() {
      input.end();
      return ended;
    },
  };
}

/**
 * Calls `use` with a loop device for each file. An entry is null if the file was null or got no device.
 * Everything that `use` wrote has reached the files when this resolves.
 */
export async function withLoopDevices(
  files: readonly (string | null)[],
  options: LoopOptions,
  use: (devices: readonly (string | null)[]) => Promise<void>,
): Promise<void> {
  const devices: (LoopDevice | null)[] = [];
  let problems: readonly (string | null | undefined)[];
  try {
    for (const [index, file] of files.entries()) {
      const device = file === null ? null : await attach(file, options);
      if (typeof device === 'string')
        options.onProblem(`disk ${index} is passed without a loop device: ${device}`);
      devices.push(typeof device === 'string' ? null : device);
    }
    await use(devices.map((device) => device?.path ?? null));
  } finally {
    problems = await Promise.all(devices.map((device) => device?.release()));
  }
  const problem = problems.find((each) => typeof each === 'string');
  if (problem !== undefined) throw new DriverError('failed', `cannot flush a loop device: ${problem}`);
}
