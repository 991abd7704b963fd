/**
 * Benchmarks the creation of 20 fake instances with OpenTofu, compared with `skein instance batch-create`.
 */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { packageRoot } from '../cli/lab/host.ts';
import type { Lab } from '../cli/lab/lab.ts';
import { createWorkspace } from '../terraform/testing/workspace.ts';
import { nowMs } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const names = Array.from({ length: 20 }, (_, at) => `vm${at}`);
const settings = {
  disk_template: 'sharedfile',
  disks: [{ size: 16 }],
  nics: [],
  os: 'noop',
  beparams: { memory: 128 },
};
const config = `resource "skein_instance" "vm" {
  for_each      = toset(${JSON.stringify(names)})
  name          = each.key
  os            = "noop"
  memory_mib    = 128
  disk_template = "sharedfile"
  disk {
    name     = "root"
    size_mib = 16
  }
}`;

async function timed(act: () => Promise<unknown>): Promise<number> {
  const begun_ms = nowMs();
  await act();
  return nowMs() - begun_ms;
}

async function compare(context: BenchContext, lab: Lab): Promise<void> {
  await settled(lab);
  const { dir, write, tofu } = await createWorkspace(lab);
  const skein = (...args: string[]) =>
    promisify(execFile)(join(packageRoot(), 'bin/skein'), ['--socket', lab.node('n1').socket, ...args], {
      cwd: dir,
      timeout: 120_000,
    });
  write(config);
  writeFileSync(join(dir, 'batch.json'), JSON.stringify(names.map((name) => ({ name, ...settings }))));
  const batch = measureSeries(context, 'terraform/batch-create', 'ms');
  const apply = measureSeries(context, 'terraform/apply', 'ms');
  const saved = measureSeries(context, 'terraform/apply of a saved plan', 'ms');
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    batch.add(await timed(() => skein('instance', 'batch-create', 'batch.json')));
    for (const name of names) await skein('instance', 'remove', '--force', name);
    await tofu('plan', '-out=saved');
    saved.add(await timed(() => tofu('apply', 'saved')));
    await tofu('destroy', '-auto-approve');
    apply.add(await timed(() => tofu('apply', '-auto-approve')));
    await tofu('destroy', '-auto-approve');
  }
  const batch_ms = batch.emit();
  const goal = { kind: 'below', value: 1.5 } as const;
  emitRatio(context, 'terraform/saved plan to batch-create', saved.emit() / batch_ms, goal);
  emitRatio(context, 'terraform/apply to batch-create', apply.emit('including its plan') / batch_ms, goal);
}

export const terraform: Figure = {
  name: 'terraform',
  summary: 'creating 20 fake instances with OpenTofu, and with instance batch-create',
  root: false,
  needs: [['tofu', 'opentofu # or install it from conda-forge']],
  run: (context) => withLab((lab) => compare(context, lab), 'fake', false),
};
