/**
 * Tests how the cluster detects and handles a host that lacks the firmware or the kernel that guests boot
 * with.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { emptyDirectory, removeProgram } from './support/mistake.ts';
import { testMistakes } from './support/run.ts';

/** A Multiboot header with its load addresses, followed by the instructions cli and hlt. */
function writeKernel(dir: string): void {
  const [magic, flags, base] = [0x1badb002, 0x10000, 0x100000];
  const words = new Uint32Array(2048);
  words.set([magic, flags, -(magic + flags), base, base, 0, 0, base + 32, 0xf4fa]);
  mkdirSync(dir);
  writeFileSync(`${dir}/kernel`, words);
}

testMistakes([
  {
    name: 'swtpm is missing',
    guest: '-H tpm=true',
    ...removeProgram('/usr/bin/swtpm'),
    cause: /needs the package swtpm/,
    fate: 'stays down',
  },
  {
    name: 'OVMF is missing',
    guest: '-H uefi=true',
    ...emptyDirectory('/usr/share/OVMF'),
    cause: /needs the package ovmf/,
    fate: 'stays down',
  },
  {
    name: 'the kernel is missing',
    prepare: ({ lab }) => writeKernel(`${lab.dir}/boot`),
    guest: '-H kernel_path=$LAB/boot/kernel',
    ...emptyDirectory('$LAB/boot'),
    cause: /boot\/kernel/,
    fate: 'stays down',
  },
]);
