/** Checks that each guest sees the machine that it saw before, and that no two guests share an identity. */
import assert from 'node:assert/strict';
import { eventually } from '../cluster.ts';
import { slotsAscend } from '../machine.ts';
import type { Disk, Instance } from '../model.ts';
import { type SeenDisk, type SeenMachine, seenMachine } from '../seen-machine.ts';
import type { Walk } from '../walk.ts';

/** Stores the value if it is the first, and otherwise compares it with the first. */
function keep<T extends object, K extends keyof T & string>(
  known: T,
  key: K,
  value: T[K],
  what: string,
): void {
  if (known[key] === undefined) known[key] = value;
  assert.ok(known[key] === value, `the ${key} of ${what} was ${known[key]}, and is now ${value}`);
}

/** The MAC addresses come from the cluster, so that they are also checked while the guest is stopped. */
function checkMacs(walk: Walk, instance: Instance): void {
  const { nics } = instance.machine;
  const macs = walk.row(instance)['nic.macs'];
  for (const mac of nics.keys())
    assert.ok(macs.includes(mac), `${instance.name} had a NIC with ${mac}, and now has [${macs}]`);
  for (const mac of macs) if (!nics.has(mac)) nics.set(mac, {});
}

function checkNics({ name, machine, live_change }: Instance, seen: SeenMachine): void {
  if (!live_change)
    assert.deepEqual([...seen.nics.keys()].sort(), [...machine.nics.keys()].sort(), `the NICs of ${name}`);
  for (const [mac, nic] of machine.nics) {
    const what = `NIC ${mac} of ${name}`;
    keep(nic, 'slot', seen.nics.get(mac), what);
    // The volume stays the same while the guest runs, so it has no name for a hotplugged NIC.
    keep(nic, 'name', seen.nic_names.get(mac), what);
  }
}

/**
 * Finds the device of each disk by its serial number. Disks that the guest sees for the first time get the
 * other devices in their boot order, once all of them are there.
 */
function pairDisks({ name, disks, live_change }: Instance, seen: SeenMachine): Map<Disk, SeenDisk> {
  const pairs = new Map<Disk, SeenDisk>();
  const serials = seen.disks.map(({ serial }) => serial);
  assert.equal(new Set(serials).size, serials.length, `disks of ${name} share a serial number: ${serials}`);
  for (const [at, disk] of disks.entries()) {
    const { serial, slot } = disk.device;
    const device = seen.disks.find((each) => each.serial === serial);
    if (device !== undefined) pairs.set(disk, device);
    else if (serial !== undefined && (slot !== undefined || !live_change))
      assert.fail(`disk ${at} of ${name} had the serial number ${serial}, but the guest sees [${serials}]`);
  }
  const unknown = disks.filter(({ device }) => device.serial === undefined);
  const others = seen.disks
    .filter((each) => ![...pairs.values()].includes(each) && !live_change?.removed.includes(each.serial))
    .sort((a, b) => a.boot_index - b.boot_index);
  if (others.length === unknown.length)
    for (const [at, disk] of unknown.entries()) pairs.set(disk, others[at]!);
  else assert.ok(live_change, `${name} has ${disks.length} disks, but the guest sees [${serials}]`);
  return pairs;
}

function checkDisks(walk: Walk, instance: Instance, seen: SeenMachine): void {
  const uuids = walk.row(instance)['disk.uuids'];
  for (const [disk, { serial, slot, file }] of pairDisks(instance, seen)) {
    const at = instance.disks.indexOf(disk);
    const what = `disk ${at} of ${instance.name}`;
    const holder = uuids.findIndex((uuid) => file.includes(uuid));
    assert.ok([-1, at].includes(holder), `the serial number of ${what} is now on disk ${holder}`);
    keep(disk.device, 'serial', serial, what);
    keep(disk.device, 'slot', slot, what);
  }
  const installed = instance.disks
    .map(({ device }) => device)
    .filter(({ installed_at, slot }) => installed_at !== undefined && slot !== undefined)
    .sort((a, b) => a.installed_at! - b.installed_at!);
  assert.ok(
    slotsAscend(installed),
    `the reinstallation of ${instance.name} has left its disks in the slots ${installed.map(({ slot }) => slot)}`,
  );
}

export async function checkMachine(walk: Walk, instance: Instance): Promise<void> {
  const { name, machine } = instance;
  checkMacs(walk, instance);
  if (!instance.is_running) return;
  // Only the question is repeated. On a busy machine, a guest may be restarted or failed over at any time.
  const seen = await eventually(async () => {
    const { pnode } = (await walk.cluster.rows('instance')).find((row) => row.name === name)!;
    return seenMachine(walk.site, pnode, name);
  }, 90_000);
  for (const key of ['uuid', 'chipset', 'instance_id'] as const)
    keep(machine, key, seen[key] as string, name);
  checkNics(instance, seen);
  checkDisks(walk, instance, seen);
}

function checkDistinct({ model }: Walk): void {
  const holders = new Map<string, string>();
  function claim(name: string, kind: string, value: string | null | undefined): void {
    if (!value) return;
    const what = `${kind} ${value}`;
    assert.ok(!holders.has(what), `${holders.get(what)} and ${name} share the ${what}`);
    holders.set(what, name);
  }
  for (const { name, machine, disks } of model.instances) {
    claim(name, 'UUID', machine.uuid);
    claim(name, 'instance-id', machine.instance_id);
    for (const mac of machine.nics.keys()) claim(name, 'MAC address', mac);
    for (const { device } of disks) claim(name, 'serial number', device.serial);
  }
  for (const [uuid, { device }] of model.detached)
    claim(`the detached disk ${uuid}`, 'serial number', device.serial);
}

export async function checkMachines(walk: Walk): Promise<void> {
  await Promise.all(walk.model.instances.map((instance) => checkMachine(walk, instance)));
  checkDistinct(walk);
}
