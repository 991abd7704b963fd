/**
 * The driver of `xen-pvm` and `xen-hvm`. Each guest has a monitor process (monitor/main.ts). The keeper, the
 * host's supervisor process, supervises it together with the guest's domain. See docs/internals/fencing.md,
 * "Xen domains".
 */
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NicRates, NicSpec } from '../../network/types.ts';
import { DriverError } from '../../types.ts';
import { notRunning } from '../errors.ts';
import { readConsoleLog } from '../kvm/guest-console.ts';
import type { Balloon, ConsoleInfo, HypervisorDriver, Migration } from '../types.ts';
import { checkLiveMigration, checkPaths, dryStart, validate } from './checks.ts';
import { ask } from './control.ts';
import { readStatus } from './guest-files.ts';
import { interfacesOf, type Networks } from './nics.ts';
import { xenUsage } from './usage.ts';
import { start_timeout_ms, XenGuests, type XenOptions } from './xen-guests.ts';
import { xenCapabilities } from './xen-host.ts';
import { command_timeout_ms, runTool, xl } from './xl.ts';
import type { XenName } from './xl-config.ts';

/**
 * The limit on the time for sending a guest in a migration. It is only a fallback, because the monitor's own
 * timeout is shorter.
 */
const send_timeout_ms = 24 * 3_600_000;
const progress_ms = 1_000;
const balloon_wait_ms = 5_000;

function createMigration(guests: XenGuests): Migration {
  const control = async (name: string): Promise<string> => (await guests.running(name)).files.control;
  const abort: Migration['abort'] = async (name) => ask(await control(name), start_timeout_ms, 'abort');
  return {
    async receive(guest, with_disks, host, port, postcopy) {
      if (with_disks || guest.hvparams['pci_pass'])
        throw new DriverError('unsupported', 'Xen cannot migrate a guest with local disks or PCI devices');
      await guests.start({ guest, paused: true, incoming: { host, port } }, false);
      return postcopy ? 'Xen does not support it' : null;
    },
    endpoint: async (name) => ask(await control(name), command_timeout_ms, 'endpoint'),
    async send(name, endpoint, { live }, onProgress, signal) {
      const { files, guest, hypervisor } = await guests.running(name);
      if (live) await checkLiveMigration(hypervisor, guest);
      const report = (sent_bytes: number): void =>
        onProgress({
          what: 'memory',
          sent_bytes,
          left_bytes: Math.max(0, guest.memory_mib * 2 ** 20 - sent_bytes),
        });
      // Errors of the abort and of the progress query are ignored, because they also show in the result of
      // the migration.
      const cancel = (): void => void abort(name).catch(() => undefined);
      const timer = setInterval(
        () => ask(files.control, progress_ms, 'sentBytes').then(report, () => undefined),
        progress_ms,
      );
      try {
        signal.throwIfAborted();
        signal.addEventListener('abort', cancel);
        return await ask(files.control, send_timeout_ms, 'send', endpoint, live);
      } finally {
        clearInterval(timer);
        signal.removeEventListener('abort', cancel);
      }
    },
    abort,
    arrive: async (name, timeout_ms) => ask(await control(name), timeout_ms, 'arrive'),
  };
}

function createBalloon(guests: XenGuests): Balloon {
  /**
   * Sets the balloon's target, and resolves with the domain's ID. The target is also recorded, because
   * otherwise a reboot or a migration would give the guest all of its memory back.
   */
  async function setTarget(name: string, memory_mib: number, manual: boolean): Promise<number> {
    const { id } = await readStatus((await guests.running(name)).files);
    if (id === undefined) throw notRunning(name);
    await xl(['mem-set', String(id), `${memory_mib}m`]);
    await guests.change(name, (guest) => {
      const withheld_mib = guest.memory_mib - memory_mib;
      return { ...guest, balloon_setting: { withheld_mib, ...(manual && withheld_mib > 0 && { manual }) } };
    });
    return id;
  }
  return {
    automatic: {
      ask: async (name, memory_mib) => void (await setTarget(name, memory_mib, false)),
      // Xen knows a domain's size, but not how much of it the guest uses.
      async inspect(name) {
        const { guest, files } = await guests.running(name);
        const { id, state } = await readStatus(files);
        return {
          most_mib: guest.memory_mib,
          setting: guest.balloon_setting ?? { withheld_mib: 0 },
          resident_mib: guests.host.memoryOf(id) ?? 0,
          ...(state === 'running' && { report: { age_ms: 0 } }),
        };
      },
    },
    async resize(name, memory_mib) {
      const id = await setTarget(name, memory_mib, true);
      for (const until_ms = performance.now() + balloon_wait_ms; ; await sleep(200)) {
        await guests.host.refresh();
        const now_mib = guests.host.memoryOf(id) ?? memory_mib;
        if (now_mib === memory_mib || performance.now() > until_ms) return now_mib;
      }
    },
  };
}

