/**
 * The steps of a burn-in (a test of the cluster with small temporary guests) that pass the free devices of a
 * pool to a guest. The guest only reads their IDs, so the data on them is safe.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { hasDisks, isLocal } from '../../src/config/disk-templates.ts';
import { counted } from '../../src/text/quantities.ts';
import {
  type DevicePoolRow,
  freeDevices,
  max_devices,
  readDevicePools,
  whyNotFree,
} from '../commands/node/free-devices.ts';
import { usageError } from '../runtime/exit-status.ts';
import { restartElsewhere } from './guest-steps.ts';
import type { Route, Site } from './plan.ts';
import type { Run } from './run.ts';
import { guest_hypervisor } from './settings.ts';
import { TestGuest } from './test-guest.ts';

const report_timeout_ms = 60_000;
/** A host resets a released device within 10 s, and reports only a failure. */
const last_reset_ms = 12_000;

/** @throws CliError if `--device-pool` names a pool that does not exist */
export async function needDevicePools(run: Run): Promise<readonly DevicePoolRow[]> {
  const names = [...new Set(run.settings.devicePool)];
  const pools = names.length > 0 ? await run.ask(readDevicePools) : [];
  return names.map((name) => {
    const pool = pools.find((each) => each.name === name);
    if (pool !== undefined) return pool;
    throw usageError(`there is no device pool ${JSON.stringify(name)}`, 'skein device pool list');
  });
}

const devicesOn = async (run: Run, node: string) =>
  (await run.ask((session) => session.call('devices.list', { nodes: [node] }))).devices;

/** The guest must see exactly the devices that its host says it has given to it. */
function needSeen(guest: TestGuest, pool: DevicePoolRow, count: number): Promise<void> {
  const { run, node } = guest;
  return run.retry(report_timeout_ms, async () => {
    const given = (await devicesOn(run, node)).filter(({ instance }) => instance === guest.name);
    const members = given.filter(({ address }) => pool.devices.includes(`${node}:${address}`));
    if (members.length !== count)
      throw new Error(
        `the node reports that the guest has ${counted(members.length, 'device')}, not ${count}`,
      );
    const is_usb = pool.kind === 'usb';
    const text = (ids: readonly string[]): string => ids.toSorted().join(', ') || 'no device';
    const wanted = is_usb ? counted(count, 'USB device') : text(given.map(({ id }) => id));
    const seen = await guest.askOnce(async (client) =>
      is_usb ? counted(await client.countUsb(), 'USB device') : text(await client.passedIds()),
    );
    if (seen !== wanted) throw new Error(`the guest sees ${seen}, but it was given ${wanted}`);
  });
}

async function start(guest: TestGuest, site: Site, pool: DevicePoolRow, devices: readonly object[]) {
  const { hvparams } = guest.run.settings;
  const extra = hvparams['kvm_extra'] ?? site.cluster.hvparams[guest_hypervisor]?.['kvm_extra'] ?? '';
  // Without `strict`, the firmware would try the passed devices if the guest's disk did not boot.
  const own_disk_only = { boot_order: 'disk', kvm_extra: `${extra} -boot strict=on`.trim() };
  await guest.create([], { skein_devices: devices, hvparams: { ...hvparams, ...own_disk_only } });
  await needSeen(guest, pool, devices.length);
}

async function testResets(guest: TestGuest, site: Site, pool: DevicePoolRow, devices: readonly object[]) {
  const { run } = guest;
  const restart = async (timeout: number): Promise<void> => {
    await run.job(guest.op('OP_INSTANCE_SHUTDOWN', { timeout }), guest.op('OP_INSTANCE_STARTUP'));
    await needSeen(guest, pool, devices.length);
  };
  const steps = {
    start: () => start(guest, site, pool, devices),
    restart: () => restart(guest.shutdown_timeout),
    kill: () => restart(0),
  };
  let passed = true;
  for (const [step, work] of Object.entries(steps))
    passed &&= await run.step({ subject: `pool ${pool.name}`, step, nodes: [guest.node] }, work);
  await guest.remove();
  return passed;
}

