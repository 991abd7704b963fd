/**
 * Runs the operator's script `kvm-vif-bridge`, which connects a tap instead of Skein. The script gets the
 * same environment as under Ganeti.
 */
import { networkEnvironment } from '../os/os-environment.ts';
import { default_path } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import type { NicSpec } from './types.ts';

const timeout_ms = 20_000;

/** @throws DriverError with the script's output, if it fails or times out */
export async function runVifScript(
  script: string,
  tap: string,
  instance_name: string,
  nic: NicSpec,
  tags: readonly string[],
): Promise<void> {
  const if_set = {
    IP: nic.ip ?? '',
    IPS: [nic.ip ?? [], nic.more_ips ?? []].flat().join(' '),
    INTERFACE_NAME: nic.name ?? '',
    LINK: nic.link,
    VLAN: nic.vlan,
    BRIDGE: nic.mode === 'bridged' ? nic.link : '',
  };
  const env = {
    PATH: default_path,
    INSTANCE: instance_name,
    MAC: nic.mac,
    MODE: nic.mode,
    INTERFACE: tap,
    INTERFACE_INDEX: String(nic.index),
    INTERFACE_UUID: nic.uuid,
    TAGS: tags.join(' '),
    ...Object.fromEntries(Object.entries(if_set).filter(([, value]) => value !== '')),
    ...(nic.network === undefined ? {} : networkEnvironment(nic.network, '')),
  };
  await runCommand([script], { timeout_ms, env, max_output_bytes: 16 << 10 });
}
