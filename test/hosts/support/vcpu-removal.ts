/**
 * Runs inside the emulated host of vcpu-removal.test.ts, where KVM works. Arguments: the kernel and the
 * initial RAM disk of a skein-busybox guest.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { guestFiles } from '../../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { createKvmDriver } from '../../../src/drivers/hypervisor/kvm/kvm-driver.ts';
import { createLocalProcessKeeper } from '../../../src/drivers/process/testing/local-process-keeper.ts';
import { guestSpec } from '../../../src/drivers/testing/guest-spec.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';

const [kernel_path = '', initrd_path = ''] = process.argv.slice(2);
const timeout_ms = 120_000;
const name = 'web1';
const never = new AbortController().signal;

function host(run_dir: string) {
  const timeouts = { start_timeout_ms: timeout_ms, unplug_timeout_ms: timeout_ms };
  const keeper = createLocalProcessKeeper();
  const driver = createKvmDriver({ run_dir, keeper, network: new Map(), accel: 'kvm', ...timeouts });
  const files = guestFiles(run_dir, name);
  const output = () => readFileSync(files.console_log, 'latin1');
  /** Types a line on the console, and waits for a text. */
  async function type(line: string, expected: string): Promise<void> {
    const before = output().length;
    const socket = connect(files.serial).resume();
    socket.write(`${line}\n`);
    await waitFor(expected, timeout_ms, () => output().slice(before).includes(expected)).catch(() =>
      assert.fail(`no "${expected}" after:\n${output().slice(-2000)}`),
    );
    socket.destroy();
    console.log(`the guest said: ${expected}`);
  }
  return {
    driver,
    type,
    async resize(vcpus: number) {
      assert.deepEqual(await driver.resize.vcpus(name, vcpus, async () => null, never), { now: vcpus });
      const online = 'for f in /sys/devices/system/cpu/cpu?/online; do echo 1 >$f; done 2>/dev/null';
      await type(
        `until ${online}; [ $(nproc) = ${vcpus} ]; do sleep 1; done; echo has $(nproc)`,
        `has ${vcpus}`,
      );
    },
  };
}

const [here, there] = [host('/run/a'), host('/run/b')];
const kernel_args = 'quiet mitigations=off cryptomgr.notests skein.count=no';
const hvparams = { kernel_path, initrd_path, kernel_args, max_vcpus: 3 };
await here.driver.start(guestSpec({ name, memory_mib: 128, hvparams }), { paused: false });
await here.type('', 'SKEIN-GUEST guest up');
await here.type('', '(a shell');
await here.resize(3);
await here.resize(2);

const { migration } = there.driver;
await migration.receive({ ...(await here.driver.describe(name)), epoch: 2 }, false, '127.0.0.1', 0);
const limits = { bandwidth_mib_s: 0, downtime_ms: 300, live: false, capabilities: [] };
await here.driver.migration.send(name, await migration.endpoint(name), limits, () => undefined, never);
await migration.arrive(name, timeout_ms, new Map());
await there.driver.resume(name);
await there.type('echo still $(nproc)', 'still 2');
// Remove a vCPU that this QEMU had from its start, as opposed to a hot-plugged one.
await there.resize(1);
await there.resize(2);
process.exit(0);
