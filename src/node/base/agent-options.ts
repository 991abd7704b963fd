/**
 * Parses the agent's command line and environment variables. All other settings are in its data directory or
 * in the replicated state.
 */

import { mkdirSync } from 'node:fs';
import { isIP } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import type { Timing } from '../../consensus/api.ts';
import { default_timing } from '../../consensus/api.ts';
import type { ReplicaLimits } from '../../consensus/index.ts';
import { hasIpv6, wildcardAddress } from '../../drivers/network/ipv6.ts';

export interface AgentOptions {
  readonly name: string;
  /** The directory of the host's identity, the Raft log and the state. It survives reboots. */
  readonly data_dir: string;
  /** The directory of sockets and of the guests' run-time files. A reboot empties it. */
  readonly run_dir: string;
  readonly log_dir: string;
  /** The addresses, as libp2p multiaddrs, on which the mesh (the network between the agents) listens. */
  readonly listen: readonly string[];
  /**
   * The addresses from the command line. Set only if `listen` has been adapted to the node's address
   * (listen-addresses.ts).
   */
  readonly given_listen?: readonly string[];
  /**
   * The address of the disk gate, the process that replicates mirrored disks. Its port is the mesh's port
   * plus 2.
   */
  readonly gate_listen: { readonly host: string; readonly port: number };
  /** Undefined if the remote API is disabled. */
  readonly rapi?: RapiOptions;
  /** The address of the Ganeti-compatible monitoring agent. Undefined if it is disabled. */
  readonly mond?: { readonly host: string; readonly port: number };
  /**
   * True if `mond` is the default address. The monitoring agent then answers only while the cluster allows
   * anonymous reads.
   */
  readonly mond_by_default?: boolean;
  readonly timing: Timing;
  readonly test_hooks: boolean;
  /**
   * The operator's script that sets up the master IP. It is used if the cluster sets
   * `use_external_mip_script`.
   */
  readonly master_ip_script: string;
  /** The operator's program that `skein maintenance run` calls to reboot this host. */
  readonly reboot_program: string;
  /**
   * The program that `skein cluster shutdown` calls to switch this host off. If undefined, the driver's
   * default is used.
   */
  readonly poweroff_program?: string | undefined;
  /**
   * The operator's program that is run periodically to check this host's health (docs/reference/repair.md,
   * "Degraded nodes").
   */
  readonly health_program: string;
  /** The directory of the operator's hook scripts. */
  readonly hooks_dir: string;
  /** The operator's script that connects the guests' tap devices. It is used only if the file exists. */
  readonly vif_script: string;
  /** The directory of the operator's restricted commands. */
  readonly restricted_dir: string;
  /** Whether other nodes may run commands on this host and copy files to it. */
  readonly remote_commands: boolean;
  /**
   * True if guests may be emulated where KVM does not work, as in a lab. Otherwise `cluster verify` reports
   * emulated guests.
   */
  readonly emulation_allowed?: true;
  /**
   * Emulated guests migrate without a pause. Only tests may ask for this, because it can lose writes to
   * memory.
   */
  readonly live_emulated?: true;
  /** Directories that are searched for OS definitions before the standard directories. */
  readonly os_paths: readonly string[];
  /** Directories that are searched for storage providers before the standard directories. */
  readonly provider_paths?: readonly string[];
  /**
   * Overrides when the Raft log is compacted and how snapshots are split into chunks. Only tests set this.
   */
  readonly raft_limits?: Partial<ReplicaLimits>;
}

/** The options of the remote API (docs/reference/remote-api.md). */
export interface RapiOptions {
  readonly host: string;
  readonly port: number;
  /** If false, the API uses plain HTTP, which is allowed only on a loopback address. */
  readonly ssl: boolean;
  /** The possible paths of the users file. The first file that exists is used. */
  readonly users: readonly string[];
  /** The path of the operator's PEM file, with a certificate and its key. */
  readonly certificate: string;
  readonly require_authentication: boolean;
}

export class UsageError extends Error {}

const default_port = 1820;

/** The highest port for the mesh. The agent also uses the next two ports. */
const max_port = 65_533;

