/**
 * Node actions that reboot hosts and switch their power. A request that takes a host down carries the host's
 * boot counter. If the request is repeated after a crash, the action sees that the host has booted again
 * since then, and does nothing.
 */
import type { Actions } from '../../base/steps/types.ts';
import { outOfBand } from './out-of-band.ts';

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

export const runOutOfBand: Actions['node.oob'] = async (
  world,
  { program, command, node, boot, timeout_ms },
) => {
  const target = world.state.get('nodes', node);
  if (target === undefined) throw new Error(`node ${node} is no longer in the configuration`);
  if (boot !== null && target.boot > boot) return { ran: false, payload: null };
  const payload = await outOfBand(world, program, command, target.name, timeout_ms);
  return { ran: true, payload };
};