function consoleOf(guests: XenGuests, name: string): ConsoleInfo {
  const { serial, record } = guests.files(name);
  if (existsSync(serial)) return { kind: 'unix', path: serial, message: '' };
  const message = `instance ${name} does not run on this host`;
  return { kind: existsSync(record) ? 'starting' : 'none', path: '', message };
}

/**
 * Updates the size of the disk's loop devices. The backend tells the guest the new size when it handles the
 * guest's next request.
 */
async function growDisk(guests: XenGuests, name: string, uuid: string): Promise<void> {
  const disk = (await guests.running(name)).guest.disks.find((each) => each.uuid === uuid);
  if (disk === undefined) return;
  const loops = await runTool(['losetup', '--noheadings', '--output', 'NAME', '--associated', disk.path]);
  for (const device of loops.match(/\S+/g) ?? []) await runTool(['losetup', '--set-capacity', device]);
}

async function limitNics(
  guests: XenGuests,
  networks: Networks,
  name: string,
  limits: ReadonlyMap<string, NicRates | undefined>,
): Promise<void> {
  const limited = ({ rates: _, ...nic }: NicSpec, rates?: NicRates): NicSpec => ({
    ...nic,
    ...(rates && { rates }),
  });
  await guests.change(name, (guest) => ({
    ...guest,
    nics: guest.nics.map((nic) => (limits.has(nic.uuid) ? limited(nic, limits.get(nic.uuid)) : nic)),
  }));
  const { guest } = await guests.running(name);
  for (const nic of guest.nics.filter(({ uuid }) => limits.has(uuid)))
    for (const ifname of interfacesOf(guest, nic)) await networks.get(nic.mode)?.limit?.(ifname, nic.rates);
}

export function createXenDriver(hypervisor: XenName, options: XenOptions): HypervisorDriver {
  const guests = new XenGuests(hypervisor, options);
  async function resume(name: string, warn = options.onWarning): Promise<void> {
    const { files } = await guests.running(name);
    for (const text of await ask(files.control, start_timeout_ms, 'resume')) warn(text);
  }
  async function hasRun(name: string): Promise<boolean> {
    return (await readStatus(guests.files(name))).has_run === true;
  }
  return {
    name: hypervisor,
    capabilities: () => xenCapabilities(hypervisor === 'xen-hvm'),
    resources: () => guests.host.resources(),
    validate: (hvparams) => validate(hypervisor, hvparams),
    checkPaths,
    dryStart: (guest) => dryStart(hypervisor, guest, options.run_dir).then(() => []),
    start: (guest, { paused, trial, here = false, opened }) =>
      guests.start({ guest, paused: paused && !trial }, here, async () => {
        await opened?.();
        // Do not resume a guest that has run before. If it is paused now, it may have been migrated to
        // another host.
        if (!paused && !(await hasRun(guest.name))) await resume(guest.name);
      }),
    stop: (name, timeout_ms, _pause_first, _stop_token, max_epoch) =>
      guests.stop(name, timeout_ms, max_epoch).then(() => []),
    cleanup: (name) => guests.cleanup(name),
    remains: { list: () => guests.remains(), disconnect: (name) => guests.disconnect(name) },
    reset: async (name, key) =>
      ask((await guests.running(name)).files.control, start_timeout_ms, 'reset', key),
    // This does not pause the guest, and reports that it may still write. A paused guest could run again
    // through a reboot, which only the keeper can prevent. The keeper therefore does the pausing when it
    // freezes the guest.
    pause: () => Promise.resolve(false),
    resume,
    list: () => guests.list(),
    usage: () => xenUsage(guests),
    describe: async (name) => (await guests.running(name)).guest,
    console: (name) => consoleOf(guests, name),
    consoleLog: (name, most_bytes) => readConsoleLog(guests.files(name), most_bytes),
    async isStartedPaused(name) {
      const { paused, incoming } = await guests.running(name);
      return paused && incoming === undefined && !(await hasRun(name));
    },
    growDisk: (name, disk) => growDisk(guests, name, disk),
    limitNics: (name, rates) => limitNics(guests, options.network, name, rates),
    migration: createMigration(guests),
    balloon: createBalloon(guests),
  };
}
