/**
 * Benchmarks full and incremental backups of a running guest, and a restore. It compares them with
 * `qemu-img convert` on the same file system, and with a copy that hashes the data once on all cores.
 */
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { hostProcesses, packageRoot } from '../cli/lab/host.ts';
import type { Lab, LabNode } from '../cli/lab/lab.ts';
import { connectApi } from '../src/node/services/api/api-client.ts';
import { waitUntil } from '../test/cluster/support.ts';
import { imagesOf } from '../test/long/add-record-guest.ts';
import { copyAndHash } from './copy-and-hash.ts';
import type { BenchContext, Figure } from './figure.ts';
import { timed } from './list.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const blocks_per_mib = 16;
const command_limit_ms = 120_000;

/**
 * Returns a boot sector for a guest. For each byte that arrives on its serial port, the guest overwrites
 * every hundredth block of 64 KiB and then prints a `D`.
 */
export function changingGuest(size_mib: number): Buffer {
  const code = [
    'fa31c08ed88ed0bc007cfb', // cli; xor ax,ax; mov ds,ax; mov ss,ax; mov sp,0x7c00; sti
    'f4bafd03eca80174f7', // wait: hlt; mov dx,0x3fd; in al,dx; test al,1; jz wait
    'baf803ecb90000', // mov dx,0x3f8; in al,dx; mov cx,COUNT
    '66c706887c80000000', // mov dword [lba],128
    'b80043b280be807ccd13', // next: mov ax,0x4300; mov dl,0x80; mov si,dap; int 0x13
    '668106887c00320000e2eb', // add dword [lba],12800; loop next
    'baf803b044eeebca', // mov dx,0x3f8; mov al,'D'; out dx,al; jmp wait
  ];
  const sector = Buffer.alloc(512);
  sector.write(code.join(''), 'hex');
  sector.writeUInt16LE(Math.floor((size_mib * blocks_per_mib) / 100), 0x19);
  // The BIOS disk address packet (`dap` above), which describes 127 sectors at memory address 0x7c00.
  sector.write('10007f00007c0000', 0x80, 'hex');
  sector.writeUInt16LE(0xaa55, 510);
  return sector;
}

export async function changeOnePercent(node: LabNode): Promise<void> {
  const client = await connectApi(node.socket);
  try {
    const { stream } = await client.attachConsole('web', 10_000);
    let said = '';
    stream.onData((bytes) => {
      said += Buffer.from(bytes);
    });
    stream.write(Buffer.from('x'));
    await waitUntil(() => said.includes('D'), 'the guest to change its disk');
    stream.close();
  } finally {
    client.close();
  }
}

/**
 * Drops files from the page cache. Otherwise one program would read from memory, and the other from the disk.
 */
export function uncache(...paths: string[]): void {
  for (const path of paths) execFileSync('dd', [`if=${path}`, 'iflag=nocache', 'count=0', 'status=none']);
}

/** The peak resident memory of the transfer process while `work` runs. */
async function peakMib(node: LabNode, work: () => Promise<unknown>): Promise<number> {
  let peak_kib = 0;
  const timer = setInterval(() => {
    for (const { pid } of hostProcesses(node)) {
      try {
        if (!readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('backup-transfer')) continue;
        const [, kib = 0] = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
        peak_kib = Math.max(peak_kib, Number(kib));
      } catch {
        // The process has ended.
      }
    }
  }, 100);
  await work().finally(() => clearInterval(timer));
  return peak_kib / 1024;
}

/**
 * Measures backups to plain, encrypted and compressed targets, and resolves to the time of an encrypted
 * backup in ms. The disk has random data, so compression only costs time here.
 */
async function measureEncrypted(
  context: BenchContext,
  { dir }: Lab,
  skein: (line: string) => Promise<number>,
): Promise<number> {
  execFileSync('age-keygen', ['-o', `${dir}/key`], { stdio: 'ignore' });
  const key = ` --encryption-key-file ${dir}/key --key-saved`;
  const targets = Object.entries({ plain: '', age: key, 'zstd-age': `${key} --compress` }).map(
    ([name, options]) => ({
      name,
      options,
      times: measureSeries(context, `backup/full, ${name}`, 'ms'),
    }),
  );
  for (const { name, options } of targets)
    await skein(`backup target add ${name} ${dir}/${name} --shared --format 2${options}`);
  for (let round = 0; round < context.trials; round++)
    for (const { name, times } of targets) {
      context.signal.throwIfAborted();
      times.add(await skein(`backup create web --full --target ${name}`));
      await skein(`backup delete web --all -f --target ${name}`);
    }
  for (const { name } of targets) await skein(`backup target remove ${name}`);
  const [plain_ms, encrypted_ms] = targets.map(({ times }) => times.emit());
  emitRatio(context, 'backup/speed of encrypted ÷ plain', plain_ms! / encrypted_ms!, {
    kind: 'at-least',
    value: 0.7,
  });
  return encrypted_ms!;
}

