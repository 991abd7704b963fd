/** Creates the real drivers of this host. */

import { join } from 'node:path';
import type { StateView } from '../../config/api.ts';
import { createBackupFilesDriver } from '../../drivers/backup-files/files-driver.ts';
import { backup_store_driver } from '../../drivers/backup-store/store-driver.ts';
import { createTemporaryDirectories } from '../../drivers/backup-store/temporary-directories.ts';
import { createCommandDriver } from '../../drivers/commands/command-driver.ts';
import { createDeviceDriver } from '../../drivers/devices/device-driver.ts';
import { createExportDriver } from '../../drivers/export/export-driver.ts';
import { createHealthDriver } from '../../drivers/health/health-driver.ts';
import { createHookDriver } from '../../drivers/hooks/hook-driver.ts';
import { createHypervisorDrivers } from '../../drivers/hypervisor/registry.ts';
import { createImageDriver } from '../../drivers/image/image-driver.ts';
import { createMasterIpDriver } from '../../drivers/master-ip/master-ip-driver.ts';
import { createMirrorDriver } from '../../drivers/mirror/mirror-driver.ts';
import { createBridgeFrames } from '../../drivers/network/bridge-frames.ts';
import { createBridgedNetworkDriver } from '../../drivers/network/bridged.ts';
import { GuestNetworks } from '../../drivers/network/guest-networks.ts';
import { createOpenvswitchNetworkDriver } from '../../drivers/network/openvswitch.ts';
import { createRoutedNetworkDriver } from '../../drivers/network/routed.ts';
import { createNetworkServices } from '../../drivers/network/services/registry.ts';
import { createSwitchDriver } from '../../drivers/network/switch-driver.ts';
import { createUserNetworkDriver } from '../../drivers/network/user.ts';
import { default_os_paths } from '../../drivers/os/os-definition.ts';
import { createOsDriver } from '../../drivers/os/os-driver.ts';
import { createPortDriver } from '../../drivers/paths/port-driver.ts';
import { target_signs } from '../../drivers/paths/target-signs.ts';
import { tunnel_driver } from '../../drivers/paths/tunnel-driver.ts';
import { bmc_driver } from '../../drivers/power/bmc/bmc-driver.ts';
import { createPowerDriver } from '../../drivers/power/power-driver.ts';
import { createSiteLinkDriver } from '../../drivers/site-link/link-driver.ts';
import { createStorageDrivers } from '../../drivers/storage/registry.ts';
import { createTakeover } from '../../drivers/storage/takeover/takeover.ts';
import { createTransferDriver } from '../../drivers/transfer/transfer-driver.ts';
import type { KeeperClient } from '../../keeper/keeper-client.ts';
import type { Env } from '../../runtime/env.ts';
import type { AgentOptions } from '../base/agent-options.ts';
import type { Drivers } from '../base/host/drivers.ts';
import { guardPools } from '../base/host/pool-guard.ts';
import { storageHost } from '../base/host/storage-host.ts';
import type { Actions } from '../base/steps/types.ts';
import { guardedKeeper } from '../cluster/lease/guarded-keeper.ts';
import { ssconfDir } from '../local/hooks/ssconf-files.ts';
import { mirror_patience_ms } from '../local/mirror/decide.ts';

const master_script_timeout_ms = 10_000;
const power_program_timeout_ms = 60_000;
const health_program_timeout_ms = 30_000;

export interface HostDrivers extends Drivers {
  /** Only simulations define this. They delay some job steps, and replace those that copy data. */
  readonly adaptActions?: (real: Actions) => Actions;
  /**
   * Connects the drivers to the cluster's state, which determines where disks may be stored and, together
   * with the lease, which guests may start.
   *
   * @param mayStart Returns why a guest may not start on this host now, or null if it may. Its argument is
   * `uuid:epoch`, where the epoch is the instance's ownership counter.
   */
  follow(
    state: StateView,
    node_uuid: string,
    mayStart: (tag: string) => string | null,
    isCatchingUp: () => boolean,
  ): void;
  /**
   * Makes these hypervisors detect their capabilities now, so that no guest's start has to wait for that. It
   * is done once per boot, and takes seconds for KVM.
   */
  warmUp?(hypervisors: readonly string[]): void;
}