/** The multiaddr for a value of `--listen`: `IP:PORT`, `[IPv6]:PORT`, an address alone, or a multiaddr. */
function listenMultiaddr(text: string): string {
  const [, family, ...multiaddr] = /^\/ip([46])\/([^/]+)\/tcp\/(\d{1,5})$/.exec(text) ?? [];
  const [, ...plain] = /^\[(.+)\](?::(\d{1,5}))?$/.exec(text) ??
    /^([^:]+):(\d{1,5})$/.exec(text) ?? ['', text];
  const [host = '', port = default_port] = family === undefined ? plain : multiaddr;
  const found = isIP(host);
  if (found === 0 || found !== Number(family ?? found) || host.includes('%'))
    throw new UsageError(
      `--listen ${text}: expected IP:PORT, such as 192.0.2.7:${default_port} or [2001:db8::7]:${default_port}, or a multiaddr such as /ip4/192.0.2.7/tcp/${default_port}`,
    );
  if (Number(port) < 1 || Number(port) > max_port)
    throw new UsageError(
      `--listen ${text}: expected a port from 1 to ${max_port}; the agent also uses the next two ports`,
    );
  return `/ip${found}/${host}/tcp/${Number(port)}`;
}

/**
 * @param argv The arguments, without the paths of Node.js and of the script.
 * @throws UsageError that names the option, its value and what was expected.
 */
export function parseAgentOptions(argv: readonly string[], env: NodeJS.ProcessEnv): AgentOptions {
  let values: Record<string, string | undefined | string[] | boolean>;
  try {
    ({ values } = parseArgs({
      args: [...argv],
      options: {
        name: { type: 'string' },
        data: { type: 'string', default: '/var/lib/skein' },
        run: { type: 'string', default: '/run/skein' },
        log: { type: 'string', default: '/var/log/skein' },
        listen: { type: 'string', multiple: true },
        'election-ms': { type: 'string' },
        'mond-listen': { type: 'string' },
        'rapi-listen': { type: 'string' },
        'rapi-users': { type: 'string' },
        'rapi-certificate': { type: 'string' },
        'rapi-no-ssl': { type: 'boolean' },
        'rapi-require-authentication': { type: 'boolean' },
      },
    }) as { values: typeof values });
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
  const listen = (values['listen'] as string[] | undefined)?.map(listenMultiaddr) ?? [
    `/ip4/0.0.0.0/tcp/${default_port}`,
    ...(hasIpv6() ? [`/ip6/::/tcp/${default_port}`] : []),
  ];
  let timing = default_timing;
  const election = values['election-ms'] as string | undefined;
  if (election !== undefined) {
    const election_ms = Number(election);
    if (!Number.isInteger(election_ms) || election_ms < 500 || election_ms > 60_000) {
      throw new UsageError(`--election-ms ${election}: expected milliseconds from 500 to 60000`);
    }
    timing = { ...timing, election_ticks: Math.ceil(election_ms / timing.tick_ms) };
  }
  const data_dir = resolve(values['data'] as string);
  const options = {
    name: (values['name'] as string | undefined) ?? hostname(),
    data_dir,
    run_dir: resolve(values['run'] as string),
    log_dir: resolve(values['log'] as string),
    listen,
    gate_listen: gateListen(listen),
    ...(values['rapi-listen'] === 'none' ? {} : { rapi: rapiOptions(values, data_dir, listen) }),
    ...mondOptions(values, env, listen),
    timing,
    test_hooks: env['SKEIN_TEST'] === '1',
    master_ip_script: env['SKEIN_MASTER_IP_SCRIPT'] || '/etc/ganeti/scripts/master-ip-setup',
    reboot_program: env['SKEIN_REBOOT_PROGRAM'] || '/etc/skein/reboot-node',
    poweroff_program: env['SKEIN_POWEROFF_PROGRAM'] || undefined,
    health_program: env['SKEIN_HEALTH_PROGRAM'] || '/etc/skein/health',
    restricted_dir: env['SKEIN_RESTRICTED_DIR'] || '/etc/ganeti/restricted-commands',
    remote_commands: env['SKEIN_REMOTE_COMMANDS'] !== 'no',
    ...(env['SKEIN_ALLOW_EMULATION'] === 'yes' && { emulation_allowed: true as const }),
    ...(env['SKEIN_TEST'] === '1' &&
      env['SKEIN_TEST_LIVE_EMULATED'] === '1' && { live_emulated: true as const }),
    vif_script: env['SKEIN_VIF_SCRIPT'] || '/etc/ganeti/kvm-vif-bridge',
    hooks_dir: env['SKEIN_HOOKS_DIR'] || '/etc/ganeti/hooks',
    ...(env['SKEIN_EXTSTORAGE_PATH'] && {
      provider_paths: env['SKEIN_EXTSTORAGE_PATH'].split(delimiter).filter((path) => path !== ''),
    }),
    os_paths: (env['SKEIN_OS_PATH'] ?? '').split(delimiter).filter((path) => path !== ''),
  };
  return options;
}

const rapi_port = 5080;
const mond_port = 1815;
const address_pattern = /^(?:\[([^\]]+)\]|([^:]*))(?::(\d{1,5}))?$/;

