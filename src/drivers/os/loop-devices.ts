/**
 * Shows disks that are files as block devices, which many OS definitions need. A small process holds each
 * loop device open and has detached it already, so the kernel releases it when the last user has ended. That
 * process ends with its input, and therefore also when the agent dies.
 */

import { PassThrough } from 'node:stream';
import { outputTail, runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';

const attach_timeout_ms = 60_000;
/** The script that uses the device has a shorter limit. */
const lifetime_ms = 24 * 86_400_000;

/** A script that was killed may have left the mappings of kpartx, which would keep the device. */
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
  /** The start of the command line of a program that sees the files. */
  readonly prefix: readonly string[];
  readonly read_only: boolean;
  /** Told why a file got no device. It is then used as it is, as under Ganeti. */
  onProblem(text: string): void;
}

interface LoopDevice {
  readonly path: string;
  /** Resolves with why its data did not reach the file, or with null. */
  release(): Promise<string | null>;
}

/** Resolves with a text if there can be no device. */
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
 * `use` gets a device for each file, and null for each null. What it wrote is in the files when this
 * resolves.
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
