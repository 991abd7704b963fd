/** Turns Ganeti's disk parameters into options of `drbdsetup`. */

import type { Params } from '../../../config/model.ts';
import { DriverError } from '../../types.ts';
import type { ReplicaLink } from '../replication.ts';

type Options = Record<string, unknown>;
type CustomParam = 'disk-custom' | 'net-custom';

/**
 * The custom options that an administrator may set, because they only tune performance. All other options
 * affect which side may write or whose data survives. This is an allowlist and not a denylist, because
 * `drbdsetup` also accepts abbreviations.
 */
const tunable: Readonly<Record<CustomParam, readonly string[]>> = {
  'disk-custom': [
    'al-extents',
    'c-delay-target',
    'c-fill-target',
    'c-max-rate',
    'c-min-rate',
    'c-plan-ahead',
    'disable-write-same',
    'discard-zeroes-if-aligned',
    'disk-barrier',
    'disk-drain',
    'disk-flushes',
    'md-flushes',
    'read-balancing',
    'resync-rate',
    'rs-discard-granularity',
  ],
  'net-custom': [
    'connect-int',
    'csums-after-crash-only',
    'csums-alg',
    'data-integrity-alg',
    'ko-count',
    'max-buffers',
    'max-epoch-size',
    'ping-int',
    'ping-timeout',
    'rcvbuf-size',
    'sndbuf-size',
    'socket-check-timeout',
    'tcp-cork',
    'timeout',
    'unplug-watermark',
    'use-rle',
    'verify-alg',
  ],
};

const controller_params = ['c-plan-ahead', 'c-fill-target', 'c-delay-target', 'c-min-rate', 'c-max-rate'];

/** Splits `--name=value`, `--name value` and `--name` into pairs. */
function parseCustom(params: Params, param: CustomParam): readonly (readonly [string, string])[] {
  const words = String(params[param] ?? '').matchAll(/--([^\s=]+)(?:(?:=|\s+(?!-))(\S+))?|\S+/g);
  return [...words].map(([word, name, value]) => [name ?? word, value ?? 'yes']);
}

/**
 * Returns the allowed custom options. Forbidden options are silently dropped here, so that a wrong parameter
 * never keeps an existing disk from coming up.
 */
function customOptions(params: Params, param: CustomParam): Options {
  return Object.fromEntries(parseCustom(params, param).filter(([name]) => tunable[param].includes(name)));
}

export function checkCustomOptions(params: Params): void {
  for (const param of ['disk-custom', 'net-custom'] as const)
    for (const [name] of parseCustom(params, param))
      if (!tunable[param].includes(name))
        throw new DriverError(
          'invalid',
          `the DRBD parameter ${param} cannot set "${name}"`,
          `use only these options: ${tunable[param].join(', ')}`,
        );
}

function toArguments(options: Options): readonly string[] {
  return Object.entries(options)
    .filter(([, value]) => value !== undefined && value !== null)
    .map(([name, value]) => `--${name}=${typeof value === 'boolean' ? (value ? 'yes' : 'no') : value}`);
}

export function diskOptions(params: Params): readonly string[] {
  // Ganeti's `disk-barriers` and `meta-barriers` both name what is turned off, not what is turned on.
  const disabled = String(params['disk-barriers'] ?? 'n');
  const controller = params['dynamic-resync']
    ? Object.fromEntries(controller_params.map((name) => [name, params[name]]))
    : { 'c-plan-ahead': 0 };
  return toArguments({
    'resync-rate': params['resync-rate'],
    ...controller,
    // Barriers stay at DRBD's default, which is off, because current kernels implement them as flushes.
    'disk-flushes': !disabled.includes('f'),
    'disk-drain': !disabled.includes('d'),
    'md-flushes': !params['meta-barriers'],
    ...customOptions(params, 'disk-custom'),
    'on-io-error': 'detach',
    fencing: 'resource-and-stonith',
  });
}

/**
 * Returns the connection's secret. A side that expects a forced resync, in either direction, uses a different
 * secret, so that it connects only to a peer that expects the resync too. Otherwise a peer that is still
 * waiting with its earlier options could accept a resync from a crashed primary that the Raft log records as
 * out of sync.
 */
export function sharedSecret(secret: string, { discard_local, discard_peer }: ReplicaLink): string {
  return discard_local || discard_peer ? `${secret}-resync` : secret;
}

export function netOptions(params: Params, secret: string, link: ReplicaLink): readonly string[] {
  return toArguments({
    // With these values DRBD notices a dead peer within about 6 s, before a failover can begin. The timeouts
    // are in tenths of a second.
    'ping-int': 3,
    'ping-timeout': 30,
    'connect-int': 3,
    'socket-check-timeout': 3,
    ...customOptions(params, 'net-custom'),
    protocol: link.two_primaries ? 'C' : (params['protocol'] ?? 'C'),
    'allow-two-primaries': link.two_primaries,
    // DRBD never resolves a split brain by its own rules. Only `discard-my-data`, which follows the Raft log,
    // does.
    'after-sb-0pri': 'disconnect',
    'after-sb-1pri': 'disconnect',
    'after-sb-2pri': 'disconnect',
    'cram-hmac-alg': 'sha256',
    'shared-secret': sharedSecret(secret, link),
  });
}

export function endpoint(ip: string, port: number): string {
  return ip.includes(':') ? `ipv6:[${ip}]:${port}` : `ipv4:${ip}:${port}`;
}

/** The local and the peer's endpoint in the output of `drbdsetup show`; none without a connection. */
export function parseEndpoints(shown: string): readonly string[] {
  return ['_this_host', '_remote_host'].flatMap((section) => {
    const [, family, address] = new RegExp(`${section} \\{\\s*address\\s+(\\w+) (\\S+);`).exec(shown) ?? [];
    return family === undefined ? [] : [`${family}:${address}`];
  });
}
