/**
 * Builds the environment of an OS definition's scripts exactly as Ganeti does. That includes Python's
 * spelling of True, False and None, which existing scripts compare with. This module does no I/O.
 */

import type { NicNetwork } from '../network/types.ts';
import { default_path } from '../process/program-path.ts';
import { isCaptureUri, isDiskUri } from '../storage/uri/disk-uri.ts';
import type { OsRun } from './types.ts';

const python = (value: unknown): string => {
  if (value === true) return 'True';
  if (value === false) return 'False';
  if (value === null || value === undefined) return 'None';
  return String(value);
};

/** Splits `name` or `name+variant` into its parts. */
export function splitOsName(os: string): { readonly name: string; readonly variant: string } {
  const at = os.indexOf('+');
  return at === -1 ? { name: os, variant: '' } : { name: os.slice(0, at), variant: os.slice(at + 1) };
}

/** Returns the name of the environment variable for an OS parameter, such as `OSP_NAME`. */
export const parameterVariable = (name: string): string => `OSP_${name.toUpperCase().replaceAll('-', '_')}`;

/**
 * Returns the environment of the `verify` script. It has the OS and its parameters, but nothing about an
 * instance.
 */
export function verifyEnvironment(
  run: Pick<OsRun, 'os' | 'osparams'>,
  api_version: number,
): Readonly<Record<string, string>> {
  const { name, variant } = splitOsName(run.os);
  const env: Record<string, string> = {
    PATH: default_path,
    OS_API_VERSION: String(api_version),
    OS_NAME: name,
    DEBUG_LEVEL: '0',
  };
  // The variable is always set, as in Ganeti, because scripts that run with `set -u` read it.
  env.OS_VARIANT = api_version >= 15 ? variant : '';
  for (const [key, value] of Object.entries(run.osparams)) env[parameterVariable(key)] = value;
  return env;
}

/** Returns the variables that describe a NIC's network to scripts. `prefix` is put before each name. */
export function networkEnvironment(network: NicNetwork, prefix: string): Readonly<Record<string, string>> {
  const values = {
    NAME: network.name,
    UUID: network.uuid,
    SUBNET: network.network,
    GATEWAY: network.gateway,
    SUBNET6: network.network6,
    GATEWAY6: network.gateway6,
    MAC_PREFIX: network.mac_prefix,
    TAGS: network.tags.join(' '),
  };
  return Object.fromEntries(
    Object.entries(values).flatMap(([name, value]) =>
      value === null ? [] : [[`${prefix}NETWORK_${name}`, value] as const],
    ),
  );
}

/**
 * Returns the environment of the `create` script.
 * @param block_devices Whether each disk is a block device. Otherwise it is a file.
 * @param paths The path at which the script sees each disk, such as the file that stands for a URI.
 */
export function createEnvironment(
  run: OsRun,
  api_version: number,
  block_devices: readonly boolean[],
  paths: readonly string[] = [],
): Readonly<Record<string, string>> {
  const { guest } = run;
  const env: Record<string, string> = {
    ...verifyEnvironment(run, api_version),
    INSTANCE_NAME: guest.name,
    INSTANCE_OS: run.os,
    INSTANCE_UUID: guest.uuid,
    INSTANCE_CTIME: String(run.ctime),
    INSTANCE_MTIME: String(run.mtime),
    HYPERVISOR: run.hypervisor,
    INSTANCE_PRIMARY_NODE: run.primary_node,
    INSTANCE_SECONDARY_NODES: run.secondary_nodes.join(' '),
    DISK_COUNT: String(guest.disks.length),
    NIC_COUNT: String(guest.nics.length),
  };
  for (const [index, disk] of guest.disks.entries()) {
    const prefix = `DISK_${index}_`;
    env[`${prefix}PATH`] = paths[index] ?? disk.path;
    // Do not reveal the URI of a capture, which is a point-in-time view of a running guest's disk. A script
    // that opened it directly could read the guest's later writes.
    if (isDiskUri(disk.path) && !isCaptureUri(disk.path)) env[`${prefix}URI`] = disk.path;
    env[`${prefix}ACCESS`] = disk.mode;
    env[`${prefix}UUID`] = disk.uuid;
    const name = run.disk_names[index];
    if (name) env[`${prefix}NAME`] = name;
    env[`${prefix}SIZE`] = String(run.disk_sizes_mib[index] ?? 0);
    env[`${prefix}BACKEND_TYPE`] = block_devices[index] === true ? 'block' : 'file:loop';
    const frontend = guest.hvparams.disk_type;
    if (frontend !== undefined) env[`${prefix}FRONTEND_TYPE`] = python(frontend);
  }
  for (const [index, nic] of guest.nics.entries()) {
    const prefix = `NIC_${index}_`;
    env[`${prefix}MAC`] = nic.mac;
    env[`${prefix}UUID`] = nic.uuid;
    if (nic.name !== null) env[`${prefix}NAME`] = nic.name;
    if (nic.ip !== null) env[`${prefix}IP`] = nic.ip;
    if (nic.more_ips !== undefined) env[`${prefix}IPS`] = [nic.ip, ...nic.more_ips].join(' ');
    env[`${prefix}MODE`] = nic.mode;
    env[`${prefix}LINK`] = nic.link;
    if (nic.mode === 'bridged') env[`${prefix}BRIDGE`] = nic.link;
    if (nic.network !== undefined) Object.assign(env, networkEnvironment(nic.network, prefix));
    for (const key of run.no_route?.[index] ?? []) env[`${prefix}SKIP_${key.toUpperCase()}`] = '1';
    const frontend = guest.hvparams.nic_type;
    if (frontend !== undefined) env[`${prefix}FRONTEND_TYPE`] = python(frontend);
  }
  for (const [key, value] of Object.entries(run.beparams)) env[`INSTANCE_BE_${key}`] = python(value);
  for (const [key, value] of Object.entries(guest.hvparams)) env[`INSTANCE_HV_${key}`] = python(value);
  if (run.reinstall) env.INSTANCE_REINSTALL = '1';
  return env;
}
