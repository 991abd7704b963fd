/**
 * The hypervisor driver of a simulated host. Guests run under the keeper, the host's supervisor process. Each
 * has a monitor that is used as the kvm driver uses QEMU's: a guest is spawned with stopped CPUs, started
 * with `cont` and paused with `stop`. A frozen guest does not answer, and executes its pending commands when
 * it is thawed. The driver is named `fake`, so that the configuration's defaults for that hypervisor apply.
 */

import { postcopy_capability } from '../../../src/config/hypervisors/common-parameters.ts';
import type {
  DisksOpened,
  GuestInfo,
  GuestSpec,
  HypervisorDriver,
} from '../../../src/drivers/hypervisor/types.ts';
import type { MirrorJob } from '../../../src/drivers/mirror/types.ts';
import type { KeptProcess, ProcessKeeper } from '../../../src/drivers/process/types.ts';
import { DriverError } from '../../../src/drivers/types.ts';
import { createTurns, type Turns } from '../../../src/runtime/turns.ts';
import type { Knobs } from '../../kit/knobs.ts';
import { total_memory_mib, type World } from '../world.ts';
import { availableMemory, checkStart, createSimBalloon, sizeOf, withSetting } from './balloon.ts';
import { createSimDiskMoves } from './disk-moves.ts';
import type { Kernel, SimGuest } from './kernel.ts';
import { beginSending, cancelSending, doorOf, isTorn, openDoor } from './migration.ts';
import type { SimProcess } from './sim-process.ts';

const prefix = 'guest/';
const command_timeout_ms = 5_000;
const kill_timeout_ms = 10_000;
const short_life_ms = 2_000;
const switch_ms = 300;
const power_poll_ms = 250;
const still_timeout_ms = 500;

export interface HypervisorDeps {
  readonly world: World;
  readonly kernel: Kernel;
  readonly knobs: Knobs;
  readonly proc: SimProcess;
  /** A keeper client that checks again, just before it spawns a guest, whether the guest may start. */
  readonly keeper: ProcessKeeper;
}

/** Runs a monitor command. Returns its DriverError, or null if it succeeded. */
function refusalOf(act: () => void): DriverError | null {
  try {
    act();
    return null;
  } catch (error) {
    if (error instanceof DriverError) return error;
    throw error;
  }
}

/** The state and helpers that all parts of the driver share. */
export interface Control extends HypervisorDeps {
  readonly turns: Turns;
  kept(name: string): Promise<KeptProcess | undefined>;
  there(name: string): SimGuest;
  /**
   * Sends one command to a guest's monitor. `act` runs when the command arrives, and the answer comes a
   * little later or times out.
   */
  monitor(guest: SimGuest, timeout_ms: number, act: () => void): Promise<void>;
}

type Start = (guest: GuestSpec, paused: boolean, incoming: boolean, opened?: DisksOpened) => Promise<void>;

function createControl(deps: HypervisorDeps): Control {
  const { kernel, knobs, proc, keeper } = deps;
  const kept = async (name: string) =>
    (await keeper.list()).find((candidate) => candidate.name === `${prefix}${name}`);
  const there = (name: string): SimGuest => {
    const guest = kernel.guests.get(`${prefix}${name}`);
    if (guest === undefined) throw new DriverError('not-found', `instance ${name} does not run on this host`);
    return guest;
  };

  function monitor(guest: SimGuest, timeout_ms: number, act: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const cancel = proc.after(timeout_ms, () =>
        reject(new DriverError('timeout', `the monitor of ${guest.guest.name} does not answer`)),
      );
      proc.after(knobs.range(0.2, 5), () =>
        kernel.command(guest, () => {
          const refusal = refusalOf(act);
          proc.after(knobs.range(0.2, 5), () => {
            cancel();
            if (refusal !== null) reject(refusal);
            else if (guest.gone) reject(new DriverError('failed', `${guest.guest.name} ended meanwhile`));
            else resolve();
          });
        }),
      );
    });
  }

  return { ...deps, turns: createTurns(), kept, there, monitor };
}

