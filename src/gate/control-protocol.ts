/**
 * The messages between the node's agent and the disk gate, the process that replicates the writes of mirrored
 * disks. They travel on the gate's control socket, with one JSON object on each line
 * (docs/internals/mirror.md). Every command has an `id` and gets one reply. Between replies, the gate sends
 * events to all connected clients.
 *
 * A disk's epoch is a counter that fences outdated primaries. A release lets the guest write without its
 * secondary replica. The role `replica` is the secondary's, and `close-door` makes its gate refuse the
 * primary.
 */
import { gate_limits } from './limits.ts';

/**
 * The gates of both hosts must agree on these fields exactly. A connection between them begins with these
 * fields and a version.
 */
export interface DiskIdentity {
  readonly cluster: string;
  /** The UUID of the instance. */
  readonly instance: string;
  /** The UUID of the disk. It is also the name of the NBD export that QEMU requests from the gate. */
  readonly disk: string;
  readonly epoch: number;
  /** The UUID of the node that has the secondary replica. */
  readonly replica: string;
  readonly size_bytes: number;
}

export interface Peer {
  readonly host: string;
  readonly port: number;
  /** SHA-256 of the public key (DER, SPKI) of its certificate, 64 hexadecimal digits. */
  readonly fingerprint: string;
}

export interface PrimarySpec extends DiskIdentity {
  /** Path of the unix socket that QEMU connects to. */
  readonly socket: string;
  readonly peer: Peer;
  readonly patience_ms: number;
  /**
   * The highest epoch for which a release (writing without the secondary replica) was withdrawn, or 0 if none
   * was. The gate must refuse a release for this epoch and all lower ones.
   */
  readonly withdrawn_epoch: number;
}

export interface ReplicaSpec extends DiskIdentity {
  /** The fingerprint of the primary's certificate. */
  readonly peer_fingerprint: string;
  /**
   * The local NBD export of the replica. No other process may ever have connected to it. A changed value
   * tells the gate that the previous export has ended.
   */
  readonly export: { readonly socket: string; readonly name: string };
  /** The gate must refuse connections with this epoch and all lower ones. It is 0 if none is fenced. */
  readonly closed_epoch: number;
}

export type Mode = 'relay' | 'hold' | 'release';
export type Role = 'primary' | 'replica';

export type Command =
  | { readonly type: 'status'; readonly id: number }
  | ({ readonly type: 'primary'; readonly id: number } & PrimarySpec)
  | ({ readonly type: 'replica'; readonly id: number } & ReplicaSpec)
  | {
      readonly type: 'mode';
      readonly id: number;
      readonly disk: string;
      readonly mode: Mode;
      readonly epoch: number;
    }
  | {
      readonly type: 'close-door';
      readonly id: number;
      readonly disk: string;
      readonly epoch: number;
      /** The process that exported the disk is known to be gone. */
      readonly export_gone: boolean;
    }
  | {
      readonly type: 'compare';
      readonly id: number;
      readonly role: Role;
      readonly disk: string;
      readonly on: boolean;
    }
  | {
      readonly type: 'file';
      readonly id: number;
      readonly role: Role;
      readonly disk: string;
      /** This host's replica. On a secondary, it must be the file that the current export writes. */
      readonly path: string;
    }
  | { readonly type: 'remove'; readonly id: number; readonly role: Role; readonly disk: string };

export interface Reply {
  readonly type: 'reply';
  /** It is null if the command had no readable ID. */
  readonly id: number | null;
  readonly ok: boolean;
  readonly value: unknown;
  readonly error: string;
}

export interface Event {
  readonly type: 'connected' | 'dropped' | 'refused' | 'stalled' | 'goes-on';
  readonly role: Role;
  readonly disk: string;
  readonly epoch: number;
  /** The cause of the event. It may be empty. */
  readonly reason: string;
  /** The number of NBD requests that are unanswered. */
  readonly in_flight: number;
}

