/**
 * Compares the block nodes that the hardware profile builds with hand-written configurations, through QEMU's
 * block layer (`qemu-img bench`). The configurations take turns in one run.
 *
 *     node bench/disk-profile.ts [--on file|device] [--dir DIRECTORY] [--trials N]
 *
 * It creates a file in the directory. With `--on device` it measures a loop device on that file, as root.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { newest_profile, profile_defaults } from '../src/config/hypervisors/kvm-profile.ts';
import { diskParts } from '../src/drivers/hypervisor/kvm/hardware/guest-devices.ts';
import { withAccess } from '../src/drivers/hypervisor/kvm/profile/disk-access.ts';
import { needsIoUring } from '../src/drivers/testing/needs.ts';
import type { Measurement } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { table } from './report.ts';

interface Configuration {
  readonly name: string;
  readonly options: readonly string[];
}

const size_mib = 256;
/** The step scatters the requests over the disk, so that the kernel neither merges them nor reads ahead. */
const scattered = '-s 4k -S 4132k';
/** Every load of writes ends with a flush, so that a cache cannot hide their cost. */
const loads = [
  { name: '4 KiB reads, depth 1', count: 2000, options: `-d 1 ${scattered}` },
  { name: '4 KiB reads, depth 32', count: 8000, options: `-d 32 ${scattered}` },
  { name: '4 KiB commits', count: 500, options: `-w -d 1 ${scattered} --flush-interval 1` },
  { name: '4 KiB writes, depth 32', count: 8000, options: `-w -d 32 ${scattered} --flush-interval 1000` },
  { name: '1 MiB reads', count: 192, options: '-d 4 -s 1M' },
  { name: '1 MiB writes', count: 192, options: '-w -d 4 -s 1M --flush-interval 16' },
] as const;

const run = (program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { encoding: 'utf8', timeout: 120_000 }).trim();

async function ofProfile(path: string): Promise<Configuration> {
  const hvparams = { ...profile_defaults, hardware_profile: newest_profile };
  const disk = await withAccess(hvparams, { path, mode: 'rw', uuid: 'bench' }, true);
  const { file, node } = diskParts({ hvparams, disks: [disk], protected: false }, 0);
  return { name: 'profile', options: [`json:${JSON.stringify({ ...node, file })}`] };
}

async function byHand(path: string): Promise<readonly Configuration[]> {
  const methods = ['threads', 'native', ...((await needsIoUring()) ? [] : ['io_uring'])];
  return ['none', 'writeback'].flatMap((cache) =>
    methods
      .filter((aio) => aio !== 'native' || cache === 'none')
      .map((aio) => ({ name: `${cache}/${aio}`, options: ['-f', 'raw', '-t', cache, '-i', aio, path] })),
  );
}

function requestsPerSecond(path: string, { options }: Configuration, load: (typeof loads)[number]): number {
  // Empty the host's cache. A guest reads what its own cache lacks, which the host rarely has.
  run(
    'dd',
    'if=/dev/null',
    `of=${path}`,
    'oflag=nocache',
    'conv=notrunc,fdatasync',
    'count=0',
    'status=none',
  );
  const said = run(
    'qemu-img',
    'bench',
    '--pattern=90',
    '-c',
    `${load.count}`,
    ...load.options.split(' '),
    ...options,
  );
  return load.count / Number(/completed in ([\d.]+) seconds/.exec(said)![1]);
}

async function measure(path: string, trials: number): Promise<readonly Measurement[]> {
  const all = [await ofProfile(path), ...(await byHand(path))];
  const found: Measurement[] = [];
  const context = { emit: (each: Measurement) => void found.push(each) };
  const rates = loads.map((load) => {
    const series = all.map(({ name }) => measureSeries(context, `${load.name}: ${name}`, 'count'));
    for (let trial = 0; trial < trials; trial += 1)
      for (const at of all.map((_each, turn) => (trial + turn) % all.length))
        series[at]!.add(requestsPerSecond(path, all[at]!, load));
    const medians = series.map((each) => each.emit());
    emitRatio(
      context,
      `${load.name}: profile to the best`,
      medians[0]! / Math.max(...medians.slice(1)),
      null,
    );
    return medians;
  });
  // A disk has one configuration for all its loads, so the goal applies to their geometric mean.
  for (const [at, { name }] of [...all.entries()].slice(1)) {
    const mean = rates.reduce((product, rate) => (product * rate[0]!) / rate[at]!, 1) ** (1 / rates.length);
    emitRatio(context, `all loads: profile to ${name}`, mean, { kind: 'at-least', value: 0.95 });
  }
  return found;
}

const { values } = parseArgs({
  options: {
    on: { type: 'string', default: 'file' },
    dir: { type: 'string', default: '/var/tmp' },
    trials: { type: 'string', default: '12' },
  },
});
if (!['file', 'device'].includes(values.on)) throw new Error('--on must be file or device');
const dir = mkdtempSync(resolve(values.dir, 'skein-bench-'));
let device: string | undefined;
try {
  const image = join(dir, 'disk');
  run('dd', 'if=/dev/urandom', `of=${image}`, 'bs=1M', `count=${size_mib}`, 'conv=fsync', 'status=none');
  if (values.on === 'device') device = run('losetup', '--find', '--show', '--direct-io=on', image);
  console.log(table(await measure(device ?? image, Number(values.trials))).join('\n'));
} finally {
  if (device !== undefined) run('losetup', '--detach', device);
  rmSync(dir, { recursive: true });
}