function createStart({ world, kernel, knobs, proc, keeper, kept, there, monitor }: Control): Start {
  async function confirm(guest: GuestSpec, paused: boolean, opened: DisksOpened): Promise<void> {
    await proc.sleep(knobs.range(20, 300));
    if (opened) await opened();
    if (paused) return;
    const found = there(guest.name);
    if (found.monitor === 'prelaunch') world.mirrors.begin(kernel, found);
    await monitor(found, command_timeout_ms, () => {
      if (found.monitor === 'prelaunch') found.monitor = 'running';
    });
    world.marks.hit('guest started');
    if (world.partial.faults.get(kernel.host) === 'guests-die')
      world.time.after(short_life_ms, () => found.gone || kernel.end(found, null, null));
  }

  async function confirmDoor(guest: GuestSpec): Promise<void> {
    await proc.sleep(knobs.range(20, 300));
    openDoor(world, kernel, there(guest.name));
  }

  return async (guest, paused, incoming, opened) => {
    const tag = `${guest.uuid}:${guest.epoch}`;
    const running = await kept(guest.name);
    const confirmed = () => (incoming ? confirmDoor(guest) : confirm(guest, paused, opened));
    if (running !== undefined) {
      if (!incoming && kernel.guests.get(running.name)?.awaits === true)
        throw new DriverError('exists', `${guest.name} is here to be sent its state`);
      if (running.tag === tag) return confirmed();
      throw new DriverError('exists', `${guest.name} runs already as ${running.tag}, not as ${tag}`);
    }
    if (guest.protected) kernel.onGuardedStart();
    await proc.sleep(knobs.range(5, 100));
    world.partial.needLaunch(kernel.host, guest.nics.length);
    if (guest.disks.some(({ uuid }) => world.data.hasVanished(kernel.host, uuid)))
      throw new DriverError('failed', `cannot open a disk of ${guest.name}`);
    if (knobs.chance(world.habits.start_fails)) throw new DriverError('failed', `cannot start ${guest.name}`);
    world.devices.needPresent(kernel.host, guest.devices ?? []);
    try {
      await keeper.spawn({
        name: `${prefix}${guest.name}`,
        tag,
        argv: [JSON.stringify(guest)],
        env: {},
        cwd: '/',
        log_file: '/dev/null',
        protected: guest.protected,
        ...(guest.devices && { devices: guest.devices.map(({ file }) => file) }),
      });
      if (incoming) there(guest.name).awaits = true;
      checkStart(world, kernel, there(guest.name));
      await confirmed();
    } catch (error) {
      await keeper.kill(`${prefix}${guest.name}`, kill_timeout_ms);
      throw error;
    }
  };
}

