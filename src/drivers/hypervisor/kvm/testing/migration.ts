/**
 * A test rig for migrations. It simulates two hosts on one machine with real QEMUs, and runs a guest on a
 * shared disk that keeps printing to its console while it runs.
 */

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { createRoutedNetworkDriver } from '../../../network/routed.ts';
import { createUserNetworkDriver } from '../../../network/user.ts';
import {
  createLocalProcessKeeper,
  type LocalProcessKeeper,
} from '../../../process/testing/local-process-keeper.ts';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import type { GuestSpec } from '../../types.ts';
import { type BootSectorThen, bootSector } from '../host/boot-sector.ts';
import { createKvmDriver, type KvmDriver } from '../kvm-driver.ts';

export interface Side {
  readonly dir: string;
  readonly keeper: LocalProcessKeeper;
  readonly driver: KvmDriver;
}

export interface Rig {
  readonly source: Side;
  readonly target: Side;
  /** `guest` is the specification that runs on the source. `copy` is the specification for the target. */
  readonly guest: GuestSpec;
  readonly copy: GuestSpec;
}

/**
 * QEMU 7.2 misses an emulated guest's writes during a live migration if the size of its memory is a multiple
 * of 256 KiB. The guest then arrives with outdated pages, including its stack, and can crash. With 8 KiB
 * more, no write is missed.
 */
export const trackedMemory = (memory_mib: number): string => `-m size=${memory_mib * 1024 + 8}K`;

/** Creates the two hosts without a guest, in a directory that is removed after the test. */
export async function twoHosts(
  t: TestContext,
  live_emulated = true,
): Promise<{ dir: string; source: Side; target: Side }> {
  const dir = await mkdtemp(join(tmpdir(), 'migration-'));
  const side = (name: string): Side => {
    const keeper = createLocalProcessKeeper();
    const network = new Map([
      ['user', createUserNetworkDriver()],
      ['routed', createRoutedNetworkDriver()],
    ]);
    const run_dir = join(dir, name);
    return {
      dir: run_dir,
      keeper,
      driver: createKvmDriver({ run_dir, keeper, network, accel: 'tcg', live_emulated }),
    };
  };
  const [source, target] = [side('a'), side('b')];
  t.after(async () => {
    await source.keeper.close();
    await target.keeper.close();
    await rm(dir, { recursive: true });
  });
  return { dir, source, target };
}

/**
 * Creates the rig, with the guest running on the source.
 * @param live_emulated If false, the emulated guest is paused while its memory is sent, as on a real host.
 * @param ballast_mib The amount of memory to fill with data, so that sending it takes time.
 */
export async function setUp(
  t: TestContext,
  then: BootSectorThen = 'tick',
  live_emulated = true,
  nics: GuestSpec['nics'] = [],
  ballast_mib = 0,
): Promise<Rig> {
  const { dir, source, target } = await twoHosts(t, live_emulated);
  const path = join(dir, 'disk.img');
  await writeFile(path, Buffer.concat([bootSector('BOOTED\r\n', then), Buffer.alloc((1 << 20) - 512)]));
  const disks = [{ path, mode: 'rw', uuid: '11111111-2222-3333-4444-555555555555' }] as const;
  const ballast = join(dir, 'ballast');
  await writeFile(ballast, Buffer.alloc(ballast_mib << 20, 1));
  const memory_mib = ballast_mib > 0 ? ballast_mib + 8 : guestSpec().memory_mib;
  const kvm_extra = [
    ...(ballast_mib > 0 ? [`-device loader,file=${ballast},addr=0x200000,force-raw=on`] : []),
    ...(live_emulated ? [trackedMemory(memory_mib)] : []),
  ].join(' ');
  const hvparams = { ...guestSpec().hvparams, kvm_extra };
  const guest = guestSpec({ disks, nics, protected: true, memory_mib, hvparams });
  await source.driver.start(guest, { paused: false });
  await waitFor('boot', 20_000, async () => (await consoleOf(source, guest)).includes('BOOTED'));
  return { source, target, guest, copy: { ...(await source.driver.describe(guest.name)), epoch: 2 } };
}

export async function consoleOf({ dir }: Side, guest: GuestSpec): Promise<string> {
  return readFile(join(dir, guest.name, 'console.log'), 'utf8').catch(() => '');
}

export const stateOn = async ({ driver }: Side): Promise<string | undefined> =>
  (await driver.list())[0]?.state;

export async function ticks(side: Side, guest: GuestSpec): Promise<void> {
  const before = (await consoleOf(side, guest)).length;
  await waitFor('ticks', 10_000, async () => (await consoleOf(side, guest)).length > before);
}
