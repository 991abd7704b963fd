/**
 * The stages of the test in which Skein takes over Ganeti's guests. Ganeti's master is h1, which runs the
 * instance `local`. The primary node of `replicated` is h2.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { waitUntil } from '../../cluster/support.ts';
import { ok, type UmlHost } from '../../hosts/support/uml-hosts.ts';
import { ganeti } from './ganeti-hosts.ts';

type Hosts = readonly UmlHost[];

const config = '/var/lib/ganeti/config.data';
const plain_volume = '$(echo /dev/xenvg/*.disk0)';
const data_volume = '$(echo /dev/xenvg/*.disk0_data)';
const drbd_device = '/dev/drbd0';

const skein = async (host: UmlHost, line: string): Promise<string> =>
  (await ok(host.skein(...line.split(' ')))).trim();

/**
 * Runs a command of Skein's with a copy of Ganeti's current configuration, which is on another file system.
 */
async function withConfig(master: UmlHost, line: string): Promise<{ code: number; text: string }> {
  const copy = `${master.socket}.config.data`;
  writeFileSync(copy, await ok(master.sh(`cat ${config}`)));
  const { code, stdout, stderr } = await master.skein(...line.split(' '), copy);
  return { code, text: stdout + stderr };
}

async function succeeds(master: UmlHost, line: string): Promise<string> {
  const { code, text } = await withConfig(master, line);
  assert.equal(code, 0, text);
  return text;
}

async function fails(master: UmlHost, line: string, expected: RegExp): Promise<void> {
  const { code, text } = await withConfig(master, line);
  assert.match(text, expected);
  assert.notEqual(code, 0);
}

const sum = async (host: UmlHost, device: string, mib: number, from_mib = 0): Promise<string> =>
  (
    await ok(
      host.sh(
        `test -b ${device}; dd if=${device} bs=1M skip=${from_mib} count=${mib} iflag=direct status=none | md5sum`,
      ),
    )
  ).slice(0, 32);

/**
 * Writes random data to a device. The first MiB must stay empty, so that the guest does not boot from random
 * bytes.
 */
const scribble = (host: UmlHost, device: string, from_mib: number, mib: number): Promise<string> =>
  ok(
    host.sh(
      `dd if=/dev/urandom of=${device} bs=1M seek=${from_mib} count=${mib} iflag=fullblock oflag=direct conv=fsync,nocreat`,
    ),
  );

/**
 * Returns four checksums: of the plain volume (80 MiB) and of the DRBD device (68 MiB) as the guests see
 * them, and then of both DRBD replicas.
 */
function checksums([h1, h2]: Hosts): Promise<readonly string[]> {
  return Promise.all([
    sum(h1!, plain_volume, 80),
    sum(h2!, drbd_device, 68),
    sum(h1!, data_volume, 68),
    sum(h2!, data_volume, 68),
  ]);
}

async function writeData(hosts: Hosts): Promise<readonly string[]> {
  const [h1, h2] = hosts as [UmlHost, UmlHost];
  await Promise.all([scribble(h1, plain_volume, 72, 8), scribble(h2, drbd_device, 60, 8)]);
  return await checksums(hosts);
}

async function replicates(host: UmlHost): Promise<void> {
  const state = 'cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate';
  await waitUntil(async () => (await ok(host.sh('cat /proc/drbd'))).includes(state), state, 90_000, 1_000);
}

export async function startSkein(hosts: Hosts): Promise<void> {
  const [h1, h2] = hosts as [UmlHost, UmlHost];
  await skein(h1, `cluster init new --primary-ip ${h1.address}`);
  await ok(h2.skein('join', JSON.parse(await skein(h1, '--json node add')).token));
  await skein(h1, 'repair suspend');
}

export async function takeOver(hosts: Hosts): Promise<void> {
  const [h1, h2] = hosts as [UmlHost, UmlHost];
  const take = 'import ganeti --in-place --yes --instance';
  await ganeti(h1, 'gnt-instance startup --force-multiple local replicated');
  // Simulate data that an earlier guest has left beyond the end of the DRBD device.
  await scribble(h1, data_volume, 68, 12);
  const before = await writeData(hosts);

  assert.match(await succeeds(h1, 'import ganeti --in-place --yes'), /Guests still under Ganeti: 2/);
  await succeeds(h1, 'import ganeti --in-place --check');
  await fails(h1, `${take} replicated`, /is up in Ganeti/);
  assert.equal(await skein(h1, 'instance list --no-headers'), '');

  await ganeti(h1, 'gnt-instance shutdown --timeout=0 --force-multiple local replicated');
  await ganeti(
    h1,
    'gnt-instance modify --offline --ignore-ipolicy local; gnt-instance modify --offline --ignore-ipolicy replicated',
  );
  const holder = await ok(h1.sh(`sleep 600 3<${plain_volume} 4<${data_volume} >/dev/null 2>&1 & echo $!`));
  for (const name of ['local', 'replicated'])
    await fails(h1, `${take} ${name}`, /logical volume .* is in use/);
  await ok(h1.sh(`kill ${holder}`));
  assert.equal(await skein(h1, 'instance list --no-headers'), '');

  for (const name of ['local', 'replicated']) {
    await succeeds(h1, `${take} ${name}`);
    await skein(h1, `instance startup ${name}`);
  }
  await replicates(h2);
  assert.deepEqual(await checksums(hosts), before);
  assert.equal(
    await sum(h1, data_volume, 12, 68),
    createHash('md5')
      .update(Buffer.alloc(12 << 20))
      .digest('hex'),
  );
  const list = await skein(
    h1,
    'instance list --no-headers --separator=, --units m -o name,status,disk_template,disk.sizes',
  );
  assert.deepEqual(list.split('\n'), ['local,running,plain,80', 'replicated,running,drbd,68']);
}

export async function giveBack(hosts: Hosts): Promise<void> {
  const [h1, h2] = hosts as [UmlHost, UmlHost];
  const release = (name: string): string => `import undo --shutdown-timeout 0 ${name} --ganeti-config`;
  const inSync = () =>
    waitUntil(
      async () => (await skein(h1, 'instance list --no-headers -o mirror replicated')) === 'in sync',
      'the replicas to be in sync',
      90_000,
      1_000,
    );
  const written = await writeData(hosts);
  await inSync();
  await skein(h1, 'instance failover --force --ignore-ipolicy --shutdown-timeout 0 replicated');
  await fails(h1, release('replicated'), /its primary node in Ganeti is h2/);
  await inSync();
  await skein(h1, 'instance failover --force --ignore-ipolicy --shutdown-timeout 0 replicated');
  await inSync();

  for (const name of ['local', 'replicated']) await succeeds(h1, release(name));
  assert.equal(await skein(h1, 'instance list --no-headers'), '');
  for (const host of hosts)
    assert.equal(await ok(host.sh('grep cs: /proc/drbd || :; pgrep qemu-system || :')), '');

  await ganeti(
    h1,
    'gnt-instance modify --online --ignore-ipolicy local; gnt-instance modify --online --ignore-ipolicy replicated',
  );
  await ganeti(h1, 'gnt-instance startup --force-multiple local replicated');
  await replicates(h2);
  assert.deepEqual(await checksums(hosts), written);
  assert.match(await ganeti(h1, 'gnt-instance list --no-headers -o status'), /^running\nrunning\n$/);
}
