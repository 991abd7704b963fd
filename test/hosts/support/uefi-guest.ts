/**
 * A guest without an operating system: the UEFI shell on its serial console, and a TPM that is driven from
 * that shell.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { waitUntil } from '../../cluster/support.ts';

const timeout_ms = 90_000;
/** On a busy machine, the firmware's first boot prints nothing for more than a minute. */
const boot_timeout_ms = 300_000;

/** Resolves with what a command has printed. */
export type Shell = (command: string) => Promise<string>;

/**
 * Waits for the UEFI shell's prompt, and then runs `use`.
 * @param socket_path The socket of the guest's serial console.
 */
export async function withShell<T>(socket_path: string, use: (shell: Shell) => Promise<T>): Promise<T> {
  // An instance is listed as running once its QEMU exists, and QEMU waits for the TPM before it opens the
  // console.
  await waitUntil(() => existsSync(socket_path), 'the serial console', timeout_ms);
  const socket = connect(socket_path);
  let raw = '';
  socket.on('data', (bytes) => {
    raw += bytes.toString('latin1');
  });
  socket.on('error', (error) => {
    raw += `(${error.message})`;
  });
  const text = (): string => raw.replace(/\p{Cc}\[[\d;=?]*[A-Za-z]/gu, '');
  const explained = (error: Error): never => {
    throw new Error(`${error.message}; the console showed: ${text().slice(-1_000)}`);
  };
  const shell: Shell = async (command) => {
    raw = '';
    socket.write(`${command}\r`);
    const isOver = (): boolean =>
      text().includes(command) && /\n.*Shell> $/s.test(text().split(command).at(-1)!);
    await waitUntil(isOver, `the output of ${command}`, timeout_ms, 10).catch(explained);
    return text().split(command).at(-1)!;
  };
  try {
    const hasPrompt = (): boolean => {
      if (text().includes('Shell> ')) return true;
      // Any key ends the countdown before the shell, but a key before that would open the boot menu.
      if (raw === '' || text().includes('startup.nsh')) socket.write(' \b\r');
      return false;
    };
    await waitUntil(hasPrompt, 'the UEFI shell', boot_timeout_ms, 500).catch(explained);
    return await use(shell);
  } finally {
    socket.destroy();
  }
}

const bootVariable = (number: number): string => `Boot0F0${number}`;

/** Stores an inactive boot option. @param number 0 to 9 */
export async function writeBootVariable(shell: Shell, number: number): Promise<void> {
  await shell(`setvar ${bootVariable(number)} -nv -bs -rt =0000000004005300${'0000'}7FFF0400`);
}

export async function bootVariables(shell: Shell): Promise<readonly number[]> {
  const text = await shell('dmpstore Boot0F0*');
  return [...text.matchAll(/Variable NV.*:Boot0F0(\d)'/g)].map(([, number]) => Number(number)).sort();
}

const registers = { access: 'fed40000', status: 'fed40018', fifo: 'fed40024' };

/** Sends a command through the TPM's TIS registers, and resolves with the response code. */
async function tpmCommand(shell: Shell, hex: string): Promise<number> {
  const write = (address: string, value: string) =>
    shell(`mm ${address} ${value} -w ${value.length / 2} -mmio -n`);
  const read = async (address: string, width: number): Promise<number> =>
    Number(/: (0x[0-9A-F]+)/.exec(await shell(`mm ${address} -w ${width} -mmio -n`))?.[1]);
  await write(registers.access, '02');
  await write(registers.status, '40');
  for (const word of hex.match(/.{8}|../g)!)
    await write(registers.fifo, Buffer.from(word, 'hex').reverse().toString('hex'));
  await write(registers.status, '20');
  await waitUntil(async () => ((await read(registers.status, 1)) & 0x10) !== 0, 'a response of the TPM');
  const response = Buffer.alloc(12);
  for (const at of [0, 4, 8]) response.writeUInt32LE(await read(registers.fifo, 4), at);
  return response.readUInt32BE(6);
}

const nvIndex = (number: number): string => `0150000${number}`;

/**
 * TPM2_NV_DefineSpace with the owner's empty password. Resolves with the response code.
 * @param number 0 to 9
 */
export function defineTpmIndex(shell: Shell, number: number): Promise<number> {
  const session = '00000009400000090000000000';
  const area = `000e${nvIndex(number)}000b0002000200000008`;
  return tpmCommand(shell, `80020000002d0000012a40000001${session}0000${area}`);
}

/** Returns whether the TPM has this NV index, using TPM2_NV_ReadPublic. */
export async function hasTpmIndex(shell: Shell, number: number): Promise<boolean> {
  return (await tpmCommand(shell, `80010000000e00000169${nvIndex(number)}`)) === 0;
}

export const loader_greeting = 'UNSIGNED-LOADER';

/** A PE32+ application with one section, which prints its greeting on the serial port and then halts. */
function unsignedLoader(): Buffer {
  const image = Buffer.alloc(0x2000);
  const put = (at: number, value: number): number => image.writeUInt32LE(value, at);
  const [pe, optional, section] = [0x40, 0x58, 0x148];
  image.write('MZ');
  put(0x3c, pe);
  image.write('PE', pe);
  put(pe + 4, 0x0001_8664);
  put(pe + 20, 0x0022_00f0);
  put(optional, 0x20b);
  // The entry point, the two alignments, and the size of the headers.
  for (const at of [16, 32, 36, 60]) put(optional + at, 0x1000);
  put(optional + 56, image.length);
  put(optional + 68, 10);
  put(optional + 108, 16);
  image.write('.text', section);
  for (const at of [8, 12, 16, 20]) put(section + at, 0x1000);
  put(section + 36, 0x6000_0020);
  const print = [...Buffer.from(loader_greeting)].flatMap((byte) => [0xb0, byte, 0xee]);
  image.set([0x66, 0xba, 0xf8, 0x03, ...print, 0xf4, 0xeb, 0xfd], 0x1000);
  return image;
}

/** Writes a FAT image whose default boot loader is not signed. */
export function writeLoaderImage(path: string): void {
  writeFileSync(`${path}.efi`, unsignedLoader());
  writeFileSync(path, Buffer.alloc(4 << 20));
  execFileSync('mformat', ['-i', path, '-T', '8192', '-h', '2', '-s', '32', '::']);
  execFileSync('mmd', ['-i', path, '::EFI', '::EFI/BOOT']);
  execFileSync('mcopy', ['-i', path, `${path}.efi`, '::EFI/BOOT/BOOTX64.EFI']);
}

/** Writes a disk whose EFI partition has that loader only where Debian installs it. */
export function writeInstalledImage(path: string): void {
  const partition = `${path}@@1M`;
  writeFileSync(`${path}.efi`, unsignedLoader());
  writeFileSync(path, Buffer.alloc(6 << 20));
  execFileSync('sfdisk', ['--quiet', '--no-tell-kernel', '--label', 'gpt', path], { input: '2048,8192,U\n' });
  execFileSync('mformat', ['-i', partition, '-T', '8192', '-h', '2', '-s', '32', '::']);
  execFileSync('mmd', ['-i', partition, '::EFI', '::EFI/debian']);
  execFileSync('mcopy', ['-i', partition, `${path}.efi`, '::EFI/debian/grubx64.efi']);
}
