/**
 * Takes one Debian guest through an upgrade and through every operation that restarts, changes or copies it.
 * After each, the guest itself must report the same machine. Emulated boots are slow, so the operations that
 * leave the guest running share one boot, and a failover then shows what they have done to the next start.
 */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { findProgram } from '../../src/drivers/process/program-path.ts';
import { allMembers, cliOk, type Lab, rowOf, withLab } from '../cluster/support.ts';
import { installCheckout, raiseLevel, restartAgent, withReleasedLab } from '../cluster/support-upgrade.ts';
import { moveBetweenLabs } from './support/move-between-labs.ts';
import { pairLabs } from './support/namespace-sites.ts';
import {
  type GuestFiles,
  lan_prefix,
  type Report,
  ReportingGuest,
  slow_ms,
  writeGuestFiles,
} from './support/reporting-guest.ts';

/** Release 0.3.0, the last that stores nothing of a guest's machine. */
const release = '175f6674';

const programs = await Promise.all(['mmdebstrap', 'ssh'].map((name) => findProgram(name)));
const skip =
  (process.getuid?.() !== 0 || programs.includes(null)) && 'needs root, mmdebstrap and openssh-client';

async function skein(lab: Lab, ...lines: readonly string[]): Promise<void> {
  for (const line of lines) await cliOk(lab, 'n1', line.split(/\s+/), { timeout_ms: slow_ms });
}

async function configure(lab: Lab, { hvparams }: GuestFiles): Promise<void> {
  await allMembers(lab, 'n1');
  await skein(
    lab,
    `cluster modify -H kvm:${hvparams}`,
    `network add --network ${lan_prefix}0/24 --add-reserved-ips ${lan_prefix}1,${lan_prefix}2,${lan_prefix}3 lan`,
    'network add --network 10.88.0.0/24 back',
    ...['lan', 'back'].map((name) => `network connect --nic-parameters mode=bridged,link=br0 ${name}`),
  );
}

const subjectOf = (key: string): string => key.split(': ')[0]!;

const only = (report: Report, fits: (key: string) => boolean): Report =>
  Object.fromEntries(Object.entries(report).filter(([key]) => fits(key)));

interface Change {
  /** The devices that the operation adds or removes, as a report names them. */
  readonly added?: readonly string[];
  readonly removed?: readonly string[];
  /** The other keys of the report whose values may change. */
  readonly except?: readonly string[];
}

/** Follows the guest web1. Each comparison is a subtest, so that one run shows every operation that fails. */
class Journey {
  lab: Lab;
  last: Report = {};
  readonly files: GuestFiles;
  readonly #t: TestContext;

  constructor(t: TestContext, lab: Lab, files: GuestFiles) {
    this.#t = t;
    this.lab = lab;
    this.files = files;
  }

  get guest(): ReportingGuest {
    return new ReportingGuest(this.lab, 'web1', this.files);
  }

  skein(...lines: readonly string[]): Promise<void> {
    return skein(this.lab, ...lines);
  }

  /** Returns what a report calls the NIC with this name. */
  async nic(name: string): Promise<string> {
    const row = await rowOf(this.lab, 'n1', 'instance', 'web1');
    return `nic ${(row['nic.macs'] as string[])[(row['nic.names'] as string[]).indexOf(name)]}`;
  }

  async sameAfter(operation: string, { added = [], removed = [], except = [] }: Change = {}): Promise<void> {
    const [before, now] = [this.last, await this.guest.report()];
    this.last = now;
    await this.#t.test(`the machine is the same after ${operation}`, () => {
      const without = (report: Report, devices: readonly string[]): Report =>
        only(report, (key) => !devices.includes(subjectOf(key)) && !except.includes(key));
      assert.deepEqual(without(now, added), without(before, removed));
      for (const device of added) assert.ok(Object.keys(now).map(subjectOf).includes(device), device);
    });
  }

  /** Hotplugs a NIC and a disk, both with this name. Resolves to what a report calls the NIC. */
  async hotplug(name: string, nic_at: number, disk_at: number): Promise<string> {
    const count = Object.keys(this.last).filter((key) => /^nic .*: slot$/.test(key)).length;
    await this.skein(`instance modify --net ${nic_at}:add,name=${name},network=back,ip=pool
      --disk ${disk_at}:add,name=${name}-disk,size=16m web1`);
    await this.guest.awaitNics(count + 1);
    await this.guest.useNewDisk(name, 16);
    const nic = await this.nic(name);
    await this.sameAfter(`a hotplug of NIC ${nic_at} and disk ${disk_at}`, { added: [nic, `disk ${name}`] });
    return nic;
  }
}

/** A hotplugged NIC is named after its slot, until cloud-init gives it its lasting name at the next boot. */
const firstNamesOf = (...nics: readonly string[]): Change => ({ except: nics.map((nic) => `${nic}: name`) });

async function install(journey: Journey): Promise<void> {
  const { image, key, user_data } = journey.files;
  await journey.skein(
    `image add debian ${image}`,
    `instance add -t file -n n1 --image debian --ssh-key ${key}.pub --user-data ${user_data} -B memory=512
      --disk 0:size=448m --disk 1:size=8m,name=logs --disk 2:size=12m
      --net 0:name=spare,network=back,ip=pool --net 1:network=lan,ip=${lan_prefix}150 --net 2:network=back,ip=pool
      web1`,
  );
  await journey.guest.useNewDisk('logs', 8);
  await journey.guest.useNewDisk('data', 12);
  const report = await journey.guest.report();
  journey.last = report;
  // An empty report would be the same after every operation.
  const values = (pattern: RegExp) => Object.values(only(report, (key) => pattern.test(key)));
  assert.equal(values(/^machine/).filter(Boolean).length, 5, JSON.stringify(report));
  assert.deepEqual(values(/^nic .*: name$/).sort(), ['eth0', 'eth1', 'eth2']);
  assert.deepEqual(values(/: mount$/).sort(), ['/', '/data', '/logs']);
  assert.equal(values(/^disk (root|data|logs): by-(id|path)$/).length, 6, JSON.stringify(report));
}

