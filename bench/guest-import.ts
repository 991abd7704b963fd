/** Benchmarks the import of a full disk over a real SSH server, beside `ssh` with `dd`. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { packageRoot } from '../cli/lab/host.ts';
import type { Lab } from '../cli/lab/lab.ts';
import { startSshServer } from '../test/hosts/support/ssh-server.ts';
import { uncache } from './backup.ts';
import type { BenchContext, Figure } from './figure.ts';
import { timed } from './list.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const limit_ms = 600_000;

const domainWith = (
  disk: string,
): string => `<domain type="kvm"><name>web</name><memory unit="MiB">128</memory>
  <os><type>hvm</type></os><devices><disk type="file" device="disk"><driver type="raw"/>
  <source file="${disk}"/><target dev="vda" bus="virtio"/></disk></devices></domain>`;

interface ImportTimes {
  copy_ms: number;
  whole_ms: number;
  peak_mib: number;
}

/**
 * The copy counts from its first message until the job writes the disk, so it includes the checks after it.
 */
async function timeImport(
  skein: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<ImportTimes> {
  const started_ms = performance.now();
  const child = spawn(skein, args, { env, timeout: limit_ms });
  let [said, began_ms, copy_ms, peak_mib] = ['', 0, 0, 0];
  child.stderr.on('data', (text: Buffer) => {
    said += text;
    if (text.includes('Copying disk 0')) began_ms = performance.now();
    if (!text.includes('writing image')) return;
    copy_ms = performance.now() - began_ms;
    peak_mib = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1]) / 1024;
  });
  const [code] = await once(child, 'close');
  if (code !== 0 || began_ms === 0 || copy_ms === 0) throw new Error(`the import was not measured: ${said}`);
  return { copy_ms, whole_ms: performance.now() - started_ms, peak_mib };
}

async function measure(context: BenchContext, lab: Lab): Promise<void> {
  const { leader } = await settled(lab);
  await using server = await startSshServer(lab.dir);
  const env = { ...server.env, SKEIN_SOCKET: leader.socket };
  const skein = join(packageRoot(), 'bin', 'skein');
  const [disk, xml, copy] = [join(lab.dir, 'disk'), join(lab.dir, 'web.xml'), join(lab.dir, 'copy')];
  const count = `count=${context.disk_mib ?? (context.quick ? 256 : 2_048)}`;
  execFileSync('dd', ['if=/dev/urandom', `of=${disk}`, 'bs=1M', count, 'conv=fsync', 'status=none']);
  writeFileSync(xml, domainWith(disk));
  const peer = measureSeries(context, 'guest-import: ssh with dd', 'ms');
  const own = measureSeries(context, 'guest-import: the copy', 'ms');
  const whole = measureSeries(context, 'guest-import: the whole command', 'ms');
  const memory = measureSeries(context, 'guest-import: peak memory', 'MiB');
  const pipe = 'ssh "$0" dd if="$1" bs=1M status=none | dd of="$2" bs=1M conv=fsync status=none';
  const args = ['import', 'libvirt', `${server.destination}:${xml}`, '--confirm-stopped', '-t', 'file'];
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    uncache(disk);
    peer.add((await timed(['sh', '-c', pipe, server.destination, disk, copy], env, limit_ms))[0]);
    rmSync(copy);
    uncache(disk);
    const times = await timeImport(skein, [...args, '--temp-dir', lab.dir], env);
    own.add(times.copy_ms);
    whole.add(times.whole_ms);
    memory.add(times.peak_mib);
    await timed([skein, 'instance', 'remove', '-f', 'web'], env, limit_ms);
    // The disk's blocks are freed in the background, which must not slow down the peer's next round.
    await sleep(times.copy_ms / 2);
  }
  emitRatio(context, 'guest-import: speed ÷ ssh', peer.emit() / own.emit(), { kind: 'at-least', value: 0.8 });
  whole.emit("it also writes the instance's disk, and deletes the local copy");
  memory.emit();
}

export const guest_import: Figure = {
  name: 'guest-import',
  summary: 'the import of a disk with 2 GiB of data over SSH, beside ssh with dd',
  root: true,
  needs: [
    ['sshd', 'openssh-server'],
    ['qemu-img', 'qemu-utils'],
    ['qemu-system-x86_64', 'qemu-system-x86'],
  ],
  usual_trials: 3,
  run: (context) => withLab((lab) => measure(context, lab), 'kvm', undefined, 1),
};