function createStop(control: Control): HypervisorDriver['stop'] {
  const { world, kernel, knobs, proc, keeper, turns, kept, monitor } = control;

  /**
   * Presses the power button and waits for the guest to stop. A guest that reacts to the button shuts down
   * some time later.
   */
  async function powerDown(name: string, timeout_ms: number): Promise<void> {
    const guest = kernel.guests.get(`${prefix}${name}`);
    if (guest === undefined || guest.frozen || guest.monitor !== 'running') return;
    guest.asked = true;
    if (!knobs.chance(world.habits.deaf_guests))
      world.time.after(knobs.range(200, 8_000), () => {
        if (!guest.running || world.mirrors.stalled.hangs(guest)) return;
        guest.powered_off = true;
        // The process of a guest with mirrored disks stays, so that the state of its replicas can be queried.
        if (!isMirrored(guest)) kernel.end(guest, null);
        else {
          guest.monitor = 'stopped';
          kernel.settle(guest);
        }
      });
    for (let waited_ms = 0; waited_ms < timeout_ms; waited_ms += power_poll_ms) {
      if (kernel.guests.get(`${prefix}${name}`) !== guest || guest.monitor !== 'running') return;
      await proc.sleep(power_poll_ms);
    }
  }

  const isMirrored = (guest: SimGuest) => guest.guest.disks.some(({ mirror }) => mirror !== undefined);

  /**
   * Pauses a guest, reads the state of its mirror jobs, and kills it before any other command can resume it.
   * Returns that state.
   */
  function pauseAndKill(guest: SimGuest): Promise<readonly MirrorJob[]> {
    return turns.take(guest.guest.name, async () => {
      const even = () => world.mirrors.jobsOf(guest).every(({ state }) => state === 'in-sync');
      const stands = await monitor(guest, command_timeout_ms, () => {
        guest.monitor = 'stopped';
      }).then(
        () => true,
        () => false,
      );
      for (let waited_ms = 0; stands && !even() && waited_ms < still_timeout_ms; waited_ms += 20)
        await proc.sleep(20);
      const jobs = stands && !guest.gone ? world.mirrors.jobsOf(guest) : [];
      await keeper.kill(guest.spec.name, kill_timeout_ms);
      return jobs;
    });
  }

  return async (name, timeout_ms, pause_first = timeout_ms > 0) => {
    const before = await kept(name);
    world.ceph.paths.stopping(kernel, kernel.guests.get(`${prefix}${name}`));
    if (before !== undefined && timeout_ms > 0) await powerDown(name, timeout_ms);
    const left = kernel.guests.get(`${prefix}${name}`);
    if (left?.pid === before?.pid) world.mirrors.stalled.kill(left);
    const may_ask = pause_first && left?.pid === before?.pid && left?.frozen === false;
    const still = may_ask && isMirrored(left!) && !turns.busy(name) ? await pauseAndKill(left!) : [];
    const now = await kept(name);
    if (now !== undefined && (timeout_ms === 0 || now.pid === before?.pid))
      await keeper.kill(now.name, kill_timeout_ms);
    await turns.take(name, async () => {
      const after = await kept(name);
      if (after !== undefined && timeout_ms === 0) await keeper.kill(after.name, kill_timeout_ms);
    });
    return still;
  };
}