/** The gate refuses a command. The command has changed nothing, unless the message says otherwise. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
}

interface Check<T> {
  readonly expected: string;
  holds(value: unknown): value is T;
}
type Shape<T> = { readonly [K in keyof T]: Check<T[K]> | Shape<T[K]> };

const check = <T>(expected: string, holds: (value: unknown) => boolean): Check<T> => ({
  expected,
  holds: holds as Check<T>['holds'],
});
const whole = (least: number, most: number) =>
  check<number>(
    `a whole number from ${least} to ${most}`,
    (value) => Number.isSafeInteger(value) && (value as number) >= least && (value as number) <= most,
  );
const oneOf = <T extends string | boolean>(...words: readonly T[]) =>
  check<T>(words.map((word) => JSON.stringify(word)).join(' or '), (value) => words.includes(value as T));
const matching = (expected: string, pattern: RegExp) =>
  check<string>(expected, (value) => typeof value === 'string' && pattern.test(value));

const most = Number.MAX_SAFE_INTEGER;
const epoch = whole(1, most);
const known_epoch = whole(0, most);
const text = matching('a string of 1 to 255 characters', /^[^\0]{1,255}$/s);
const uuid = matching('a uuid', /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/);
const fingerprint = matching('64 hexadecimal digits', /^[0-9a-f]{64}$/);
const socket_path = matching('an absolute path of at most 107 bytes', /^\/[\x01-\x7f]{1,106}$/);
const file_path = matching('an absolute path', /^\/[^\0]{1,4094}$/);
const identity: Shape<DiskIdentity> = {
  cluster: text,
  instance: uuid,
  disk: uuid,
  epoch,
  replica: text,
  size_bytes: whole(1, most),
};

type Shapes = {
  readonly [T in Command['type']]: Shape<Omit<Extract<Command, { type: T }>, 'type' | 'id'>>;
};

const shapes: Shapes = {
  status: {},
  primary: {
    ...identity,
    socket: socket_path,
    peer: { host: text, port: whole(1, 65535), fingerprint },
    patience_ms: whole(1, gate_limits.max_patience_ms),
    withdrawn_epoch: known_epoch,
  },
  replica: {
    ...identity,
    peer_fingerprint: fingerprint,
    export: { socket: socket_path, name: text },
    closed_epoch: known_epoch,
  },
  mode: { disk: uuid, mode: oneOf<Mode>('relay', 'hold', 'release'), epoch },
  'close-door': { disk: uuid, epoch, export_gone: oneOf(true, false) },
  remove: { role: oneOf<Role>('primary', 'replica'), disk: uuid },
  compare: { role: oneOf<Role>('primary', 'replica'), disk: uuid, on: oneOf(true, false) },
  file: { role: oneOf<Role>('primary', 'replica'), disk: uuid, path: file_path },
};

type Fields = Readonly<Record<string, unknown>>;
type AnyShape = { readonly [key: string]: Check<unknown> | AnyShape };

/**
 * Describes the first field that does not match the shape, or that the shape does not have. It returns '' if
 * there is none.
 */
function firstFault(fields: Fields, shape: AnyShape, prefix: string): string {
  for (const [key, value] of Object.entries(fields)) {
    if (!Object.hasOwn(shape, key)) return `${prefix}${key} is ${shown(value)}, expected no such field`;
  }
  for (const [key, expected] of Object.entries(shape)) {
    const value = fields[key];
    if (isCheck(expected)) {
      if (!expected.holds(value)) return `${prefix}${key} is ${shown(value)}, expected ${expected.expected}`;
    } else if (value === null || typeof value !== 'object' || Array.isArray(value)) {
      return `${prefix}${key} is ${shown(value)}, expected an object`;
    } else {
      const fault = firstFault(value as Fields, expected, `${prefix}${key}.`);
      if (fault !== '') return fault;
    }
  }
  return '';
}

const isCheck = (value: Check<unknown> | AnyShape): value is Check<unknown> =>
  typeof value['holds'] === 'function';
const shown = (value: unknown): string => (JSON.stringify(value) ?? 'missing').slice(0, 200);

const id_check = whole(0, most);

/** Reads one line. @throws {@link CommandError} naming the field, its value and what was expected. */
export function parseCommand(line: Fields): Command {
  const { type, id, ...fields } = line;
  if (!id_check.holds(id)) throw new CommandError(`id is ${shown(id)}, expected ${id_check.expected}`);
  if (typeof type !== 'string' || !Object.hasOwn(shapes, type))
    throw new CommandError(`type is ${shown(type)}, expected one of ${Object.keys(shapes).join(', ')}`);
  const fault = firstFault(fields, shapes[type as Command['type']] as unknown as AnyShape, '');
  if (fault !== '') throw new CommandError(`${type}: ${fault}`);
  return line as unknown as Command;
}
