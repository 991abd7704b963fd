/**
 * Benchmarks the comparison of both replicas of a whole mirrored disk after a crash, at the default
 * `resync-rate`. The baseline is reading and hashing the disk's file.
 */
import { createHash } from 'node:crypto';
import { createReadStream, readFileSync } from 'node:fs';
import { ticks_per_s } from '../src/drivers/host/host-counters.ts';
import { settleCopy } from '../src/drivers/mirror/settle.ts';
import { MirroredGuest, mib } from '../test/hosts/mirror-space/mirrored-guest.ts';
import type { BenchContext, Figure } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';

const name = 'mirror-comparison';

async function timed(work: () => Promise<unknown>): Promise<number> {
  const begun_ms = performance.now();
  await work();
  return (performance.now() - begun_ms) / 1000;
}

async function readAndHash(path: string): Promise<void> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path, { highWaterMark: mib })) hash.update(chunk);
}

function cpuSeconds(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ');
  return (Number(fields[11]) + Number(fields[12])) / ticks_per_s;
}

/** Times one comparison. The files are dropped from the page cache first, as after a restart of the host. */
async function compare(guest: MirroredGuest): Promise<{ readonly wall_s: number; readonly cpu_s: number }> {
  for (const image of guest.images) await settleCopy(image);
  await guest.start();
  const processes = (await Promise.all(guest.keepers.map((keeper) => keeper.list()))).flat();
  const used = (): number => processes.reduce((sum, { pid }) => sum + cpuSeconds(pid), 0);
  const before_s = used();
  const result = { wall_s: await timed(() => guest.resync()), cpu_s: used() - before_s };
  await guest.stopAndCompare();
  return result;
}

async function run(context: BenchContext): Promise<void> {
  const size_mib = context.quick ? 1024 : 4096;
  const series = (what: string) => measureSeries(context, `${name}/${what}`, 's');
  const [hashing, hashing_cpu] = [series('read and hash'), series('read and hash, CPU')];
  const [comparing, comparing_cpu] = [series('full disk'), series('full disk, CPU of both hosts')];
  const skipping = series('nearly empty disk');
  const [full, sparse] = [new MirroredGuest(size_mib * mib), new MirroredGuest(mib * mib)];
  try {
    full.fill(full.images, 1, size_mib - 1, 1);
    sparse.fill(sparse.images, mib / 2, 64, 1);
    for (let trial = 0; trial < context.trials; trial++) {
      context.signal.throwIfAborted();
      for (const image of full.images) await settleCopy(image);
      const before_s = cpuSeconds(process.pid);
      hashing.add(await timed(() => readAndHash(full.images[0])));
      hashing_cpu.add(cpuSeconds(process.pid) - before_s);
      const { wall_s, cpu_s } = await compare(full);
      comparing.add(wall_s);
      comparing_cpu.add(cpu_s);
      skipping.add((await compare(sparse)).wall_s);
    }
  } finally {
    await Promise.all([full.close(), sparse.close()]);
  }
  const ratio = hashing.emit(`SHA-256 of ${size_mib} MiB`) / comparing.emit(`${size_mib} MiB`);
  emitRatio(context, `${name}/speed beside reading and hashing`, ratio, { kind: 'at-least', value: 0.7 });
  hashing_cpu.emit();
  comparing_cpu.emit();
  skipping.emit('1 TiB with 64 MiB of data');
}

export const mirrorComparison: Figure = {
  name,
  summary: 'the comparison of a whole mirrored disk after a crash',
  root: false,
  needs: [['qemu-system-x86_64', 'qemu-system-x86']],
  usual_trials: 3,
  run,
};