function createMigration(control: Control, start: Start): Pick<HypervisorDriver, 'migration' | 'postcopy'> {
  const { world, kernel, knobs, proc, turns, there, monitor } = control;

  async function stay(guest: SimGuest): Promise<'running' | 'paused' | 'lost'> {
    await monitor(guest, command_timeout_ms, () => cancelSending(world, kernel, guest));
    await proc.sleep(knobs.range(5, 50));
    if (isTorn(world, guest)) return 'lost';
    world.marks.hit('guest stays');
    return guest.monitor === 'running' ? 'running' : 'paused';
  }

  return {
    migration: {
      receive: (guest) => turns.take(guest.name, () => start(guest, true, true)).then(() => null),
      endpoint: (name) =>
        proc.answer(2, () => ({ host: kernel.host, port: doorOf(there(name)), disks_port: null, key: '' })),
      async send(name, { port }, { live, capabilities }, onProgress, signal) {
        const guest = there(name);
        const postcopy = capabilities.includes(postcopy_capability);
        await turns.take(name, () =>
          monitor(guest, command_timeout_ms, () =>
            beginSending(world, knobs, kernel, guest, port, live, postcopy),
          ),
        );
        let sent = -1;
        let moved_at_ms = proc.now_ms();
        for (;;) {
          const { state, rounds } = guest.sending ?? { state: 'failed', rounds: 0 };
          if (guest.gone) throw new DriverError('failed', `${name} ended while it was sent`);
          const done = { total_ms: rounds * 150, stood_ms: 150, sent_bytes: rounds };
          if (state === 'completed') return done;
          if (state === 'following') return { ...done, postcopy: true };
          if (state !== 'active') throw new DriverError('failed', `migration ${state}`);
          if (rounds !== sent) moved_at_ms = proc.now_ms();
          sent = rounds;
          onProgress({ what: 'memory', sent_bytes: rounds, left_bytes: 1 });
          const stalled = proc.now_ms() - moved_at_ms > 30_000;
          if (signal.aborted || stalled) {
            await turns.take(name, () => stay(guest));
            throw new DriverError('failed', stalled ? 'nothing could be sent' : 'migration ended');
          }
          await proc.sleep(100);
        }
      },
      abort: (name) => turns.take(name, () => stay(there(name))),
      async arrive(name, timeout_ms, mirrors) {
        const guest = there(name);
        for (let waited_ms = 0; guest.awaits; waited_ms += 20) {
          if (guest.gone) throw new DriverError('failed', `${name} ended before all of it was there`);
          if (waited_ms >= timeout_ms)
            throw new DriverError('timeout', `the state of ${name} is not complete`);
          await proc.sleep(20);
        }
        if (mirrors.size > 0)
          await turns.take(name, () =>
            monitor(guest, command_timeout_ms, () => world.mirrors.goOn(kernel, guest, mirrors)),
          );
        if (!guest.arrived) world.marks.hit('guest arrived');
        guest.arrived = true;
      },
    },
    postcopy: {
      async sendRest(name, _listen, _onProgress, signal) {
        const guest = there(name);
        let rounds = -1;
        for (let still_ms = 0; guest.sending?.state !== 'completed'; still_ms += 100) {
          if (guest.gone || signal.aborted || still_ms > 30_000)
            throw new DriverError('failed', `the rest of the memory of ${name} could not be sent`);
          if (guest.sending?.rounds !== rounds) still_ms = 0;
          rounds = guest.sending?.rounds ?? -1;
          await proc.sleep(100);
        }
      },
      listenAgain: () => Promise.resolve(0),
      isWhole: (name) => proc.answer(5, () => !there(name).lacks),
    },
  };
}

const stateOf = (guest: SimGuest | undefined, frozen: boolean): GuestInfo['state'] => {
  if (!frozen && guest?.powered_off && !guest.asked) return 'shutdown';
  if (frozen || guest?.monitor === 'stopped' || guest?.awaits === true) return 'paused';
  return guest?.monitor === 'prelaunch' ? 'starting' : 'running';
};

