/**
 * Encodes and decodes the frames of `/skein/rpc/1`. A frame is an array whose first element is its kind.
 * Decoding checks every field. An invalid frame is a protocol violation, and ends the connection to the peer.
 */
import type { ClusterGeneration, HostGreeting } from '../mesh-types.ts';
import { decodeWire, encodeWire, errorText } from '../wire.ts';

export type RpcFrame =
  | {
      readonly kind: 'hello';
      readonly version: number;
      readonly generation: number;
      readonly cluster: ClusterGeneration;
      readonly host?: HostGreeting;
    }
  | { readonly kind: 'request'; readonly id: number; readonly method: string; readonly params: unknown }
  | { readonly kind: 'answer'; readonly id: number; readonly result: unknown }
  | {
      readonly kind: 'error';
      readonly id: number;
      readonly code: string;
      readonly message: string;
      readonly data: unknown;
      /**
       * The error's machine-readable reason and its fields. Releases up to 0.2.0 send none, and ignore them.
       */
      readonly info?: unknown;
    }
  | { readonly kind: 'note'; readonly id: number; readonly note: unknown }
  | { readonly kind: 'cancel'; readonly id: number }
  | { readonly kind: 'ping'; readonly nonce: number }
  | { readonly kind: 'pong'; readonly nonce: number }
  /**
   * Since feature level 3: the sender no longer needs the connection. The receiver closes it, or answers
   * `keep`.
   */
  | { readonly kind: 'release' }
  | { readonly kind: 'keep' }
  /**
   * Sent only between hosts with two connections. The other connection does not answer, so the receiver
   * should switch to this one too.
   */
  | { readonly kind: 'prefer' };

export class RpcFrameError extends Error {
  override readonly name = 'RpcFrameError';
}

/**
 * The generation of a cluster that has never been recovered by force. Each `cluster recover` starts a new
 * one.
 */
export const first_generation: ClusterGeneration = { generation: 1, recovered_s: 0, recovered_by: '' };

const tag = {
  hello: 0,
  request: 1,
  answer: 2,
  error: 3,
  note: 4,
  cancel: 5,
  ping: 6,
  pong: 7,
  release: 8,
  keep: 9,
  prefer: 10,
} as const;

export function encodeRpcFrame(frame: RpcFrame): Uint8Array {
  switch (frame.kind) {
    case 'hello':
      return encodeWire([
        tag.hello,
        frame.version,
        frame.generation,
        frame.cluster.generation,
        frame.cluster.recovered_s,
        frame.cluster.recovered_by,
        ...(frame.host ? hostElements(frame.host) : []),
      ]);
    case 'request':
      return encodeWire([tag.request, frame.id, frame.method, frame.params]);
    case 'answer':
      return encodeWire([tag.answer, frame.id, frame.result]);
    case 'error':
      return encodeWire([
        tag.error,
        frame.id,
        frame.code,
        frame.message,
        frame.data,
        ...(frame.info ? [frame.info] : []),
      ]);
    case 'note':
      return encodeWire([tag.note, frame.id, frame.note]);
    case 'cancel':
      return encodeWire([tag.cancel, frame.id]);
    case 'ping':
      return encodeWire([tag.ping, frame.nonce]);
    case 'pong':
      return encodeWire([tag.pong, frame.nonce]);
    case 'release':
    case 'keep':
    case 'prefer':
      return encodeWire([tag[frame.kind]]);
  }
}

/** Throws {@link RpcFrameError}. Extra elements at the end are ignored, for later versions. */
export function decodeRpcFrame(bytes: Uint8Array): RpcFrame {
  let value: unknown;
  try {
    value = decodeWire(bytes);
  } catch (error) {
    throw new RpcFrameError(`rpc frame of ${bytes.byteLength} bytes is not msgpack: ${errorText(error)}`);
  }
  if (!Array.isArray(value)) throw new RpcFrameError(`rpc frame is a ${typeof value}, expected an array`);
  const at: readonly unknown[] = value;
  switch (at[0]) {
    case tag.hello:
      return {
        kind: 'hello',
        version: number(at, 1),
        generation: number(at, 2),
        cluster: clusterIn(at),
        ...hostIn(at),
      };
    case tag.request:
      return { kind: 'request', id: number(at, 1), method: text(at, 2), params: at[3] };
    case tag.answer:
      return { kind: 'answer', id: number(at, 1), result: at[2] };
    case tag.error:
      return {
        kind: 'error',
        id: number(at, 1),
        code: text(at, 2),
        message: text(at, 3),
        data: at[4],
        ...(at.length > 5 && { info: at[5] }),
      };
    case tag.note:
      return { kind: 'note', id: number(at, 1), note: at[2] };
    case tag.cancel:
      return { kind: 'cancel', id: number(at, 1) };
    case tag.ping:
      return { kind: 'ping', nonce: number(at, 1) };
    case tag.pong:
      return { kind: 'pong', nonce: number(at, 1) };
    case tag.release:
      return { kind: 'release' };
    case tag.keep:
      return { kind: 'keep' };
    case tag.prefer:
      return { kind: 'prefer' };
    default:
      throw new RpcFrameError(`rpc frame of unknown kind ${String(at[0])}`);
  }
}

/** Reads the cluster generation from a hello. A hello without one counts as the first generation. */
function clusterIn(at: readonly unknown[]): ClusterGeneration {
  if (at.length <= 3) return first_generation;
  return { generation: number(at, 3), recovered_s: number(at, 4), recovered_by: text(at, 5).slice(0, 255) };
}

function hostElements({ claim, connected_to }: HostGreeting): readonly unknown[] {
  return [claim.machine.id, claim.machine.boot_id, claim.name, claim.rightful_boot, connected_to];
}

/** Reads the description of the sending host from a hello. Release 0.2.0 sends none. */
function hostIn(at: readonly unknown[]): { readonly host?: HostGreeting } {
  if (at.length < 11) return {};
  const machine = { id: text(at, 6).slice(0, 64), boot_id: text(at, 7).slice(0, 128) };
  const claim = { machine, name: text(at, 8).slice(0, 255), rightful_boot: number(at, 9) };
  return { host: { claim, connected_to: text(at, 10) } };
}

function number(at: readonly unknown[], index: number): number {
  const value = at[index];
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw new RpcFrameError(
    `rpc frame kind ${String(at[0])}: element ${index} is ${String(value)}, expected a number`,
  );
}

function text(at: readonly unknown[], index: number): string {
  const value = at[index];
  if (typeof value === 'string') return value;
  throw new RpcFrameError(
    `rpc frame kind ${String(at[0])}: element ${index} is ${typeof value}, expected a string`,
  );
}