async function upgrade(journey: Journey, installation: string): Promise<void> {
  // The release gives these the next free slots, but would assign all slots by position at the next start.
  const nic = await journey.hotplug('old', 0, 1);
  installCheckout(installation);
  for (const node of ['n2', 'n1', 'n3']) await restartAgent(journey.lab, node);
  await raiseLevel(journey.lab);
  await journey.sameAfter('the upgrade');
  await journey.skein('instance reboot --shutdown-timeout 0 web1');
  await journey.sameAfter('the first restart since the upgrade', firstNamesOf(nic));
}

async function changeWhileRunning(journey: Journey): Promise<void> {
  const appended = await journey.hotplug('appended', 4, 4);
  const inserted = await journey.hotplug('inserted', 0, 1);
  const spare = await journey.nic('spare');
  await journey.skein('instance modify --net spare:remove web1');
  await journey.sameAfter('the removal of a NIC', { removed: [spare] });
  await journey.guest.run("umount /logs; sed -i '/ .logs /d' /etc/fstab");
  await journey.skein('instance modify --disk logs:remove web1');
  await journey.sameAfter('the removal of a disk', { removed: ['disk logs'] });

  await journey.skein('instance modify -t sharedfile web1');
  await journey.sameAfter('a conversion');
  const archive = join(journey.lab.dir, 'archive');
  mkdirSync(archive);
  await journey.skein(
    `storage pool add archive --shared-dir ${archive}`,
    'disk move web1 1,3 --pool archive',
  );
  await journey.sameAfter('a disk move');
  await journey.skein('instance migrate -f -n n2 web1');
  await journey.sameAfter('a migration');
  await journey.skein('instance failover -f --shutdown-timeout 0 -n n3 web1');
  await journey.sameAfter('a failover', firstNamesOf(appended, inserted));
}

const remove = (name: string): string => `instance remove -f --shutdown-timeout 0 ${name}`;

async function restore(journey: Journey): Promise<void> {
  await journey.skein(
    `backup target add --shared vault ${join(journey.lab.dir, 'vault')}`,
    'instance shutdown --timeout 0 web1',
    'backup create web1',
    'backup restore -f web1',
    'instance start web1',
  );
  await journey.sameAfter('a restore in place');
  await journey.skein(remove('web1'), 'backup restore --as web1 -t file -n n1 web1', 'instance start web1');
  await journey.sameAfter('the restore of the removed instance');
  await journey.skein(
    'instance shutdown --timeout 0 web1',
    'backup export -f -n n1 web1',
    remove('web1'),
    'backup import -n n2 web1',
    'instance start web1',
  );
  await journey.sameAfter('an export and an import under the same name');
}

async function clone(t: TestContext, journey: Journey): Promise<void> {
  await journey.skein('instance clone web1 web2');
  const copy = await new ReportingGuest(journey.lab, 'web2', journey.files).report();
  await t.test('a clone shares no identity with its source', () => {
    const identity = (report: Report): readonly string[] =>
      Object.entries(report).flatMap(([key, value]) => {
        if (/^nic .*: slot$/.test(key)) return [subjectOf(key)];
        return /(uuid|instance-id|host key)$/.test(key) || value.startsWith('virtio-') ? [value] : [];
      });
    const [original, cloned] = [identity(journey.last), identity(copy)];
    assert.equal(cloned.length, original.length, JSON.stringify(copy));
    assert.deepEqual(
      cloned.filter((value) => original.includes(value)),
      [],
    );
  });
  await journey.skein(remove('web2'));
  await journey.sameAfter('it was cloned');
}

async function leaveAndReturn(t: TestContext, journey: Journey): Promise<void> {
  const [prod, dr] = [journey.lab, await withLab(t, { nodes: 1, hypervisor: 'kvm', lease: 'default' })];
  await configure(dr, journey.files);
  await pairLabs(prod, dr);
  await skein(
    prod,
    'instance shutdown --timeout 0 web1',
    'replication add --to dr --all --every 1h',
    'replication run web1',
  );
  await skein(dr, 'site promote -f --ignore-peer --no-start prod web1', 'instance start web1');
  journey.lab = dr;
  await journey.sameAfter('the promotion of its standby');

  await skein(dr, 'site remove -f prod');
  await skein(prod, 'replication remove dr', remove('web1'), 'site remove -f dr');
  await moveBetweenLabs(dr, prod, 'n2', 'web1');
  journey.lab = prod;
  await journey.sameAfter('a move to another cluster');
}

test('a Debian guest always sees the same machine', { skip }, async (t) => {
  const { lab, installation } = await withReleasedLab(t, release);
  const journey = new Journey(t, lab, await writeGuestFiles(lab.dir));
  await configure(lab, journey.files);
  await install(journey);
  await upgrade(journey, installation);
  await changeWhileRunning(journey);
  await restore(journey);
  await clone(t, journey);
  await leaveAndReturn(t, journey);
});