export function createSimHypervisor(deps: HypervisorDeps): HypervisorDriver {
  const control = createControl(deps);
  const { world, kernel, knobs, proc, keeper, turns, kept, there, monitor } = control;
  const start = createStart(control);

  return {
    name: 'fake',
    capabilities: () => proc.answer(1, () => ({ available: true, reason: '', details: {} })),
    async resources() {
      return { total_memory_mib, free_memory_mib: availableMemory(world, kernel), cpus: 16 };
    },
    validate: () => undefined,
    start: (guest, { paused, here = false, opened }) =>
      turns.take(guest.name, async () => {
        if (here && (await kept(guest.name)) === undefined)
          throw new DriverError('not-found', `${guest.name} ended meanwhile`);
        await start(guest, paused, false, opened);
        if (world.failing_starts.has(kernel.host))
          throw new DriverError('failed', `cannot start ${guest.name}`);
      }),
    stop: createStop(control),
    reset: (name) => turns.take(name, () => monitor(there(name), command_timeout_ms, () => undefined)),
    pause: (name, timeout_ms) =>
      turns.take(name, async () => {
        const guest = there(name);
        const stalls = world.mirrors.stalls(guest) || world.drbd.stalls(guest);
        const mute = knobs.chance(world.habits.mute_monitors) || stalls;
        if (mute) await proc.sleep(timeout_ms);
        await monitor(guest, mute ? 0 : timeout_ms, () => {
          if (guest.monitor === 'running') guest.monitor = 'stopped';
        });
        world.marks.hit('guest paused');
        world.watcher.harmed(kernel.host, name, 'paused');
        return guest.sending?.state !== 'active' || !guest.sending.held;
      }),
    resume: (name) =>
      turns.take(name, async () => {
        const guest = there(name);
        await monitor(guest, command_timeout_ms, () => {
          if (guest.sending?.state === 'following')
            throw new DriverError('failed', `the rest of the memory of ${name} is on its way elsewhere`);
          world.mirrors.resumed(kernel, guest);
          if (world.mirrors.errorsOf(guest).paused_by_disks) return;
          guest.monitor = 'running';
        });
        world.marks.hit('guest resumed');
      }),
    describe: (name) => proc.answer(5, () => withSetting(world, there(name))),
    reattachUsb: (name, device) =>
      turns.take(name, () => {
        const found = there(name);
        return monitor(found, command_timeout_ms, () => {
          world.devices.needPresent(kernel.host, [device]);
          const devices = found.guest.devices!.map((one) => (one.ordinal === device.ordinal ? device : one));
          found.guest = { ...found.guest, devices };
          world.marks.hit('USB device attached again');
        });
      }),
    balloon: createSimBalloon(world, kernel, there),
    diskMoves: createSimDiskMoves(control),
    ...createMigration(control, start),
    async list() {
      const found = await keeper.list();
      return found
        .filter((row) => row.name.startsWith(prefix))
        .map((row) => {
          const at = row.tag.lastIndexOf(':');
          const guest = kernel.guests.get(row.name);
          const failed = guest ? world.mirrors.jobsOf(guest).filter(({ own_failed }) => own_failed) : [];
          return {
            name: row.name.slice(prefix.length),
            uuid: row.tag.slice(0, at),
            epoch: Number(row.tag.slice(at + 1)),
            state: stateOf(guest, row.frozen),
            memory_mib: guest ? sizeOf(world, guest) : 0,
            vcpus: guest?.guest.vcpus ?? 0,
            pid: row.pid,
            held: row.held ?? false,
            ...(guest?.guest.devices && { devices: guest.guest.devices }),
            ...(guest && world.mirrors.errorsOf(guest)),
            ...(guest && world.ceph.paths.observe(kernel, guest)),
            ...(guest && world.mirrors.stalled.observe(guest, keeper, (ms) => proc.sleep(ms))),
            ...(failed.length > 0 && { failed_disks: failed.map(({ disk }) => disk) }),
          };
        });
    },
    console: () => ({ kind: 'none', path: '', message: 'a simulated guest has no console' }),
    growDisk: (name) => turns.take(name, () => monitor(there(name), command_timeout_ms, () => undefined)),
    mirror: {
      jobs: (name) => proc.answer(knobs.range(0.2, 5), () => world.mirrors.jobsOf(there(name))),
      switchTo: (name, node) =>
        turns.take(name, async () => {
          const guest = there(name);
          await proc.sleep(switch_ms);
          await monitor(guest, command_timeout_ms, () => world.mirrors.switchTo(kernel, guest, node));
        }),
      retry: (name) =>
        turns.take(name, () =>
          monitor(there(name), command_timeout_ms, () => world.mirrors.retry(there(name))),
        ),
      grow: (name, disk, size_bytes) =>
        turns.take(name, () =>
          monitor(there(name), command_timeout_ms, () => world.mirrors.grow(there(name), disk, size_bytes)),
        ),
      renew: (name, disk, epoch, size_bytes) =>
        turns.take(name, () =>
          monitor(there(name), command_timeout_ms, () =>
            world.mirrors.renew(there(name), disk, epoch, size_bytes),
          ),
        ),
      resume: (name, disk) =>
        turns.take(name, () =>
          monitor(there(name), command_timeout_ms, () => world.mirrors.resume(there(name), disk)),
        ),
    },
    cleanup: (name) =>
      turns.take(name, async () => {
        if ((await kept(name)) !== undefined) throw new DriverError('exists', `instance ${name} still runs`);
      }),
  };
}
