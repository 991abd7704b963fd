/**
 * Benchmarks the move of a disk to another storage pool, beside `qemu-img convert` between the same
 * directories.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { packageRoot } from '../cli/lab/host.ts';
import type { Lab } from '../cli/lab/lab.ts';
import { changingGuest, uncache } from './backup.ts';
import type { BenchContext, Figure } from './figure.ts';
import { timed } from './list.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const command_limit_ms = 300_000;

async function measure(context: BenchContext, lab: Lab, state: 'stopped' | 'running'): Promise<void> {
  // Within one file system, the local disk of a stopped instance would only be linked and not copied.
  const [kind, template] = state === 'stopped' ? ['shared-dir', 'sharedfile'] : ['dir', 'file'];
  const { leader } = await settled(lab);
  const size_mib = context.disk_mib ?? (context.quick ? 256 : 2_048);
  const env = { PATH: process.env.PATH, SKEIN_SOCKET: leader.socket };
  const time = async (...argv: string[]): Promise<number> => (await timed(argv, env, command_limit_ms))[0];
  const skein = (line: string): Promise<number> =>
    time(join(packageRoot(), 'bin', 'skein'), ...line.split(' '));
  async function diskPath(): Promise<string> {
    const { rows } = await leader.call('query', { resource: 'instance', fields: ['disk.paths'] });
    return String(rows[0]!['disk.paths']);
  }

  const pools = ['one', 'two'];
  for (const name of pools) {
    mkdirSync(join(lab.dir, name));
    await skein(`storage pool add ${name} --${kind} ${join(lab.dir, name)}`);
  }
  await skein(
    `instance add -t ${template} --disk 0:size=${size_mib},pool=one --no-nics --no-install --no-start -B memory=32m -H kvm:hardware_profile=tuned-1 web`,
  );
  const fill = ['if=/dev/urandom', 'bs=1M', `count=${size_mib}`, 'conv=notrunc,fsync', 'status=none'];
  execFileSync('dd', [...fill, `of=${await diskPath()}`]);
  writeFileSync(await diskPath(), changingGuest(size_mib), { flag: 'r+' });

  if (state === 'running') await skein('instance startup web');
  const peer = measureSeries(context, `disk-move/${state}: qemu-img convert`, 'ms');
  const deletion = measureSeries(context, `disk-move/${state}: rm`, 'ms');
  const move = measureSeries(context, `disk-move/${state}: disk move`, 'ms');
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    const target = pools.reverse()[0]!;
    const [source, copy] = [await diskPath(), join(lab.dir, target, 'copy')];
    uncache(source);
    // With this cache mode the copy is durable when the command ends, as Skein's is.
    peer.add(await time('qemu-img', 'convert', '-U', '-t', 'writeback', '-f', 'raw', source, copy));
    const deletion_ms = await time('rm', copy);
    deletion.add(deletion_ms);
    uncache(source);
    move.add(await skein(`disk move web 0 --pool ${target}`));
    // The source's blocks are freed in the background, which must not slow down the peer's next round.
    await sleep(1_000 + 2 * deletion_ms);
  }
  const ratio = peer.emit() / move.emit('the whole command');
  emitRatio(context, `disk-move/${state}: speed ÷ qemu-img`, ratio, { kind: 'at-least', value: 0.8 });
  deletion.emit();
}

export const disk_move: Figure = {
  name: 'disk-move',
  summary: 'the move of a disk with 2 GiB of data to another storage pool, beside qemu-img convert',
  root: false,
  needs: [
    ['qemu-img', 'qemu-utils'],
    ['qemu-system-x86_64', 'qemu-system-x86'],
  ],
  usual_trials: 3,
  async run(context) {
    for (const state of ['running', 'stopped'] as const)
      await withLab((lab) => measure(context, lab, state), 'kvm', undefined, 1);
  },
};
