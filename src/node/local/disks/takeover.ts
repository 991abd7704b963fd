/**
 * The node actions that take disks over from Ganeti and give them back
 * (ops/opcodes/instance/instance-take-over.ts).
 */

import type { StateView } from '../../../config/api.ts';
import type { Takeover } from '../../../drivers/storage/takeover/types.ts';
import { instanceRecord } from '../../../ganeti/instance-record.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { Actions, ActionWorld } from '../../base/steps/types.ts';
import { dryStartHere } from '../guests/dry-start.ts';

function takeoverOf({ drivers }: ActionWorld): Takeover {
  if (drivers.takeover === undefined) throw new Error('this host cannot take over disks');
  return drivers.takeover;
}

function parseConfig(text: string): Parameters<typeof instanceRecord>[0] {
  try {
    return JSON.parse(text);
  } catch {
    // The parser's message would quote the file, which has secrets.
    throw new Error("Ganeti's config.data is missing on this node, or is not valid JSON");
  }
}

export const dryStartPlanned: Actions['takeover.dry-start'] = async (world, { instance, disks }) => {
  const { state, drivers, node_uuid, boot } = world;
  const stamps = { serial_no: 1, ctime: 0, mtime: 0 };
  const planned = new Map(disks.map((disk) => [disk.uuid, { ...disk, ...stamps }]));
  const get = ((table, key) =>
    (table === 'disks' ? planned.get(key) : undefined) ?? state.get(table, key)) as StateView['get'];
  const owner = { node: node_uuid, boot, epoch: 1 };
  const guest = { ...instance, ...stamps, owner, guarded: false, owner_log: [] };
  return await dryStartHere({ state: { get }, drivers }, guest);
};

export const readGanetiRecord: Actions['takeover.record'] = async (world, { instance }) => {
  const { config, master } = await takeoverOf(world).readGaneti();
  return { master, record: instanceRecord(parseConfig(config), instance) };
};

export const checkUnused: Actions['takeover.check'] = async (world, { instance, name, disks }) => {
  const takeover = takeoverOf(world);
  await takeover.needStopped(instance, name);
  for (const { template, spec } of disks) await takeover.needUnused(template, spec);
  return null;
};

export const measureVolumes: Actions['takeover.measure'] = async (world, { disks }) => {
  const found = [];
  for (const { template, spec } of disks) found.push(await takeoverOf(world).measure(template, spec));
  return found;
};

export const clearVolumeEnds: Actions['takeover.clear-ends'] = async (world, { disks }) => {
  for (const { spec } of disks) await takeoverOf(world).clearEnd(spec);
  return null;
};

export const releaseVolumes: Actions['takeover.release'] = async ({ drivers }, { disks }) => {
  for (const { template, spec } of disks) {
    const driver = storageOf(drivers, template);
    // Deactivating also waits for the DRBD loop's current change to the device. The loop no longer touches a
    // device once its disk is not in the configuration.
    await driver.deactivate(spec);
    await driver.replication?.down(spec);
  }
  return true;
};
