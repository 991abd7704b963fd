/**
 * Automatic ballooning with real Linux guests, on a host that has a kernel of its own and only 1 GiB of
 * memory.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync, chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { waitUntil } from '../cluster/support.ts';
import { commandsOn } from './support/lvm-host.ts';
import { whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

const skip = await whyNoUmlHosts();
const make_initrd = join(import.meta.dirname, '../../src/drivers/os/definitions/skein-busybox/make-initrd');

/**
 * With `rdinit=/fill`, a guest writes to most of its memory once, while it boots. It must not do so again
 * after it has grown: User-Mode Linux kills a process whose scattered pages need more mappings than
 * `vm.max_map_count` allows.
 */
const fill_script = `#!/bin/busybox sh
/bin/busybox mkdir /scratch
/bin/busybox mknod /zero c 1 5
/bin/busybox mount -t tmpfs -o size=85% tmpfs /scratch
/bin/busybox dd if=/zero of=/scratch/file bs=1M
/bin/busybox umount /scratch
exec /init
`;

function makeBootFiles(dir: string): void {
  chmodSync(dir, 0o755);
  execFileSync(make_initrd, [dir], { timeout: 60_000 });
  writeFileSync(join(dir, 'fill'), fill_script, { mode: 0o755 });
  const archive = execFileSync('cpio', ['--quiet', '-o', '-H', 'newc'], { cwd: dir, input: 'fill\n' });
  appendFileSync(join(dir, 'initrd.gz'), gzipSync(archive));
}

test('a host that is short of memory takes one more guest by ballooning', { skip }, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-balloon-'));
  t.after(() => rmSync(dir, { recursive: true }));
  makeBootFiles(dir);
  const host = (await withUmlHosts(t, 1))[0]!;
  const { sh, skein, fails } = commandsOn(host);
  const available = async () =>
    Number(await sh(`awk '/MemAvailable/ { print int($2 / 1024) }' /proc/meminfo`));

  async function until(
    name: string,
    what: string,
    holds: (state: string, mib: number) => boolean,
  ): Promise<void> {
    let last = '';
    const look = async () => {
      const now = await skein(
        `instance list --no-headers --units m -o balloon,oper_ram,balloon_target ${name}`,
      );
      if (now !== last) console.log(`${name}: ${now}; the host has ${await available()} MiB available`);
      last = now;
      const [state = '', mib] = now.split(/\s+/);
      return holds(state, Number(mib));
    };
    await waitUntil(look, `${name} ${what}`, 180_000, 2_000);
  }

  await skein(`cluster init c1 --primary-ip ${host.address} --enabled-disk-templates diskless`);
  const total = await available();
  const part = (share: number): number => 2 * Math.round((total * share) / 2);
  const [a_max, b_min, b_max] = [part(0.6), part(0.5), part(0.6)];
  const boot = `kernel_path=${dir}/vmlinuz,initrd_path=${dir}/initrd.gz,root_path=,sandbox=false`;
  const add = (name: string, minmem: number, maxmem: number, args = 'quiet') =>
    `instance add -t diskless -o skein-busybox+default --no-nics --ignore-ipolicy -H kvm:${boot},kernel_args=${args} -B minmem=${minmem},maxmem=${maxmem} ${name}`;

  await skein(add('a', 96, a_max, 'rdinit=/fill'));
  assert.equal(await skein('instance list --no-headers -o status'), 'running');
  await waitUntil(async () => (await available()) < b_min - 16, 'a to occupy its memory', 180_000, 2_000);
  console.log(`${total} MiB were available without guests, and ${await available()} MiB are with a`);

  const pidOfA = () => sh("pgrep -f '[g]uest=a(,| )' || true");
  const first_pid = await pidOfA();
  assert.match(first_pid, /^\d+$/);

  await t.test('the guest is refused while the policy is off', async () => {
    await fails(add('b', b_min, b_max), /memory/);
    assert.equal(await skein('instance list --no-headers --units m -o oper_ram'), String(a_max));
  });

  await t.test('the guest starts once the other has given memory back', async () => {
    await skein('group modify --node-parameters auto_balloon=yes,balloon_reserve=64 default');
    await until('a', 'to prove its balloon', (state) => state === 'working');
    assert.ok((await available()) < b_min);
    await fails(add('huge', total, total + 64), /memory/);
    await skein(add('b', b_min, b_max));
    await until('b', 'to boot and prove its balloon', (state, mib) => state === 'working' && mib >= b_min);
    await until('a', 'to be shrunk', (_, mib) => mib >= 96 && mib <= total - b_min - 64);
    const occupied_mib = Number(await sh(`ps -o rss= -p ${first_pid}`)) / 1024;
    assert.ok(occupied_mib < a_max - 64, `a still occupies ${occupied_mib} MiB`);
    assert.match(await skein('node info h1'), /Ballooning: +\d+ ?\w+ taken from guests/);
    assert.match(await skein('instance info a'), /Ballooning: +automatic/);
  });

  await t.test('the memory returns after the guest has stopped', async () => {
    await skein('instance shutdown --timeout 0 b');
    await until('a', 'to have all of its memory', (state, mib) => state === 'working' && mib === a_max);
    if ((await pidOfA()) !== first_pid) {
      const logs = await sh(
        'dmesg | tail -n 30; tail -n 30 /run/skein/kvm/a/qemu.log; grep -aiE -A12 "panic|BUG:|power" /run/skein/kvm/a/console.log | tail -n 80',
      );
      assert.fail(`a was restarted:\n${logs}\n${host.consoleLog().slice(-6000)}`);
    }
    assert.equal(await sh("dmesg | grep -c 'Out of memory' || true"), '0');
  });

  await t.test('each change is an event', async () => {
    const events = await skein('watch --since 1 --seconds 5');
    console.log(
      events
        .split('\n')
        .filter((line) => line.includes('ballooned'))
        .join('\n'),
    );
    assert.match(events, /ballooned from \d+ to \d+ MiB on h1: b needs the memory/);
    assert.match(events, new RegExp(`to ${a_max} MiB on h1: the node has memory to spare`));
  });

  await t.test('a guest in the sandbox is ballooned too', async () => {
    await skein('instance modify -H sandbox=true b');
    await skein('instance start b');
    await until('b', 'to prove its balloon', (state) => state === 'working');
  });
});
