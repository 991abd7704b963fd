/**
 * What an agent is told on its command line. Everything else is in its data directory or in the replicated
 * state.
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
  /** Identity, log, state: survives reboots. */
  readonly data_dir: string;
  /** Sockets and guests' run-time files: lost in a reboot. */
  readonly run_dir: string;
  readonly log_dir: string;
  /** Multiaddrs for the mesh. */
  readonly listen: readonly string[];
  /** What the command line said, if `listen` has been adapted to the node's address (listen-addresses.ts). */
  readonly given_listen?: readonly string[];
  /** Where the gate of mirrored disks listens: two ports above the mesh's. */
  readonly gate_listen: { readonly host: string; readonly port: number };
  /** Absent: there is no remote API. */
  readonly rapi?: RapiOptions;
  /** Where Ganeti's monitoring agent listens. Absent: there is none. */
  readonly mond?: { readonly host: string; readonly port: number };
  /** Nobody chose the address in `mond`, so it answers only while the cluster allows anonymous reading. */
  readonly mond_by_default?: boolean;
  readonly timing: Timing;
  readonly test_hooks: boolean;
  /** The operator's own, used when the cluster says `use_external_mip_script`. */
  readonly master_ip_script: string;
  /** The operator's own, run by `skein maintenance run` to reboot this host. */
  readonly reboot_program: string;
  /** Run by `skein cluster shutdown` to switch this host off. Absent: the driver's default. */
  readonly poweroff_program?: string | undefined;
  /**
   * The operator's own, run now and then to ask whether this host is well (docs/reference/repair.md,
   * "Degraded nodes").
   */
  readonly health_program: string;
  /** Of the operator's hook scripts. */
  readonly hooks_dir: string;
  /** The operator's own, which connects taps where it exists. */
  readonly vif_script: string;
  /** Of the operator's restricted commands. */
  readonly restricted_dir: string;
  /** Whether other members may have commands run and files put here. */
  readonly remote_commands: boolean;
  /** Guests may be emulated where KVM does not work, as in a lab. Absent: `cluster verify` reports them. */
  readonly emulation_allowed?: true;
  /**
   * Emulated guests migrate without a pause. Only tests may ask for this, because it can lose writes to
   * memory.
   */
  readonly live_emulated?: true;
  /** Directories of OS definitions that are looked into before the usual ones. */
  readonly os_paths: readonly string[];
  /** Searched for storage providers before the standard directories. */
  readonly provider_paths?: readonly string[];
  /** Of the replica: when its log is compacted, how a snapshot is cut up. Tests only; absent: the usual. */
  readonly raft_limits?: Partial<ReplicaLimits>;
}

/** Of the remote API (docs/reference/remote-api.md). */
export interface RapiOptions {
  readonly host: string;
  readonly port: number;
  /** false: plain HTTP, on a loopback address only. */
  readonly ssl: boolean;
  /** The first file that exists counts. */
  readonly users: readonly string[];
  /** The operator's own: certificate and key. */
  readonly certificate: string;
  readonly require_authentication: boolean;
}

export class UsageError extends Error {}

const default_port = 1820;

/** The two ports above the mesh's are used too. */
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
 * @param argv without node and script.
 * @throws UsageError naming the option, its value and what was expected.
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

/** Agents that share a machine's loopback interface have an address of their own. */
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

/** Above the mesh's port and the one next to it, where strangers ask who is there. */
export const gate_port_offset = 2;

/** On the address that most can reach. */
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

/** The directories an agent needs, mode 0700. */
export function makeDirectories(options: AgentOptions): void {
  for (const directory of [options.data_dir, options.run_dir, options.log_dir])
    mkdirSync(directory, { recursive: true, mode: 0o700 });
}
