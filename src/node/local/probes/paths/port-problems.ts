/** Builds the messages about TCP ports that cannot be reached. This file does no I/O. */
import type { Node } from '../../../../config/model.ts';
import type { Address, ConnectResult } from '../../../../drivers/paths/types.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';

const services = {
  agent: { use: 'traffic between agents', severity: 'critical' },
  // The port of the keeper, each host's supervisor process, which can confirm that the host's guests have
  // stopped. Its failure is only a warning, because without that confirmation a failover just takes longer.
  keeper: { use: 'fencing messages', severity: 'warning' },
  mirror: { use: 'the replicas of mirrored disks', severity: 'critical' },
  migration: { use: 'live migration', severity: 'critical' },
  // This is only a warning, because the tested port belongs to no disk. The ports of the disks may still be
  // open.
  'drbd-range': { use: 'the replicas of DRBD disks', severity: 'warning' },
} as const;

export const failure_texts = {
  refused: 'the connection is rejected',
  timeout: 'the connection timed out',
  unreachable: 'a firewall prohibits the connection, or there is no route',
} as const;

export type Service = keyof typeof services;
export type Failure = keyof typeof failure_texts;

export interface Path {
  readonly service: Service;
  readonly peer: Node;
}

/**
 * The result of testing a path. Null means that the path works. `unknown` means that it could not be tested,
 * so the previous result stays.
 */
export type Verdict = HostProblem | null | 'unknown';

export const pathId = ({ service, peer }: Path): string => `${service}-port/${peer.name}`;
export const isFailure = (result: ConnectResult): result is Failure => result in failure_texts;

/** @param range The whole range of ports that the service needs. */
export function portProblem(
  path: Path,
  { host, port }: Address,
  failure: Failure,
  range?: readonly [first: number, last: number],
): HostProblem {
  const { name, uuid, primary_ip, secondary_ip } = path.peer;
  const { use, severity } = services[path.service];
  const ports = range ? `ports ${range[0]} to ${range[1]}` : `port ${port}`;
  return {
    id: pathId(path),
    kind: 'path-failing',
    severity,
    text: `cannot reach TCP port ${port} of ${name} (${host}), which is for ${use}: ${failure_texts[failure]}`,
    remedy: `Open TCP ${ports} in the firewall of ${name} and on the way to it, and check the route to ${host}.`,
    peer: uuid,
    ...(primary_ip !== secondary_ip && { over: host === secondary_ip ? 'secondary' : 'primary' }),
  };
}
