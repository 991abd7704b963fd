/**
 * Benchmarks the creation of an instance from a qcow2 image in the catalog, compared with `qemu-img convert`
 * to the same file system.
 */
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { packageRoot } from '../cli/lab/host.ts';
import type { Lab } from '../cli/lab/lab.ts';
import type { BenchContext, Figure } from './figure.ts';
import { timed } from './list.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

/** Half of the 2 GiB disk is random data, and the rest is unallocated. */
const make_image = `head -c 1G /dev/urandom >raw; truncate -s 2G raw; qemu-img convert -O qcow2 raw image; rm raw; sync`;

async function measure(context: BenchContext, lab: Lab): Promise<void> {
  const { leader } = await settled(lab);
  const env = { PATH: process.env.PATH, SKEIN_SOCKET: leader.socket };
  const skein = async (line: string): Promise<number> =>
    (await timed([join(packageRoot(), 'bin', 'skein'), ...line.split(' ')], env))[0];
  const [image, copy] = [join(lab.dir, 'image'), join(lab.dir, 'copy')];
  execFileSync('sh', ['-ec', make_image], { cwd: lab.dir, timeout: 120_000 });
  await skein(`image add --copies 1 test ${image}`);
  const peer = measureSeries(context, 'image-import/qemu-img convert', 'ms');
  const templates = ['file', 'sharedfile'].map((name) => ({
    name,
    own: measureSeries(context, `image-import/${name}`, 'ms'),
  }));
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    // With this cache mode the copy is durable when the command ends, as Skein's is.
    peer.add(
      (
        await timed(['qemu-img', 'convert', '-t', 'writeback', '-f', 'qcow2', '-O', 'raw', image, copy], env)
      )[0],
    );
    rmSync(copy);
    for (const { name, own } of templates) {
      own.add(
        await skein(
          `instance add -t ${name} -s 2g -n ${leader.name} --no-nics --no-start --no-cloud-init --image test web`,
        ),
      );
      await skein('instance remove -f web');
    }
  }
  const peer_ms = peer.emit();
  for (const { name, own } of templates)
    emitRatio(context, `image-import/${name} ÷ qemu-img`, own.emit('the whole command') / peer_ms, {
      kind: 'below',
      value: 1.2,
    });
}

export const imageImport: Figure = {
  name: 'image-import',
  summary: 'skein instance add --image with 1 GiB of data, beside qemu-img convert',
  root: false,
  needs: [['qemu-img', 'qemu-utils']],
  usual_trials: 5,
  run: (context) => withLab((lab) => measure(context, lab)),
};
