/**
 * A guest of skein-debian: Debian with its own kernel and GRUB's graphical terminal, with default
 * hypervisor parameters. The first run builds the definition's cache from the host's apt mirror, which lab
 * hosts cannot reach. It is part of `npm run test:long`. The test plan has the same steps for a cloud image,
 * in the tutorial.
 */
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { findProgram } from '../../src/drivers/process/program-path.ts';
import { runCommand } from '../../src/drivers/process/run-command.ts';
import { connectApi } from '../../src/node/services/api/api-client.ts';
import { withHookedLab } from '../cluster/jobs-support.ts';
import { allMembers, cliOk, type Lab, rowOf, waitUntil } from '../cluster/support.ts';
import { requireNoObstacle } from './require.ts';

const cache = join(process.env['SKEIN_TEST_CACHE'] ?? join(tmpdir(), 'skein-test-cache'), 'debian-guest');
const definition = new URL('../../src/drivers/os/definitions/skein-debian', import.meta.url);
const slow_ms = 600_000;
const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIExample';

requireNoObstacle(process.getuid?.() !== 0 && 'needs root');
requireNoObstacle(
  (await findProgram('debootstrap')) === null && 'needs debootstrap: apt-get install debootstrap',
);

/** Waits for root's shell on the guest's serial console, runs a command there, and returns its output. */
async function inGuest(lab: Lab, command: string): Promise<string> {
  const client = await connectApi(lab.node('n1').socket);
  try {
    const { stream } = await client.attachConsole('web1', 30_000);
    let text = '';
    stream.onData((bytes) => {
      text += Buffer.from(bytes).toString('latin1');
    });
    // Enter is harmless in GRUB's menu, too.
    const hasPrompt = () => {
      stream.write(Buffer.from('\r'));
      return text.includes('root@web1:~#');
    };
    await waitUntil(hasPrompt, 'a shell on the console of web1', slow_ms, 2_000);
    // The quotes keep the echo of the command from being taken for its output.
    stream.write(Buffer.from(`echo BE''GIN; ${command}; echo E''ND\r`));
    const found = await waitUntil(() => /BEGIN\r\n(.*?)END/s.exec(text), command, slow_ms);
    stream.close();
    return found[1]!.replaceAll('\r', '').trim();
  } finally {
    client.close();
  }
}

test('a Debian guest boots, migrates and fails over', { timeout: 3_600_000 }, async (t) => {
  const os_path = mkdtempSync(join(tmpdir(), 'debian-guest-'));
  t.after(() => rmSync(os_path, { recursive: true }));
  const own = join(os_path, 'skein-debian');
  cpSync(definition, own, { recursive: true });
  writeFileSync(join(own, 'settings'), `CACHE_DIR='${cache}'\nCACHE_DAYS=3650\n`);
  await runCommand([join(own, 'make-cache')], { timeout_ms: 3 * slow_ms });

  const lab = await withHookedLab(t, { hypervisor: 'kvm', lease: 'default' }, { SKEIN_OS_PATH: os_path });
  const started_ms = Date.now();
  const done = (what: string) =>
    t.diagnostic(`${what} after ${Math.round((Date.now() - started_ms) / 1000)} s`);
  const run = (line: string, ...more: readonly string[]) =>
    cliOk(lab, 'n1', [...line.split(' '), ...more], { timeout_ms: slow_ms });
  const row = () => rowOf(lab, 'n1', 'instance', 'web1');
  const inSync = () =>
    waitUntil(async () => (await row()).mirror === 'in sync', 'both copies in sync', slow_ms, 500);
  await allMembers(lab, 'n1');
  await run(
    'instance add -t mirror -s 4g -o skein-debian+default -B memory=1g -n n2:n3 --net 0:ip=192.0.2.10',
    '-O',
    `ssh_key=${key},gateway=192.0.2.1`,
    'web1',
  );
  done('installed');

  const boot_id = 'cat /proc/sys/kernel/random/boot_id';
  const first_boot = await inGuest(lab, boot_id);
  done('booted');
  assert.match(await run('instance console --log web1'), /GNU GRUB.*Debian GNU\/Linux \S+ web1 ttyS0/s);
  const route = 'until ip route | grep default; do sleep 1; done';
  assert.match(
    await inGuest(
      lab,
      `${route}; ip -o -4 address; cat .ssh/authorized_keys; systemctl start ssh && echo SSH''D`,
    ),
    /default via 192.0.2.1 .*192.0.2.10\/24.*Example\nSSHD/s,
  );

  await inSync();
  await run('instance migrate -f web1');
  assert.equal((await row()).pnode, 'n3');
  assert.equal(await inGuest(lab, `echo written on n3 >note; sync; ${boot_id}`), first_boot);
  done('migrated');

  await inSync();
  await run('lab power n3 off --dir', lab.dir);
  const failedOver = async () => {
    const { pnode, status } = await row();
    return pnode === 'n2' && status === 'running';
  };
  await waitUntil(failedOver, 'the failover to n2', slow_ms, 500);
  assert.equal(await inGuest(lab, 'cat note'), 'written on n3');
  done('failed over');
});
