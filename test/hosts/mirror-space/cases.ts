/**
 * Test cases for what a resync sends and skips, and for what frees space on a mirrored disk. They use the
 * first QEMU in PATH.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { it, type TestContext } from 'node:test';
import { probeQemu } from '../../../src/drivers/hypervisor/kvm/disks/mirror-support.ts';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';
import { level_5_release } from '../../cluster/support-upgrade.ts';
import { MirroredGuest, mib, timeout_ms } from './mirrored-guest.ts';

function guestWith(t: TestContext, size_mib: number): MirroredGuest {
  const guest = new MirroredGuest(size_mib * mib);
  t.after(() => guest.close());
  return guest;
}

/** Writes a program that runs QEMU, and returns its path. */
async function wrappedQemu(dir: string, passes_discards: boolean): Promise<string> {
  const [program, library] = [join(dir, 'qemu'), join(dir, 'pass-discards.so')];
  if (passes_discards)
    execFileSync('cc', [
      '-D_GNU_SOURCE',
      '-shared',
      '-fPIC',
      '-o',
      library,
      join(import.meta.dirname, 'pass-discards.c'),
    ]);
  const line = `LD_PRELOAD=${passes_discards ? library : ''} exec ${await findProgram('qemu-system-x86_64')} "$@"`;
  fs.writeFileSync(program, `#!/bin/sh\n${line}\n`, { mode: 0o755 });
  return program;
}

const sentMib = async (guest: MirroredGuest): Promise<number> =>
  (await guest.gate()).traffic!.sent_bytes / mib;

/**
 * Each case lists what QEMU does with discards, the value of `disk_discard`, whether the gates allow
 * discards, and which requests are expected to free space.
 */
const space_cases = [
  ['drops', 'unmap', true, 'zeros'],
  ['passes', 'unmap', true, 'discards'],
  ['passes', 'unmap', false, 'zeros'],
  ['passes', 'ignore', true, undefined],
] as const;