/** @param gate_argv The command that starts the disk gate, which replicates mirrored disks. */
export function createDrivers(
  options: AgentOptions,
  keeper: KeeperClient,
  env: Env,
  gate_argv: readonly string[],
): HostDrivers {
  let state: StateView | null = null;
  let node_uuid = '';
  const warm = new Set<string>();
  let refusal: (tag: string) => string | null = () => 'this host is not in a cluster';
  let isCatchingUp = (): boolean => false;
  const taps = {
    script: options.vif_script,
    unfinished_dir: join(options.run_dir, 'unfinished-nics'),
    onWarning: (text: string) => env.log('warn', 'NICs', { text }),
  };
  const guest_networks = new GuestNetworks({
    run_dir: options.run_dir,
    services: createNetworkServices(keeper),
    onWarning: taps.onWarning,
    modes: [
      createBridgedNetworkDriver(taps),
      createRoutedNetworkDriver(taps),
      createOpenvswitchNetworkDriver(taps),
      createUserNetworkDriver(),
    ],
  });
  const network = guest_networks.modes;
  const hypervisors = createHypervisorDrivers({
    run_dir: options.run_dir,
    data_dir: options.data_dir,
    boot_id: keeper.boot_id,
    keeper: guardedKeeper(
      keeper,
      // Only guests have tags. The relay to a job's destination writes to no disk of an instance.
      (spec) => (spec.tag === '' ? null : refusal(spec.tag)),
      () => isCatchingUp(),
    ),
    network,
    emulation_allowed: options.emulation_allowed === true,
    live_emulated: options.live_emulated === true,
    onWarning: (text) => env.log('warn', 'guests', { text }),
  });
  const storage = createStorageDrivers(
    {
      ...storageHost(() => state && { state, node_uuid }),
      directories: { data: options.data_dir, run: options.run_dir, providers: options.provider_paths ?? [] },
    },
    options.run_dir,
  );
  return {
    hypervisors,
    storage: guardPools(storage, () => state && { state, node_uuid }),
    takeover: createTakeover(
      storageHost(() => state && { state, node_uuid }),
      storage,
    ),
    network,
    guest_networks,
    switches: createSwitchDriver(),
    devices: createDeviceDriver(),
    bridge_frames: createBridgeFrames(join(options.data_dir, 'bridges.json')),
    paths: { ports: createPortDriver(), tunnels: tunnel_driver, targets: target_signs },
    backup: createExportDriver(join(options.data_dir, 'export')),
    backup_stores: backup_store_driver,
    burnin_directories: createTemporaryDirectories(join(options.data_dir, 'burnin')),
    backup_files: createBackupFilesDriver({
      scratch_dir: join(options.data_dir, 'scratch', 'open-backups'),
      socket_dir: join(options.run_dir, 'extract'),
      onError: ({ message }) => env.log('warn', 'cannot remove the copy of a backup', { error: message }),
    }),
    images: createImageDriver(join(options.data_dir, 'images'), join(options.run_dir, 'cloud-init')),
    site_link: createSiteLinkDriver({ ...options.gate_listen, port: options.gate_listen.port + 1 }),
    transfer: createTransferDriver(join(options.data_dir, 'transfer')),
    mirror: createMirrorDriver({
      data_dir: join(options.data_dir, 'mirror'),
      run_dir: join(options.run_dir, 'mirror'),
      log_dir: options.log_dir,
      keeper,
      listen: options.gate_listen,
      gate_argv,
      patience_ms: mirror_patience_ms,
      uniqueName: () => env.uuid(),
    }),
    os: createOsDriver({ paths: [...options.os_paths, ...default_os_paths], log_dir: options.log_dir }),
    master_ip: createMasterIpDriver({
      timeout_ms: master_script_timeout_ms,
      onWarning: (text) => env.log('warn', 'master IP script warning', { text }),
    }),
    power: {
      ...createPowerDriver({
        reboot_program: options.reboot_program,
        poweroff_program: options.poweroff_program,
        timeout_ms: power_program_timeout_ms,
      }),
      bmc: bmc_driver,
    },
    health: createHealthDriver({
      program: options.health_program,
      program_timeout_ms: health_program_timeout_ms,
      onWarning: (text) => env.log('warn', 'host health check warning', { text }),
      now_ms: env.now_ms,
    }),
    commands: createCommandDriver({ restricted_dir: options.restricted_dir }),
    hooks: createHookDriver({ dir: options.hooks_dir, data_dir: ssconfDir(options.run_dir) }),
    keeper,
    follow(view, node, mayStart, catchingUp) {
      state = view;
      node_uuid = node;
      refusal = mayStart;
      isCatchingUp = catchingUp;
    },
    warmUp(names) {
      for (const name of names) {
        if (warm.has(name)) continue;
        warm.add(name);
        hypervisors
          .get(name)
          ?.capabilities()
          .catch((error: Error) => env.log('info', 'hypervisor', { name, error: error.message }));
      }
    },
  };
}
