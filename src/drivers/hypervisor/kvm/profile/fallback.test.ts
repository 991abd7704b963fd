import assert from 'node:assert/strict';
import { mkdtemp, rm, statfs, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { requireProgram } from '../../../process/program-path.ts';
import { createLocalProcessKeeper } from '../../../process/testing/local-process-keeper.ts';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { needsQemu } from '../../../testing/needs.ts';
import { createKvmDriver } from '../kvm-driver.ts';

const skip = await needsQemu();

test('a guest with the profile starts without Linux AIO, and without direct I/O', { skip }, async (t) => {
  const dirs = await Promise.all([tmpdir(), '/dev/shm'].map((parent) => mkdtemp(join(parent, 'profile-'))));
  const keeper = createLocalProcessKeeper();
  t.after(async () => {
    await keeper.close();
    for (const dir of dirs) await rm(dir, { recursive: true });
  });
  const run_dir = dirs[0]!;
  const kvm_path = join(run_dir, 'qemu');
  // This is how QEMU 7.2 ends on a host that has reached fs.aio-max-nr.
  const script = `#!/bin/sh
case "$*" in *'"aio":"native"'*) echo 'Unable to use native AIO: failed to create linux AIO context' >&2; exit 1 ;; esac
exec '${await requireProgram('qemu-system-x86_64')}' "$@"
`;
  await writeFile(kvm_path, script, { mode: 0o755 });
  const disks = dirs.map((dir, at) => ({ path: join(dir, 'disk'), mode: 'rw' as const, uuid: `disk${at}` }));
  for (const { path } of disks) await writeFile(path, Buffer.alloc(1 << 20));
  const driver = createKvmDriver({ run_dir, keeper, network: new Map(), accel: 'tcg' });
  await driver.start(guestSpec({ disks, hvparams: { hardware_profile: 'tuned-1', kvm_path } }), {
    paused: true,
  });
  const is_ext4_or_xfs = [0xef53, 0x58465342].includes((await statfs(run_dir)).type);
  assert.deepEqual(
    (await driver.details())[0]!.hardware!.disks.map(({ direct, aio }) => [direct, aio]),
    [
      [is_ext4_or_xfs, 'threads'],
      [false, 'threads'],
    ],
  );
});
