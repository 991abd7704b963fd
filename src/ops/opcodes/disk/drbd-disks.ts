/** Chooses the port, the secret and the volumes of a new DRBD disk, and checks DRBD's disk parameters. */

import type { StateView } from '../../../config/api.ts';
import { drbd_ports, drbdLogicalId } from '../../../config/disks/drbd.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Disk, Params } from '../../../config/model.ts';
import { shorten, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';

const port_count = drbd_ports.last - drbd_ports.first + 1;

/**
 * Ports are handed out in a cycle, because other jobs may have chosen ports that the Raft log does not have
 * yet.
 */
const last_offsets = new WeakMap<StateView, number>();

function freePort(state: StateView, seed: number): number {
  const first = state.get('cluster', cluster_key)?.drbd_first_port ?? drbd_ports.first;
  const start = last_offsets.get(state) ?? seed;
  for (let step = 1; step <= port_count; step += 1) {
    const offset = (start + step) % port_count;
    if (drbd_ports.first + offset < first) continue;
    if (state.find('disks', `claim port ${drbd_ports.first + offset}`).length > 0) continue;
    last_offsets.set(state, offset);
    return drbd_ports.first + offset;
  }
  throw new OpError(
    'OpPrereqError',
    `all DRBD ports from ${first} to ${drbd_ports.last} are in use`,
    'insufficient_resources',
  );
}

export interface NewDrbdDisk {
  readonly uuid: string;
  readonly index: number;
  /** The primary node, then the secondary node. */
  readonly nodes: readonly string[];
  readonly volume_group: string;
  readonly params: Params;
}

/** @param randomUuid the source of the secret */
export function planDrbdDisk(
  state: StateView,
  { uuid, index, nodes, volume_group, params }: NewDrbdDisk,
  randomUuid: () => string,
): Required<Pick<Disk, 'logical_id' | 'params'>> {
  const secret = `${randomUuid()}${randomUuid()}`.replaceAll('-', '').slice(0, 40);
  // A new leader does not know which ports its predecessor handed out last, so it starts at a random one.
  const port = freePort(state, Number.parseInt(secret.slice(0, 6), 16) || 0);
  const vg = params['vg'] || volume_group;
  return {
    logical_id: drbdLogicalId({ nodes: [nodes[0]!, nodes[1]!], port, minors: [port, port], secret }),
    params: { ...params, vg, metavg: params['metavg'] || vg, volume: `${uuid}.disk${index}` },
  };
}

const volume_group = [/^([A-Za-z0-9+_.][A-Za-z0-9+_.-]{0,126})?$/, 'the name of a volume group'] as const;
const stripes = [/^([1-9]|[1-9]\d|1[01]\d|12[0-8])$/, 'an integer from 1 to 128'] as const;
const count = [/^\d{1,9}$/, 'an integer that is not negative'] as const;

const patterns: Readonly<Record<string, readonly [RegExp, expected: string]>> = {
  protocol: [/^[ABC]$/, 'A, B or C'],
  'disk-barriers': [/^(n|(?!.*(.).*\2)[bfd]{1,3})$/, 'n, or some of the letters b, f and d'],
  vg: volume_group,
  metavg: volume_group,
  'data-stripes': stripes,
  'meta-stripes': stripes,
  'resync-rate': count,
  'c-plan-ahead': count,
  'c-fill-target': count,
  'c-delay-target': count,
  'c-min-rate': count,
  'c-max-rate': count,
};

/** @throws OpError `wrong_input` */
export function checkDrbdParams(params: Params): void {
  for (const [name, value] of Object.entries(params)) {
    const [pattern, expected] = patterns[name] ?? [];
    if (value === 'default' || value === null || pattern?.test(String(value)) !== false) continue;
    throw wrongInput(`drbd disk parameter ${name} is ${shorten(value)}: expected ${expected}`);
  }
}
