/**
 * Installs an instance's OS by means of a helper guest, which is a temporary VM with the instance's disks.
 * The helper fetches the OS definition (the installation scripts) from this host's metadata service, runs it
 * and powers off. The host can only observe that the helper has fetched the definition and has powered off.
 */

import { fillPrivateOsParams } from '../../../config/params.ts';
import type { HelperRun, Installation } from '../../../drivers/os/types.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import { type ActionContext, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { deactivateInstance } from './disk-activation.ts';
import { bootInstance, needNoGuest, osRunOf, ownDisks } from './instance.ts';

const poll_interval_ms = 250;
/**
 * The disks must be paravirtual, because the installation script is told that they are /dev/vdb and so on.
 */
const hvparams = { disk_type: 'paravirtual' };

type Args = Required<NodeVerbs['helper.run']['args']>;

async function helperRunOf(world: ActionWorld, { instance: uuid, install }: Args): Promise<HelperRun> {
  const instance = instanceOf(world, uuid);
  const { nic, startup_ms: _, ...given } = install;
  const args = { ...given, instance: uuid, reinstall: false, osparams: {} };
  const run = osRunOf(world, args, await ownDisks(world, instance), 'create');
  const visibility = Object.fromEntries([
    ...Object.keys(fillPrivateOsParams(clusterOf(world.state), instance)).map(
      (key) => [key, 'private'] as const,
    ),
    ...Object.keys(install.secrets ?? {}).map((key) => [key, 'secret'] as const),
  ]);
  return {
    ...run,
    guest: { ...run.guest, hvparams: { ...run.guest.hvparams, ...hvparams } },
    visibility,
    nic,
  };
}

/**
 * Waits for the helper guest to finish the installation.
 * @param poweredOff Returns undefined while the helper runs, and afterwards whether it powered off cleanly.
 * @throws Error unless the helper fetches the OS definition and then powers off, each within its timeout.
 */
async function follow(
  { env }: ActionWorld,
  { install, timeout_ms }: Args,
  ctx: ActionContext,
  installation: Installation,
  poweredOff: () => boolean | undefined,
): Promise<void> {
  async function until(text: string, limit_ms: number, holds: () => boolean): Promise<boolean> {
    ctx.progress({ text, done: null, total: null, unit: '', eta_s: null });
    const end_ms = env.now_ms() + limit_ms;
    for (;;) {
      if (ctx.signal.aborted) throw new Error('the helper VM was stopped');
      if (holds()) return true;
      if (env.now_ms() >= end_ms) return false;
      await sleep(env, poll_interval_ms);
    }
  }
  const hasEnded = () => poweredOff() !== undefined;
  await until('booting the helper VM', install.startup_ms, () => installation.isFetched() || hasEnded());
  if (!installation.isFetched()) {
    const how = hasEnded()
      ? 'before it stopped'
      : `within ${install.startup_ms / 1000} s (helper_startup_timeout)`;
    throw new Error(`the helper VM did not fetch the OS definition from the metadata service ${how}`);
  }
  if (!(await until('installing the OS in the helper VM', timeout_ms, hasEnded)))
    throw new Error(
      `the helper VM did not power off within ${timeout_ms / 1000} s (helper_shutdown_timeout)`,
    );
  if (poweredOff() === false) throw new Error('the helper VM crashed or was killed');
}

/**
 * After a restart of the agent, the installation starts from the beginning, as it does with an OS script. The
 * agent no longer knows what the previous helper has fetched.
 */
export async function installByHelper(world: ActionWorld, args: Args, ctx: ActionContext): Promise<void> {
  const { instance: uuid, epoch, helper } = args;
  const instance = instanceOf(world, uuid);
  const end = () => hypervisorOf(world.drivers, instance.hypervisor).endHelper?.(instance.name, helper.id, 0);
  await end();
  await needNoGuest(world, instance);
  const installation = await world.drivers.os.offer(await helperRunOf(world, args), ctx.signal);
  let powered_off: boolean | undefined;
  const unwatch = world.watchEnd(uuid, (is_clean) => {
    powered_off = is_clean;
  });
  try {
    await bootInstance(world, { instance: uuid, epoch, hvparams, paused: false }, helper, true);
    await follow(world, args, ctx, installation, () => powered_off);
  } finally {
    unwatch();
    installation.close();
    await end();
    await deactivateInstance(world, uuid);
  }
}
