/** A real guest behind a network driver, for tests in namespaces of their own. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { createKvmDriver } from '../../hypervisor/kvm/kvm-driver.ts';
import { runCommand } from '../../process/run-command.ts';
import { createLocalProcessKeeper } from '../../process/testing/local-process-keeper.ts';
import { guestSpec } from '../../testing/guest-spec.ts';
import { waitFor } from '../../testing/wait-for.ts';
import type { NetworkDriver, NicSpec } from '../types.ts';

const make_initrd = new URL('../../os/definitions/skein-busybox/make-initrd', import.meta.url).pathname;
const timeout_ms = 90_000;

export const guest_programs = ['qemu-system-x86_64', 'busybox', 'cpio', 'ping'];

/** Runs a command line, split at spaces, and returns its standard output. */
export const said = async (line: string): Promise<string> =>
  (await runCommand(line.split(' '), { timeout_ms })).stdout;

/** Whether the guest answers a ping from the namespace `far`. */
export async function answers(): Promise<boolean> {
  const argv = 'ip netns exec far ping -c1 -W1 192.0.2.9'.split(' ');
  return (await runCommand(argv, { timeout_ms, allow_failure: true })).code === 0;
}

export const reached = () => waitFor('an answer to ping', timeout_ms, answers);

/** Starts `web1` with 192.0.2.9; another host, 192.0.2.1, is at the far end of the device `wire`. */
export async function startGuest(t: TestContext, network: NetworkDriver, nic: NicSpec) {
  const dir = await mkdtemp(join(tmpdir(), 'net-'));
  const keeper = createLocalProcessKeeper();
  t.after(async () => {
    await keeper.close();
    await rm(dir, { recursive: true });
  });
  await said('ip netns add far');
  await said('ip link add name wire up type veth peer name eth0 netns far');
  await said('ip -n far addr add 192.0.2.1/24 dev eth0');
  await said('ip -n far link set eth0 up');
  await runCommand([make_initrd, dir], { timeout_ms });
  const driver = createKvmDriver({
    run_dir: join(dir, 'run'),
    keeper,
    network: new Map([[nic.mode, network]]),
    accel: 'tcg',
  });
  const hvparams = {
    kernel_path: join(dir, 'vmlinuz'),
    initrd_path: join(dir, 'initrd.gz'),
    kernel_args: 'quiet skein.ip=192.0.2.9/24',
    root_path: '',
  };
  await driver.start(guestSpec({ name: 'web1', memory_mib: 128, nics: [nic], hvparams }), { paused: false });
  return driver;
}
