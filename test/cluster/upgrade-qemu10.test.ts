/** The upgrade from a release that relies on the FUA of QEMU 10 (docs/internals/mirror.md, "FUA"). */
import assert from 'node:assert/strict';
import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { logFile } from '../../cli/lab/host.ts';
import { isAlive } from '../../cli/lab/proc.ts';
import { useQemu10 } from '../hosts/qemu10.ts';
import { imageNames } from './image-names.ts';
import { cli, cliOk, keeperPid, rowOf, waitUntil } from './support.ts';
import { guestProcesses } from './support-guest.ts';
import { processOf } from './support-mirror.ts';
import { whyNoRelease } from './support-old-keeper.ts';
import { installCheckout, restartAgent, withReleasedLab } from './support-upgrade.ts';

const release = '55cde38b';
const options = { skip: whyNoRelease(release) || useQemu10(), timeout: 900_000 };

test(
  'an upgrade replaces the exports, compares each mirror once, and names what is at risk',
  options,
  async (t) => {
    const { lab, installation } = await withReleasedLab(t, release);
    const skein = (line: string): Promise<string> => cliOk(lab, 'n1', line.split(' '));
    const verify = async (): Promise<string> => (await cli(lab, 'n1', ['cluster', 'verify'])).stdout;
    const eventually = (what: string, holds: () => unknown) => waitUntil(holds, what, 300_000, 2_000);
    const guests = {
      damaged: '-t mirror -n n1:n2',
      sound: '-t mirror -n n1:n2',
      through: '-t sharedfile -n n1 -H kvm:disk_cache=writethrough',
      // The BIOS would switch off the write cache of a paravirtual disk.
      cached: '-t sharedfile -n n1 -H kvm:disk_type=ide',
    };
    for (const [name, where] of Object.entries(guests))
      await skein(
        `instance add ${where} -s 16m -o noop --no-install --no-start --no-nics -B memory=16m ${name}`,
      );
    for (const name of Object.keys(guests)) await skein(`instance startup ${name}`);
    const row = (name: string) => rowOf(lab, 'n1', 'instance', name);
    const mirrored = ['damaged', 'sound'];
    for (const name of mirrored)
      await eventually(`${name} to be in sync`, async () => (await row(name)).mirror === 'in sync');
    // The comparison after the upgrade does not depend on the regular one.
    await skein('cluster modify --replica-compare-days 0');

    // This stands for a write that a power cut has taken from the secondary.
    const dir = join(lab.node('n2').disk_dir!, 'damaged');
    const image = openSync(join(dir, imageNames(dir)[0]!), 'r+');
    writeSync(image, 'old data', 8 << 20);
    closeSync(image);
    const exportOf = (name: string) => processOf(lab, 'n2', 'qemu-storage-daemon', `/${name}/`);
    const exports = mirrored.map(exportOf);
    const pids = () => [
      ...Object.keys(guests).map((name) => guestProcesses(lab, name)[0]!.pid),
      ...['n1', 'n2'].map((node) => keeperPid(lab, node)),
    ];
    const before = pids();

    installCheckout(installation);
    await restartAgent(lab, 'n1');
    await eventually('the old secondary to be named', async () =>
      /mirrors damaged, sound to n2, whose release/.test(await verify()),
    );
    assert.match(await verify(), /n1: runs through in a QEMU that does not sync/);

    // The secondary replaces its exports by itself, because the primary has no reason to ask again.
    await restartAgent(lab, 'n2');
    await eventually('the end of the old exports', () => !exports.some(isAlive));
    const differs = /disk\/0 differ, first at byte 8388608/;
    await eventually('both comparisons', async () => {
      const said = await verify();
      return differs.test(said) && !/not been compared|whose release/.test(said);
    });
    for (const name of mirrored) {
      assert.equal((await row(name)).mirror, name === 'damaged' ? 'replicas differ' : 'in sync');
      assert.ok(isAlive(exportOf(name)));
    }
    assert.deepEqual(pids(), before);

    await restartAgent(lab, 'n3');
    await skein('instance migrate -f -n n3 through');
    await skein('instance replace-disks --on-secondary damaged');
    for (const node of ['n1', 'n2']) await restartAgent(lab, node);
    await eventually('a healthy cluster', async () => !/not sync|compared|differ/.test(await verify()));
    const comparisons = readFileSync(logFile(lab.node('n1')), 'utf8').match(
      /compared the replicas.*"sound"/g,
    );
    assert.equal(comparisons?.length, 1);
  },
);