type Address = { readonly host: string; readonly port: number };

/**
 * Returns the loopback address on which the mesh listens, if any. Agents that share a machine each have their
 * own.
 */
function ownLoopback(listen: readonly string[]): string | undefined {
  return listen.map((address) => address.split('/')[2] ?? '').find((ip) => ip.startsWith('127.'));
}

/** Reads `ADDRESS:PORT`, of which either part may be missing. */
function listenAddress(option: string, wanted: string, fallback: Address): Address {
  const [, bracketed, plain = '', port = String(fallback.port)] = address_pattern.exec(wanted) ?? [];
  const host = (bracketed ?? plain) || fallback.host;
  if (isIP(host) === 0 || Number(port) > 65_535)
    throw new UsageError(`${option} ${wanted}: expected ADDRESS:PORT, such as 192.0.2.7:${fallback.port}`);
  return { host, port: Number(port) };
}

/**
 * The monitoring agent has no authentication, so an upgrade must not open it to the network. By default it
 * listens on loopback, and not at all on a host whose remote API allows no anonymous reads.
 */
function mondOptions(
  values: Readonly<Record<string, unknown>>,
  env: NodeJS.ProcessEnv,
  listen: readonly string[],
): Pick<AgentOptions, 'mond' | 'mond_by_default'> {
  const is_closed = values['rapi-listen'] === 'none' || values['rapi-require-authentication'] === true;
  const given = (values['mond-listen'] as string | undefined) || env['SKEIN_MOND_LISTEN'];
  if (given === 'none' || (!given && is_closed)) return {};
  const wanted = isIP(given ?? '') === 6 ? `[${given}]` : (given ?? '');
  if (!address_pattern.test(wanted))
    throw new UsageError(`--mond-listen ${wanted}: expected ADDRESS:PORT, such as 192.0.2.7:${mond_port}`);
  const fallback = { host: ownLoopback(listen) ?? '127.0.0.1', port: mond_port };
  return { mond: listenAddress('--mond-listen', wanted, fallback), mond_by_default: !given };
}

function rapiOptions(
  values: Readonly<Record<string, unknown>>,
  data_dir: string,
  listen: readonly string[],
): RapiOptions {
  const ssl = values['rapi-no-ssl'] !== true;
  const wanted = (values['rapi-listen'] as string | undefined) ?? '';
  const fallback = { host: ownLoopback(listen) ?? (ssl ? wildcardAddress() : '127.0.0.1'), port: rapi_port };
  const { host, port } = listenAddress('--rapi-listen', wanted, fallback);
  if (!ssl && !/^(127\.|::1$)/.test(host))
    throw new UsageError(`--rapi-no-ssl with --rapi-listen ${wanted}: expected a loopback address`);
  const users = values['rapi-users'] as string | undefined;
  const certificate = values['rapi-certificate'] as string | undefined;
  return {
    host,
    port,
    ssl,
    users: users === undefined ? [join(data_dir, 'rapi', 'users')] : [resolve(users)],
    certificate: resolve(certificate ?? join(data_dir, 'rapi.pem')),
    require_authentication: values['rapi-require-authentication'] === true,
  };
}

/**
 * The disk gate's port relative to the mesh's port. The port between them belongs to the status page
 * (`who_port`).
 */
export const gate_port_offset = 2;

/** Returns the disk gate's address. It prefers the IPv6 wildcard address, which the most peers can reach. */
export function gateListen(listen: readonly string[]): AgentOptions['gate_listen'] {
  const addresses = listen.map((address) => {
    const [, , host = '', , port] = address.split('/');
    return { host, port: Number(port) + gate_port_offset };
  });
  const has_ipv6 = Object.values(networkInterfaces()).some((all) =>
    all?.some(({ family }) => family === 'IPv6'),
  );
  return (
    addresses.find(({ host }) => host === '::' && has_ipv6) ?? addresses[0] ?? { host: '127.0.0.1', port: 0 }
  );
}

/** Creates the agent's directories with mode 0700. */
export function makeDirectories(options: AgentOptions): void {
  for (const directory of [options.data_dir, options.run_dir, options.log_dir])
    mkdirSync(directory, { recursive: true, mode: 0o700 });
}
