/** Creates the simulated drivers for one run of an agent. It corresponds to the real make-drivers.ts. */

import type { StateView } from '../../../src/config/api.ts';
import { default_nicparams } from '../../../src/config/defaults.ts';
import type { BackupDriver } from '../../../src/drivers/export/types.ts';
import type { OsDriver, OsRun } from '../../../src/drivers/os/types.ts';
import type { OobPayload } from '../../../src/drivers/power/types.ts';
import { createDisklessDriver } from '../../../src/drivers/storage/diskless.ts';
import type { TransferDriver } from '../../../src/drivers/transfer/types.ts';
import { DriverError } from '../../../src/drivers/types.ts';
import type { KeeperClient } from '../../../src/keeper/keeper-client.ts';
import { guardPools } from '../../../src/node/base/host/pool-guard.ts';
import { storageHost } from '../../../src/node/base/host/storage-host.ts';
import { guardedKeeper } from '../../../src/node/cluster/lease/guarded-keeper.ts';
import type { HostDrivers } from '../../../src/node/start/make-drivers.ts';
import type { Knobs } from '../../kit/knobs.ts';
import { writingStep } from '../oracles/programs.ts';
import type { World } from '../world.ts';
import { simulatedActions } from './data-verbs.ts';
import { createSimHypervisor } from './hypervisor.ts';
import type { Kernel } from './kernel.ts';
import type { SimMasterIp } from './master-ip.ts';
import { createSimMirror, type MirrorStore } from './mirror.ts';
import type { SimProcess } from './sim-process.ts';
import { createSimStorage } from './storage.ts';

export const sim_os = 'plain';

const none = () => Promise.reject(new DriverError('unsupported', 'not on a simulated host'));
const no_backups: BackupDriver = {
  images: createDisklessDriver(),
  imageOf: () => [],
  list: () => Promise.resolve([]),
  describe: () => Promise.resolve(null),
  changes: () => 0,
  directoryOf: (name) => `/export/${name}`,
  readText: () => Promise.resolve(null),
  dumpSize: none,
  withChunks: none,
  begin: none,
  openDraft: none,
  draft: () => ({ write: none, finish: none }),
  complete: none,
  giveUp: () => Promise.resolve(),
  remove: () => Promise.resolve(false),
};

const no_transfers: TransferDriver = {
  addKey: none,
  needKey: none,
  removeKey: none,
  listen: none,
  receive: none,
  close: () => undefined,
  isSkeins: () => false,
  send: none,
  sendUntilEnd: none,
  sendEnd: none,
  confirm: none,
};

export interface DriversDeps {
  readonly world: World;
  readonly kernel: Kernel;
  readonly knobs: Knobs;
  readonly proc: SimProcess;
  readonly keeper: KeeperClient;
  readonly own_files: Map<string, number>;
  readonly mirrors: MirrorStore;
  readonly master_ip: SimMasterIp;
  /** Reboots the named host after a short delay. */
  reboot(name: string): void;
  switchOff(): void;
  /** Returns the hardware fault that this host reports, or '' if it is healthy. */
  ailing(): string;
  hasPower(name: string): boolean;
  /** Switches a host on or off through its BMC, which may act with a delay. */
  setPower(name: string, on: boolean): void;
}

export function createSimDrivers(deps: DriversDeps): HostDrivers {
  const drivers = createHostDrivers(deps);
  return deps.world.site?.adaptDrivers(drivers, deps) ?? drivers;
}

