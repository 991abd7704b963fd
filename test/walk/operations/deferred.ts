/**
 * Operations that copy and move an instance while a change of its disks is deferred to the next start. A
 * backup contains the disks that the guest has, and other copies contain the configured disks.
 */
import { sourceOf } from '../checks/copies.ts';
import { checkInstance } from '../checks/disks.ts';
import { checkMachine } from '../checks/machine.ts';
import { type Disk, type Instance, noteLiveChange } from '../model.ts';
import type { Operation, Walk } from '../walk.ts';
import { backUp, targetWithSpace } from './backups.ts';
import { instanceWith, isLocal } from './choices.ts';
import { addDisk, hasDisks, modify, withFreeSlot } from './disks.ts';
import { move } from './moves.ts';
import { checkAndStart, stop } from './power.ts';
import { takeSnapshot } from './snapshots.ts';

const canDefer = (template: string): boolean => template !== 'mirror' && template !== 'drbd';

/**
 * Picks a running instance, and disables the step's fault. A fault could restart the guest at any time, after
 * which the model would not know which disks it has.
 */
function candidate(walk: Walk, among: readonly Instance[]): Instance {
  const fit = among.filter(({ is_running, snapshots }) => is_running && snapshots.length === 0);
  const instance = instanceWith(walk, canDefer, fit);
  walk.fault = null;
  return instance;
}

async function removeLater(walk: Walk, instance: Instance): Promise<void> {
  const op = modify(instance, { disks: [['remove', 1, {}]], hotplug: false });
  noteLiveChange(instance);
  if (!(await walk.job(op, { happened: hasDisks(walk, instance, instance.disks.length - 1) }))) return;
  const [disk] = instance.disks.splice(1, 1);
  instance.live_change?.removed.push(disk!.device.serial);
}

async function useAndRestart(
  walk: Walk,
  instance: Instance,
  target: string,
  had: readonly Disk[],
): Promise<void> {
  await checkInstance(walk, instance);
  if (!isLocal(walk.row(instance).disk_template) && walk.dice.chance(0.5))
    await move(walk, instance, 'OP_INSTANCE_MIGRATE');
  await checkMachine(walk, instance);
  await backUp(walk, sourceOf(instance, had), target);
  if (walk.dice.chance(0.5)) await takeSnapshot(walk, instance);
  await stop(walk, instance);
  if (!instance.is_running) await checkAndStart(walk, instance);
}

export const deferred: readonly Operation[] = [
  {
    name: 'add-disk-deferred',
    weight: 2,
    opcodes: ['OP_INSTANCE_SET_PARAMS'],
    async run(walk) {
      const [instance, target] = [candidate(walk, withFreeSlot(walk)), targetWithSpace(walk)];
      const had = [...instance.disks];
      if (!(await addDisk(walk, instance, { hotplug: false }))) return;
      if (had.length > 1 && walk.dice.chance(0.5)) await removeLater(walk, instance);
      await useAndRestart(walk, instance, target, had);
    },
  },
  {
    name: 'remove-disk-deferred',
    weight: 2,
    opcodes: ['OP_INSTANCE_SET_PARAMS'],
    async run(walk) {
      const several = walk.model.instances.filter(({ disks }) => disks.length > 1);
      const [instance, target] = [candidate(walk, several), targetWithSpace(walk)];
      const had = [...instance.disks];
      await removeLater(walk, instance);
      await useAndRestart(walk, instance, target, had);
    },
  },
];