/** @param routes One for each node that has passed the other steps. */
async function testFailover(run: Run, site: Site, pool: DevicePoolRow, routes: readonly Route[]) {
  const pairs = [...Map.groupBy(routes, ({ group }) => group).values()].filter(({ length }) => length > 1);
  const why =
    (pool.tied && 'its instances are tied to their devices') ||
    (pairs.length === 0 && 'it needs tested devices on two nodes of a group') ||
    (run.settings.keepInstances && 'the kept guests have its devices');
  if (why) run.skipped.push(`a failover with device pool ${pool.name}, because ${why}`);
  for (const [from, to] of why ? [] : pairs) {
    const guest = new TestGuest(run, { ...from!, next: to!.home });
    await run.step(
      { subject: `pool ${pool.name}`, step: 'failover', nodes: [from!.home, to!.home] },
      async () => {
        await start(guest, site, pool, [{ pool: pool.name }]);
        const id = isLocal(from!.template) ? 'OP_INSTANCE_MOVE' : 'OP_INSTANCE_FAILOVER';
        const figures = await restartElsewhere(guest, id);
        await needSeen(guest, pool, 1);
        return figures;
      },
    );
    await guest.remove();
  }
}

/** A process that is still ending keeps a device busy for a moment, but a withdrawal lasts. */
function needWorking(run: Run, node: string, addresses: readonly string[]): Promise<void> {
  return run.retry(report_timeout_ms, async () => {
    const devices = await devicesOn(run, node);
    for (const address of addresses) {
      const { problem } = devices.find((one) => one.address === address) ?? { problem: 'it is missing' };
      if (problem !== null) throw new Error(`device ${address} no longer works: ${problem}`);
    }
  });
}

async function testPool(run: Run, site: Site, name: string, routes: readonly Route[], wait_ms: number) {
  const read = async () => (await needDevicePools(run)).find((each) => each.name === name)!;
  const used = new Map<string, readonly string[]>();
  const passed: Route[] = [];
  for (const node of new Set((await read()).devices.map((device) => device.split(':')[0]!))) {
    const skip = (what: string, why: string) =>
      run.skipped.push(`${what}device pool ${name} on ${node}, because ${why}`);
    const usable = routes.filter(({ home, template }) => home === node && hasDisks(template));
    const route = usable.find(({ template }) => !isLocal(template)) ?? usable[0];
    if (route === undefined) {
      skip('', 'this burn-in has no guest with a disk there');
      continue;
    }
    const pool = await read();
    const free = await run.ask((session) => freeDevices(session, pool, node));
    const taken = free.idle.slice(0, Math.min(free.count, max_devices));
    if (taken.length === 0) {
      skip('', `no device is free (${whyNotFree(free)})`);
      continue;
    }
    const left = free.members.length - taken.length;
    if (left > 0)
      skip(
        `${counted(left, 'device')} of `,
        `a guest gets only those that are free and work, and at most ${max_devices}`,
      );
    const devices = taken.map(({ address }) => ({ pool: name, ...(pool.tied && { address }) }));
    used.set(
      node,
      free.idle.map(({ address }) => address),
    );
    if (await testResets(new TestGuest(run, route), site, pool, devices)) passed.push(route);
  }
  if (run.settings.failover) await testFailover(run, site, await read(), passed);
  if (used.size > 0) await sleep(wait_ms, null, { signal: run.signal });
  for (const [node, addresses] of used)
    await run.step({ subject: `pool ${name}`, step: 'release', nodes: [node] }, () =>
      needWorking(run, node, addresses),
    );
}

export async function testDevicePools(
  run: Run,
  site: Site,
  routes: readonly Route[],
  wait_ms: number = last_reset_ms,
): Promise<void> {
  for (const name of new Set(run.settings.devicePool))
    await testPool(run, site, name, routes, wait_ms).catch(({ message }: Error) =>
      run.fail('devices', message),
    );
}
