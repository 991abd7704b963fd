/** Adding and removing NICs at any position, which must not change the other NICs. */
import { checkMachine } from '../checks/machine.ts';
import { type Instance, noteLiveChange } from '../model.ts';
import type { Operation, Walk } from '../walk.ts';
import { most_nics, nic_request } from './choices.ts';
import { modify } from './disks.ts';
import { checkAndStart, stop } from './power.ts';

const macsOf = (walk: Walk, instance: Instance): readonly string[] => walk.row(instance)['nic.macs'];

/** The guest sees the effect of a change on its other devices only after a restart. */
async function restart(walk: Walk, instance: Instance): Promise<void> {
  await checkMachine(walk, instance);
  if (instance.is_running) await stop(walk, instance);
  if (!instance.is_running) await checkAndStart(walk, instance);
}

export const nics: readonly Operation[] = [
  {
    name: 'add-nic',
    weight: 4,
    opcodes: ['OP_INSTANCE_SET_PARAMS'],
    async run(walk) {
      const { dice, model } = walk;
      const instance = dice.pick(
        model.instances.filter(
          (each) => walk.row(each).project === '' && macsOf(walk, each).length < most_nics,
        ),
      );
      const before = macsOf(walk, instance);
      const at = dice.pick([0, ...before.keys(), before.length]);
      const hotplug = dice.chance(0.7);
      noteLiveChange(instance);
      await walk.job(modify(instance, { nics: [['add', at, nic_request]], hotplug }), {
        happened: () => macsOf(walk, instance).length > before.length,
      });
      if (!hotplug || dice.chance(0.5)) await restart(walk, instance);
    },
  },
  {
    name: 'remove-nic',
    weight: 4,
    opcodes: ['OP_INSTANCE_SET_PARAMS'],
    async run(walk) {
      const { instance, mac, at } = walk.dice.pick(
        walk.model.instances.flatMap((instance) =>
          macsOf(walk, instance).map((mac, at) => ({ instance, mac, at })),
        ),
      );
      noteLiveChange(instance);
      // The guest does not release a NIC for hot-unplugging, so it keeps the NIC until it stops.
      const op = modify(instance, { nics: [['remove', at, {}]], hotplug: false });
      if (await walk.job(op, { happened: () => !macsOf(walk, instance).includes(mac) }))
        instance.machine.nics.delete(mac);
      await restart(walk, instance);
    },
  },
];
