/** Runs the burn-in guest in the QEMU that is first in PATH, without a cluster. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, rmSync, truncateSync, writeFileSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { connectQmp } from '../../../../src/drivers/hypervisor/kvm/qmp.ts';
import { waitFor } from '../../../../src/drivers/testing/wait-for.ts';
import { GuestClient } from '../client.ts';
import { guestImage, least_memory_mib } from '../image.ts';

export const mib = 2 ** 20;
export const timeout_ms = 30_000;

export interface Machine {
  readonly client: GuestClient;
  readonly qmp: Awaited<ReturnType<typeof connectQmp>>;
  kill(): Promise<unknown>;
}

export function scratchPath(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), 'burnin-guest-'));
  t.after(() => rmSync(dir, { recursive: true }));
  return join(dir, 'file');
}

export function newDisk(t: TestContext, size_mib: number): string {
  const path = scratchPath(t);
  writeFileSync(path, guestImage());
  truncateSync(path, size_mib * mib);
  return path;
}

export function overwrite(path: string, offset: number, bytes: Uint8Array): void {
  const file = openSync(path, 'r+');
  writeSync(file, bytes, 0, bytes.length, offset);
  closeSync(file);
}

export async function boot(t: TestContext, disk: string, extra: readonly string[] = []): Promise<Machine> {
  const monitor = scratchPath(t);
  const args = [
    '-nodefaults',
    '-display',
    'none',
    '-accel',
    'tcg,tb-size=8',
    '-m',
    String(least_memory_mib),
    '-serial',
    'stdio',
    '-qmp',
    `unix:${monitor},server=on,wait=off`,
    ...extra,
    '-drive',
    `if=none,id=disk,format=raw,file=${disk}`,
    '-device',
    'virtio-blk-pci,drive=disk,bootindex=1',
  ];
  const qemu = spawn('qemu-system-x86_64', args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const closed = once(qemu, 'close');
  const kill = (): Promise<unknown> => {
    qemu.kill('SIGKILL');
    return closed;
  };
  t.after(kill);
  qemu.stdin.on('error', kill);
  const client = new GuestClient(
    {
      write: (bytes) => qemu.stdin.write(bytes),
      onData: (listener) => qemu.stdout.on('data', listener),
      onClose: (listener) => qemu.on('close', listener),
    },
    timeout_ms,
  );
  const qmp = await waitFor("QEMU's monitor", timeout_ms, () =>
    connectQmp(monitor, { timeout_ms }).catch(() => null),
  );
  return { client, qmp, kill };
}

/**
 * Waits until the guest has written the record with the number `least` or a later one. Returns the number
 * that the guest reported.
 */
export function reach({ client }: Machine, least: number): Promise<number> {
  return waitFor(`record ${least}`, timeout_ms, async () => {
    const { record } = await client.status();
    return record >= least && record;
  });
}
