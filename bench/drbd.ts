/**
 * Compares the write speed of a guest on the disk templates `mirror`, `drbd` and `plain`, in turn on the same
 * hosts. The hosts are User-Mode Linux with one CPU, where system calls are slow. That favors DRBD, which
 * replicates inside the kernel.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectApi } from '../src/node/services/api/api-client.ts';
import { DrbdCluster } from '../test/hosts/support/drbd-cluster.ts';
import type { BenchContext, Figure } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { addGuest, packDd, Shell, unpackDd, writesPerSecond } from './mirror.ts';

const templates = ['plain', 'drbd', 'mirror'] as const;

const loads = [
  { name: 'durable 4 KiB writes a second', count: 300, oflag: 'direct,dsync', bytes: 4096 },
  { name: 'sequential MiB a second', count: 48, oflag: 'direct', bytes: 1 << 20 },
] as const;

async function startGuest(cluster: DrbdCluster, template: string, dd_image: string): Promise<Shell> {
  const client = await connectApi(cluster.via.socket);
  const is_replicated = template !== 'plain';
  await addGuest(client, template, {
    disk_template: template,
    pnode: 'h2',
    ...(is_replicated && { snode: 'h3' }),
    ignore_ipolicy: true,
    hvparams: { cdrom_image_path: dd_image, cdrom_disk_type: 'paravirtual' },
  }).finally(() => client.close());
  if (is_replicated) await cluster.reports(/in sync/, template);
  const shell = await Shell.open(cluster.host('h2'), template);
  await unpackDd(shell);
  return shell;
}

async function measure(context: BenchContext, cluster: DrbdCluster, shells: readonly Shell[]): Promise<void> {
  for (const { name, count, oflag, bytes } of loads) {
    const series = templates.map((template) => measureSeries(context, `drbd/${name}, ${template}`, 'count'));
    for (let round = 0; round < context.trials; round += 1)
      for (const [at, shell] of shells.entries()) {
        context.signal.throwIfAborted();
        series[at]!.add(await writesPerSecond(shell, count, oflag, bytes));
      }
    for (const template of ['drbd', 'mirror']) await cluster.reports(/in sync/, template);
    const [, on_drbd = 0, on_mirror = 0] = series.map((each) => each.emit(`${count} writes a round`));
    emitRatio(context, `drbd/${name}, mirror beside drbd`, on_mirror / on_drbd, null);
  }
}

export const drbd: Figure = {
  name: 'drbd',
  summary: 'writes in a guest on mirror, on drbd and on plain, on the same User-Mode Linux hosts',
  root: true,
  needs: [
    ['qemu-system-x86_64', 'qemu-system-x86'],
    ['linux.uml', 'user-mode-linux'],
    ['drbdsetup', 'drbd-utils'],
    ['lvm', 'lvm2'],
    ['socat', 'socat'],
  ],
  usual_trials: 5,
  async run(context) {
    const dir = mkdtempSync(join(tmpdir(), 'skein-bench-'));
    const clean_ups: (() => Promise<void>)[] = [];
    const shells: Shell[] = [];
    try {
      const dd_image = packDd(dir);
      const cluster = await DrbdCluster.start({ after: (each) => void clean_ups.push(each) });
      for (const template of templates) shells.push(await startGuest(cluster, template, dd_image));
      await measure(context, cluster, shells);
    } finally {
      for (const shell of shells) shell.close();
      for (const cleanUp of clean_ups) await cleanUp();
      rmSync(dir, { recursive: true });
    }
  },
};
