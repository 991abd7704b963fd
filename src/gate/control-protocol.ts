/**
 * What keeper and gate say to each other over the gate's control socket: one JSON object a line (docs/internals/mirror.md). Every
 * command has an `id` and gets one reply; events come to every controller in between. Pure.
 */
import { gate_limits } from './limits.ts';

/** What both sides of a disk must agree on to the letter; the preamble of a connection is this and a version. */
export interface DiskIdentity {
  readonly cluster: string;
  /** uuid */
  readonly instance: string;
  /** uuid; also the name of the export that QEMU asks the gate for. */
  readonly disk: string;
  readonly epoch: number;
  /** Which replica is meant. */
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
  /** The highest epoch whose release is known to be withdrawn; 0: none. */
  readonly withdrawn_epoch: number;
}

export interface ReplicaSpec extends DiskIdentity {
  /** Of the primary's certificate. */
  readonly peer_fingerprint: string;
  /** Nobody but this process may ever have been connected to it; another one than before says that the former is gone. */
  readonly export: { readonly socket: string; readonly name: string };
  /** The highest epoch whose door is known to be closed; 0: none. */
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
  /** null: the line had none that could be read. */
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
  /** Why; '' where there is nothing to say. */
  readonly reason: string;
  /** Requests not answered. */
  readonly in_flight: number;
}

/** A command that was understood and cannot be carried out; it has changed nothing unless it says so. */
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

/** What is wrong with the first field that is not as the shape says; '' when all are, and there are no others. */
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