function createHostDrivers(deps: DriversDeps): HostDrivers {
  const { world, kernel, knobs, proc, keeper } = deps;
  let state: StateView | null = null;
  let node_uuid = '';
  let refusal: (tag: string) => string | null = () => 'this host is in no cluster';
  let isCatchingUp = (): boolean => false;
  const hypervisor = createSimHypervisor({
    world,
    kernel,
    knobs,
    proc,
    keeper: guardedKeeper(
      keeper,
      (spec) => refusal(spec.tag),
      () => isCatchingUp(),
    ),
  });
  return {
    hypervisors: new Map([[hypervisor.name, hypervisor]]),
    mirror: createSimMirror({
      world,
      kernel,
      proc,
      store: deps.mirrors,
      knobs: () => world.mirrors.draws,
    }),
    storage: guardPools(
      createSimStorage(
        storageHost(() => state && { state, node_uuid }),
        proc,
        knobs,
        deps.own_files,
        world.shared_files,
        {
          mirrors: deps.mirrors,
          isFull: () => world.mirrors.stalled.faultOn(kernel.host) === 'full',
          host: kernel.host,
          data: world.data,
          now_ms: () => world.time.now_ms,
          copied: (from, to) => world.mirrors.moved.copied(from, to),
          takeDelayMs(call) {
            const key = `${kernel.host} ${call}`;
            const delay_ms = world.slow_volume_calls.get(key) ?? 0;
            world.slow_volume_calls.delete(key);
            return delay_ms;
          },
        },
        { net: world.drbd, here: world.drbd.hosts.get(kernel.host)! },
        { ceph: world.ceph, host_name: kernel.host },
      ),
      () => state && { state, node_uuid },
    ),
    adaptActions: (real) => simulatedActions(real, world, proc, kernel.host),
    devices: world.devices.driverOf(kernel, proc),
    backup: no_backups,
    transfer: no_transfers,
    ...networkDrivers(deps),
    os: createSimOs(deps, (instance) => state && writingStep(state, instance)),
    master_ip: deps.master_ip.of(proc),
    health: {
      look: () =>
        proc.answer(5, () => {
          const text = deps.ailing();
          return text === '' ? [] : [{ source: 'program', text }];
        }),
    },
    commands: {
      shell: none,
      restricted: none,
      readPart: none,
      writePart: none,
    },
    hooks: { list: async () => world.hooks(), run: async () => [] },
    power: {
      reboot: (name) => proc.answer(50, () => deps.reboot(name)),
      powerOff: () => proc.answer(50, () => deps.switchOff()),
      async outOfBand(_program, command, name) {
        // The BMC may fail before or after it has carried out the command.
        const fails = knobs.chance(world.habits.oob_fails ?? 0) ? knobs.pick(['before', 'after']) : null;
        const refuse = () => {
          throw new DriverError('failed', 'the management board does not answer');
        };
        if (fails === 'before') await proc.answer(knobs.pick([20, 10_000]), refuse);
        const payload = await proc.answer(knobs.range(20, 800), (): OobPayload => {
          switch (command) {
            case 'power-status':
              return { powered: deps.hasPower(name) };
            case 'health':
              return [];
            case 'power-cycle':
              deps.reboot(name);
              return null;
            default:
              deps.setPower(name, command === 'power-on');
              return null;
          }
        });
        if (fails === 'after') await proc.answer(knobs.range(20, 800), refuse);
        return payload;
      },
      async isPowered(_program, name) {
        if (knobs.chance(world.habits.oob_fails ?? 0)) {
          await proc.answer(knobs.pick([20, 10_000]), () => undefined);
          throw new DriverError('failed', 'the management board does not answer');
        }
        const powered = await proc.answer(knobs.range(10, 800), () => deps.hasPower(name));
        // The answer is delayed, so it may be outdated when it arrives.
        return proc.answer(knobs.range(1, 1_500), () => powered);
      },
    },
    keeper,
    follow(view, node, mayStart, catchingUp) {
      state = view;
      node_uuid = node;
      refusal = mayStart;
      isCatchingUp = catchingUp;
    },
  };
}

function networkDrivers({
  world,
  kernel,
  proc,
}: DriversDeps): Pick<HostDrivers, 'network' | 'bridge_frames'> {
  const { partial, habits } = world;
  const check = async (): Promise<void> => partial.needBridge(kernel.host);
  if (!habits.has_bridges) return { network: new Map([['bridged', { check }]]) };
  const bridges = () => proc.answer(5, () => partial.bridgesOf(kernel.host, default_nicparams.link));
  return {
    network: new Map([['bridged', { check, bridges }]]),
    bridge_frames: partial.framesOf(kernel.host, proc),
  };
}

function createSimOs(
  { world, kernel, knobs, proc }: DriversDeps,
  stepOf: (instance: string) => string | null,
): OsDriver {
  /**
   * Runs an OS script as a simulated process.
   * @param script Gets a function `work`, which sleeps for the given time and rejects if the process was
   * killed meanwhile.
   */
  async function asProgram(
    run: OsRun,
    signal: AbortSignal,
    script: (work: (ms: number) => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const program = { agent: proc, step: stepOf(run.guest.uuid), adopted: false, writes: false };
    const pid = kernel.spawnProgram(program);
    const end = () => kernel.endProgram(pid);
    if (signal.aborted) end();
    signal.addEventListener('abort', end);
    try {
      await run.admit?.(pid);
      program.writes = true;
      await script(async (ms) => {
        await proc.sleep(ms);
        if (!kernel.programs.has(pid)) throw new DriverError('failed', 'the script was ended');
      });
    } finally {
      end();
    }
  }

  const definition = {
    name: sim_os,
    path: '/os/plain',
    api_versions: [20],
    variants: [],
    parameters: [],
    valid: true,
    reason: '',
  };
  return {
    exportDisk: none,
    importDisk: none,
    offer: none,
    list: () => proc.answer(1, () => [definition]),
    create: (run, onLine, signal) =>
      asProgram(run, signal, async (work) => {
        const steps = knobs.integer(1, 6);
        const fails = knobs.chance(world.habits.os_fails);
        for (let step = 1; step <= steps; step += 1) {
          await work(knobs.range(200, 4_000));
          onLine(`${step} of ${steps}`);
        }
        if (fails) throw new DriverError('failed', `the create script of ${run.os} failed`);
      }),
    rename: (run, _old_name, _onLine, signal) =>
      asProgram(run, signal, async (work) => {
        await work(knobs.range(20, 800));
        if (knobs.chance(world.habits.os_fails))
          throw new DriverError('failed', `the rename script of ${run.os} failed`);
      }),
  };
}