export function testMirrorSpace(skip: string | false): void {
  const test = (name: string, run: (t: TestContext) => Promise<void>) => it(name, { skip }, run);

  test('each QEMU is probed once, and again when it is replaced', async (t) => {
    const { dir } = guestWith(t, 1);
    const hvparams = { kvm_path: await wrappedQemu(dir, false) };
    const stock = await probeQemu(dir, hvparams);
    assert.deepEqual([stock.flushes, stock.discards], [true, false]);
    assert.equal(await probeQemu(dir, hvparams), stock);
    await wrappedQemu(dir, true);
    assert.deepEqual(await probeQemu(dir, hvparams), { ...stock, discards: true });
  });

  test('a QEMU that cannot be probed takes the ordinary path, and discards on neither replica', async (t) => {
    const guest = guestWith(t, 16);
    const kvm_path = await wrappedQemu(guest.dir, true);
    const refusal = '\ncase "$*" in *"-machine none"*) exit 1; esac\n';
    fs.writeFileSync(kvm_path, fs.readFileSync(kvm_path, 'utf8').replace('\n', refusal));
    await guest.start({ hvparams: { kvm_path, disk_discard: 'unmap' } });
    await guest.resync();
    await guest.request('write 1M 4M', 'discard 1M 4M', 'flush');
    assert.deepEqual([(await guest.gate()).fast_path, guest.used_mib], [undefined, [4, 4]]);
    await guest.stopAndCompare();
  });

  test('holes and equal data do not count against the rate, and only differences are sent', async (t) => {
    const guest = guestWith(t, 64 << 10);
    const [primary, secondary] = guest.images;
    guest.fill(guest.images, 60 << 10, 400, 1);
    guest.fill([primary], 63 << 10, 1, 2);
    guest.fill([secondary], 30_001, 20, 3);
    // At this rate, the equal data alone would take longer than the timeout.
    guest.rate_bytes_s = 2 * mib;
    await guest.start();
    await guest.resync();
    // A second job must not erase the secondary either.
    await guest.renew();
    await guest.resync();
    assert.ok((await sentMib(guest)) < 4, `${await sentMib(guest)} MiB were sent`);
    assert.deepEqual(guest.used_mib, [401, 401]);
    assert.equal(Math.round((await guest.job()).allocated_bytes! / mib), 401);
    await guest.stopAndCompare();
  });

  test('differences after equal data are sent at the rate, and the guest does not wait for them', async (t) => {
    const guest = guestWith(t, 640);
    guest.fill(guest.images, 1, 200, 1);
    guest.fill([guest.images[0]], 201, 400, 2);
    guest.rate_bytes_s = mib / 16;
    await guest.start();
    const resynced = guest.resync();
    await waitFor('the first differences', timeout_ms, async () => (await sentMib(guest)) > 4);
    // This takes at least 4 s, in which a stall would be reported.
    const { writes } = guest;
    await waitFor('writes of the guest', timeout_ms, () => guest.writes > writes + 72);
    const sent_mib = await sentMib(guest);
    t.diagnostic(`${Math.round(sent_mib)} MiB were sent before the limit applied`);
    assert.ok(sent_mib < 200);
    await guest.request('write -P 5 1M 16M');
    assert.equal((await guest.job()).state, 'copying');
    assert.doesNotMatch(guest.gate_log, /stalled/);
    guest.rate_bytes_s = 0;
    await resynced;
    await guest.stopAndCompare();
  });

  for (const role of ['primary', 'secondary'])
    test(`the ${role} may have the gate of release 0.2.0`, async (t) => {
      const { dir } = guestWith(t, 1);
      const archive = join(dir, 'release.tar');
      execFileSync('git', ['archive', '-o', archive, level_5_release, 'src', 'package.json'], {
        cwd: join(import.meta.dirname, '../../..'),
      });
      execFileSync('tar', ['-xf', archive, '-C', dir]);
      const old = join(dir, 'src/gate/main.ts');
      const guest = new MirroredGuest(32 * mib, role === 'primary' ? [old] : [undefined, old]);
      t.after(() => guest.close());
      guest.fill(guest.images, 1, 12, 1);
      guest.fill([guest.images[1]], 12, 4, 2);
      const hvparams = { kvm_path: await wrappedQemu(dir, true), disk_discard: 'unmap' };
      await guest.start({ hvparams, may_discard: role !== 'primary' });
      await guest.resync();
      await guest.request('discard 1M 4M', 'write -P 0 5M 1M', 'flush');
      if (role === 'secondary')
        assert.deepEqual([Math.round(await sentMib(guest)), guest.used_mib], [1, [7, 7]]);
      await guest.stopAndCompare();
    });

  for (const fast of [true, false])
    for (const [qemu, disk_discard, may_discard, frees] of space_cases)
      test(`QEMU ${qemu} discards, ${disk_discard}, ${may_discard ? 'new' : 'old'} gates, ${fast ? 'fast' : 'ordinary'} path: ${frees ?? 'no requests'} free space`, async (t) => {
        const guest = guestWith(t, 128);
        guest.fill(guest.images, 1, 12, 1);
        const kvm_path = await wrappedQemu(guest.dir, qemu === 'passes');
        await guest.start({ hvparams: { kvm_path, disk_discard }, fast, may_discard });
        // This discard reaches the secondary through the resync.
        await guest.request('discard 1M 2M');
        await guest.resync();
        assert.equal((await guest.job()).frees, frees);
        await guest.request('write 3M 4k', 'flush', 'write -P 0 4M 4M', 'discard 8M 100M', 'flush');
        const left_mib = { discards: 1, zeros: 8, none: 12 }[frees ?? 'none'];
        assert.deepEqual(guest.used_mib, [left_mib, left_mib]);
        assert.equal((await guest.gate()).fast_path === true, fast);
        assert.doesNotMatch(guest.gate_log, /dropped/);
        await guest.stopAndCompare();
      });
}