async function measure(context: BenchContext, lab: Lab): Promise<void> {
  const { leader } = await settled(lab);
  const size_mib = context.disk_mib ?? (context.quick ? 256 : 2_048);
  const env = { PATH: process.env.PATH, SKEIN_SOCKET: leader.socket };
  const time = async (...argv: string[]): Promise<number> => (await timed(argv, env, command_limit_ms))[0];
  const skein = (line: string) => time(join(packageRoot(), 'bin', 'skein'), ...line.split(' '));
  // With this cache mode the copy is durable when the command ends, as Skein's is.
  const convert = (...args: string[]) => time('qemu-img', 'convert', '-U', '-t', 'writeback', ...args);
  const lastBytes = async () =>
    (await leader.call('backup.list', { instance: 'web' })).backups.at(-1)!.size_bytes;

  await skein(
    `instance add -t sharedfile -s ${size_mib} -n ${leader.name} --no-nics --no-install --no-start -B memory=32m web`,
  );
  const [disk = ''] = await imagesOf(lab, leader.name, 'web');
  execFileSync('dd', [
    'if=/dev/urandom',
    `of=${disk}`,
    'bs=1M',
    `count=${size_mib}`,
    'conv=notrunc,fsync',
    'status=none',
  ]);
  writeFileSync(disk, changingGuest(size_mib), { flag: 'r+' });
  await skein('instance startup web');
  await skein(`backup target add vault ${lab.dir}/vault --shared --format 2`);

  const series = (name: string) => measureSeries(context, `backup/${name}`, 'ms');
  const [to_qcow2, full, incremental] = [series('qemu-img to qcow2'), series('full'), series('incremental')];
  const [to_raw, restore] = [series('qemu-img to raw'), series('restore')];
  const [hashed_copy, verify] = [series('copy and hash'), series('verify')];
  const [full_1, restore_1] = [series('full, format 1'), series('restore, format 1')];
  const bytes = measureSeries(context, 'backup/incremental bytes', '%', { kind: 'below', value: 5 });
  const [qcow2, raw] = [join(lab.dir, 'copy.qcow2'), join(lab.dir, 'copy.raw')];
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    uncache(disk);
    to_qcow2.add(await convert('-f', 'raw', '-O', 'qcow2', disk, qcow2));
    uncache(disk, qcow2);
    to_raw.add(await convert('-f', 'qcow2', '-O', 'raw', qcow2, raw));
    for (const path of [qcow2, raw]) rmSync(path);
    hashed_copy.add(await copyAndHash(disk, raw));
    uncache(disk);
    full.add(await skein('backup create web --full'));
    const full_bytes = await lastBytes();
    uncache(...globSync(`${lab.dir}/vault/web/*.qcow2`));
    restore.add(await skein(`backup restore web --as copy -n ${leader.name}`));
    verify.add(await skein('backup verify web'));
    await changeOnePercent(leader);
    incremental.add(await skein('backup create web'));
    bytes.add((100 * (await lastBytes())) / full_bytes);
    await skein('instance remove -f copy');
    await skein('backup delete web --all -f');
    await skein('backup target modify vault --format 1');
    uncache(disk);
    full_1.add(await skein('backup create web --full'));
    uncache(...globSync(`${lab.dir}/vault/web/*.qcow2`));
    restore_1.add(await skein(`backup restore web --as copy -n ${leader.name}`));
    await skein('instance remove -f copy');
    await skein('backup delete web --all -f');
    await skein('backup target modify vault --format 2');
  }
  const encrypted_ms = await measureEncrypted(context, lab, skein);
  const memory = measureSeries(context, 'backup/peak memory', 'MiB');
  memory.add(await peakMib(leader, () => skein('backup create web --full')));
  memory.emit(`of the transfer process, for a disk of ${size_mib} MiB`);
  const full_ms = full.emit('the whole command');
  const to_qcow2_ms = to_qcow2.emit();
  const hashed_ms = hashed_copy.emit('on all cores');
  function compare(name: string, own_ms: number, qemu_img_ms: number): void {
    emitRatio(context, `backup/speed of ${name} ÷ qemu-img`, qemu_img_ms / own_ms, null);
    emitRatio(context, `backup/speed of ${name} ÷ slower peer`, Math.max(qemu_img_ms, hashed_ms) / own_ms, {
      kind: 'at-least',
      value: 0.8,
    });
  }
  compare('full', full_ms, to_qcow2_ms);
  emitRatio(context, 'backup/speed of encrypted ÷ qemu-img', to_qcow2_ms / encrypted_ms, {
    kind: 'at-least',
    value: 0.7,
  });
  emitRatio(context, 'backup/time of incremental ÷ full', incremental.emit() / full_ms, {
    kind: 'below',
    value: 0.05,
  });
  bytes.emit('of the full backup');
  compare('restore', restore.emit(), to_raw.emit());
  for (const each of [verify, full_1, restore_1]) each.emit();
}

export const backup: Figure = {
  name: 'backup',
  summary: 'backups and a restore of a running guest with 2 GiB of data, beside qemu-img convert',
  root: false,
  needs: [
    ['age', 'age'],
    ['zstd', 'zstd'],
    ['qemu-img', 'qemu-utils'],
    ['qemu-system-x86_64', 'qemu-system-x86'],
  ],
  usual_trials: 3,
  run: (context) => withLab((lab) => measure(context, lab), 'kvm', undefined, 1),
};
