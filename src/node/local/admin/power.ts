/**
 * Node actions that reboot hosts and switch their power. A request that takes a host down carries the host's
 * boot counter. If the request is repeated after a crash, the action sees that the host has booted again
 * since then, and does nothing.
 */
import type { Actions } from '../../base/steps/types.ts';
import { outOfBand } from '../power/out-of-band.ts';

export const rebootNode: Actions['node.reboot'] = async (world, { boot, hard }) => {
  if (world.boot > boot) return { rebooted: true };
  const name = world.state.get('nodes', world.node_uuid)?.name ?? '';
  await world.drivers.power.reboot(name, hard === true);
  return { rebooted: false };
};

export const testFence: Actions['node.fence-test'] = async (world, { boot }) => {
  if (world.boot === boot) await world.fenceTest();
  return null;
};

export const runOutOfBand: Actions['node.oob'] = outOfBand;
