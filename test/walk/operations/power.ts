/** Starting and stopping guests, and faults between jobs. */
import { checkInstance } from '../checks/disks.ts';
import { settle } from '../checks/settle.ts';
import { chooseFault } from '../faults.ts';
import type { Instance } from '../model.ts';
import type { Operation, Walk } from '../walk.ts';

export async function start(walk: Walk, instance: Instance): Promise<void> {
  const op = { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: instance.name };
  if (!(await walk.job(op, { happened: () => walk.row(instance).admin_up, repeat: true }))) return;
  instance.is_running = true;
  for (const disk of instance.disks) disk.content = { ...disk.content, bytes: null };
}

/** Stops an instance with a timeout of 0, because the guest ignores the power button. */
export async function stop(walk: Walk, instance: Instance): Promise<void> {
  const op = { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: instance.name, timeout: 0 };
  if (await walk.job(op, { happened: () => !walk.row(instance).admin_up })) instance.is_running = false;
}

/** Checks disks that a job has just filled, before a guest changes them. Most instances are then started. */
export async function checkAndStart(walk: Walk, instance: Instance): Promise<void> {
  await checkInstance(walk, instance);
  if (walk.dice.chance(0.75)) await start(walk, instance);
}

/**
 * Runs a job that needs a stopped instance. A running one is usually stopped first, and started again
 * afterwards.
 * @param action Gets the refusal to expect if the instance is still running.
 */
export async function whileStopped(
  walk: Walk,
  instance: Instance,
  action: (refusal: RegExp | false) => Promise<void>,
): Promise<void> {
  if (instance.is_running && walk.dice.chance(0.9)) {
    await walk.calmly(() => stop(walk, instance));
    await checkInstance(walk, instance);
  }
  await action(instance.is_running && /running|stop/);
  if (!instance.is_running) await checkAndStart(walk, instance);
}

export const power: readonly Operation[] = [
  {
    name: 'start',
    weight: 10,
    opcodes: ['OP_INSTANCE_STARTUP'],
    run: (walk) => start(walk, walk.dice.pick(walk.model.stopped)),
  },
  {
    name: 'stop',
    weight: 3,
    opcodes: ['OP_INSTANCE_SHUTDOWN'],
    run: (walk) => stop(walk, walk.dice.pick(walk.model.running)),
  },
  {
    name: 'reboot',
    weight: 2,
    opcodes: ['OP_INSTANCE_REBOOT'],
    async run(walk) {
      const instance_name = walk.dice.pick(walk.model.running).name;
      const reboot_type = walk.dice.pick(['soft', 'hard', 'full']);
      await walk.job({ OP_ID: 'OP_INSTANCE_REBOOT', instance_name, reboot_type, shutdown_timeout: 0 });
    },
  },
  {
    name: 'fault',
    weight: 1,
    opcodes: [],
    async run(walk) {
      const { name } = walk.dice.pick(walk.model.running);
      await walk.strike(chooseFault(walk.dice, walk.site), name);
      walk.view = await settle(walk.cluster);
    },
  },
];
