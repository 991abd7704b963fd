/**
 * A fake hypervisor for tests, and for trying out a cluster without QEMU. A guest is only a file that records
 * its state. Like real guests, fake guests survive a restart of the agent. If the host's boot ID is given,
 * they end when the host reboots.
 */

import { uptime } from 'node:os';
import { DriverError } from '../../types.ts';
import { otherGuestRunning, stillRunning, stoppedMeanwhile } from '../errors.ts';
import { linuxResources } from '../linux-resources.ts';
import type { Balloon, GuestInfo, GuestSpec, Hotplug, HypervisorDriver } from '../types.ts';
import { type FakeRecords, openFakeRecords } from './fake-records.ts';
import { fakeCounters } from './fake-usage.ts';

export interface FakeDriverOptions {
  readonly dir: string;
  /** Guests recorded under another boot id are gone, as they would be after a power cut. */
  readonly boot_id?: string;
}

function validate(hvparams: GuestSpec['hvparams']): void {
  const [name] = Object.keys(hvparams).filter(
    (key) => !key.startsWith('migration_') && key !== 'user_shutdown',
  );
  if (name !== undefined) {
    throw new DriverError(
      'invalid',
      `hypervisor parameter ${name}=${JSON.stringify(hvparams[name])}: the fake hypervisor accepts only migration_* and user_shutdown`,
    );
  }
}

function fakeHotplug({ read, write }: FakeRecords): Hotplug {
  return {
    problem: () => Promise.resolve(null),
    async plug(name, { disks, nics }) {
      const record = await read(name);
      if (record === null) return;
      const { guest } = record;
      const lacks =
        (had: readonly { readonly uuid: string }[]) =>
        ({ uuid }: { readonly uuid: string }): boolean =>
          had.every((device) => device.uuid !== uuid);
      const more = {
        disks: [...guest.disks, ...disks.filter(lacks(guest.disks))],
        nics: [...guest.nics, ...nics.filter(lacks(guest.nics))],
      };
      await write({ ...record, guest: { ...guest, ...more } });
    },
    async unplug(name, uuids) {
      const record = await read(name);
      if (record === null) return;
      const { guest } = record;
      const stays = ({ uuid }: { readonly uuid: string }): boolean => !uuids.includes(uuid);
      const left = { disks: guest.disks.filter(stays), nics: guest.nics.filter(stays) };
      await write({ ...record, guest: { ...guest, ...left } });
    },
    disconnect: async () => undefined,
  };
}

function fakeBalloon({ need, change }: FakeRecords): Balloon {
  function setTarget(name: string, memory_mib: number, manual: boolean): Promise<void> {
    return change(name, ({ guest, ...record }) => {
      const most_mib = Math.max(guest.memory_mib, memory_mib);
      const withheld_mib = most_mib - memory_mib;
      const balloon_setting = { withheld_mib, ...(manual && withheld_mib > 0 && { manual }) };
      return { ...record, guest: { ...guest, memory_mib: most_mib, balloon_setting } };
    });
  }

  return {
    async resize(name, memory_mib) {
      await setTarget(name, memory_mib, true);
      return memory_mib;
    },
    automatic: {
      ask: (name, memory_mib) => setTarget(name, memory_mib, false),
      // A fake guest occupies no host memory, uses none of its own, and reaches a new balloon target at once.
      async inspect(name) {
        const { memory_mib: most_mib, balloon_setting: setting } = (await need(name)).guest;
        const report = { age_ms: 0, available_mib: most_mib - (setting?.withheld_mib ?? 0) };
        return { most_mib, resident_mib: 0, report, ...(setting && { setting }) };
      },
    },
  };
}

/** Creates the fake driver. Each operation takes effect when the guest's file has been written. */
export function createFakeDriver(options: FakeDriverOptions): HypervisorDriver {
  const { dir } = options;
  const boot_id = options.boot_id ?? '';
  const records = openFakeRecords(dir, boot_id);
  const { read, need, write, change } = records;

  async function start(guest: GuestSpec, paused: boolean, here = false): Promise<void> {
    validate(guest.hvparams);
    const running = await read(guest.name);
    if (running === null && here) throw stoppedMeanwhile(guest.name);
    if (running === null)
      return await write({ boot_id, state: paused ? 'paused' : 'running', resets: 0, guest });
    const { uuid, epoch } = running.guest;
    if (uuid !== guest.uuid || epoch !== guest.epoch) throw otherGuestRunning(guest, running.guest);
  }

  return {
    name: 'fake',
    resources: linuxResources,
    capabilities: () => Promise.resolve({ available: true, reason: '', details: { dir } }),
    validate,
    async start(guest, { paused, here }) {
      const former = await read(guest.name);
      await start(guest, paused, here);
      if (former === null && paused)
        await change(guest.name, (record) => ({ ...record, state: 'prelaunch' }));
      // As with QEMU, a second start lets a guest run that was started paused.
      if (former?.state === 'prelaunch' && !paused)
        await change(guest.name, (record) => ({ ...record, state: 'running' }));
    },
    async stop(name) {
      await records.remove(name);
      return [];
    },
    reset: (name, key) =>
      change(name, (record) =>
        record.reset_key === key ? record : { ...record, resets: record.resets + 1, reset_key: key },
      ),
    describe: async (name) => (await need(name)).guest,
    migration: {
      async receive(guest) {
        await start(guest, true);
        return null;
      },
      // There is no state to send, so nothing listens.
      endpoint: () => Promise.resolve({ host: '', port: 0, disks_port: null, key: '' }),
      async send(name) {
        await change(name, (record) => ({ ...record, state: 'sent' }));
        return { total_ms: 0, stood_ms: 0, sent_bytes: 0 };
      },
      abort: async (name) => ((await need(name)).state === 'running' ? 'running' : 'paused'),
      arrive: async (name) => void (await need(name)),
    },
    pause: (name) => change(name, (record) => ({ ...record, state: 'paused' })).then(() => true),
    resume: (name) => change(name, (record) => ({ ...record, state: 'running' })),
    list: async () =>
      (await records.list()).map(({ guest, state }): GuestInfo => {
        const { name, uuid, epoch, vcpus, balloon_setting } = guest;
        const memory_mib = guest.memory_mib - (balloon_setting?.withheld_mib ?? 0);
        return {
          name,
          uuid,
          epoch,
          state: state === 'running' ? 'running' : 'paused',
          memory_mib,
          vcpus,
          pid: 0,
          ...(guest.devices && { devices: guest.devices }),
        };
      }),
    usage: async () =>
      (await records.list())
        .filter(({ state }) => state === 'running')
        .map(({ guest }) => fakeCounters(guest, uptime())),
    console: (name) => ({
      kind: 'none',
      path: '',
      message: `instance ${name} uses the fake hypervisor, which has no console`,
    }),
    hotplug: fakeHotplug(records),
    capture: {
      disks: async (name) => (await need(name)).guest.disks.map(({ uuid }) => uuid),
      prepare: async (name) => void (await need(name)),
      begin: async () => ({ untracked: 'the fake hypervisor tracks no changes', paused_ms: 0 }),
      serve: async () => [],
      check: async (name) => void (await need(name)),
      end: async () => undefined,
    },
    balloon: fakeBalloon(records),
    async cleanup(name) {
      if ((await read(name)) !== null) throw stillRunning(name);
      await records.remove(name);
    },
  };
}
