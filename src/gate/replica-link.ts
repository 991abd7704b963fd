/**
 * Connects the disk gate (the process that replicates the writes of mirrored disks) of a disk's primary node
 * to that of its secondary. Nothing is sent before the peer has proven that it has the expected key. The
 * connection is returned only after the secondary has accepted exactly this disk, its size, and its epoch
 * (the counter that fences outdated primaries).
 */
import { connect, type TLSSocket } from 'node:tls';
import { type BlockSum, keyedSum, sha256_sum } from '../drivers/mirror/gate/block-sums.ts';
import type { Backoff } from '../runtime/backoff.ts';
import { deadlineSignal } from '../runtime/deadline.ts';
import type { Env } from '../runtime/env.ts';
import { sleep } from '../runtime/sleep.ts';
import type { PrimarySpec } from './control-protocol.ts';
import { gate_limits } from './limits.ts';
import { preambleOf, type Refusal, readAnswer } from './preamble.ts';
import { receiveObject, sendObject } from './sockets.ts';
import { peerFingerprint, type TlsIdentity, tlsOptions } from './tls-identity.ts';

/** The secondary's gate was reached, and has refused the disk. */
export class LinkRefused extends Error {
  override readonly name = 'LinkRefused';
  readonly refusal: Refusal;
  constructor(refusal: Refusal) {
    super(`${refusal.code}: ${refusal.reason}`);
    this.refusal = refusal;
  }
}

export interface Search {
  readonly spec: PrimarySpec;
  readonly identity: TlsIdentity;
  readonly env: Env;
  /** The delay between two attempts. */
  readonly backoff: Backoff;
  /** Whether the first attempt is delayed too. */
  readonly pause_first: boolean;
  /** Ends the attempts to connect. */
  readonly signal: AbortSignal;
  onFailure(error: Error): void;
}

export interface Link {
  readonly socket: TLSSocket;
  /** Whether the secondary's gate offers block checksums. */
  readonly sums: boolean;
  /** The fastest checksum algorithm that both gates support. */
  readonly sum: BlockSum;
  /** Whether the secondary's gate offers to hand the connection over to native threads (fast-path.ts). */
  readonly fast_path: boolean;
}

/** Retries until it has a connection. It returns null if the signal is aborted first, and never rejects. */
export async function findReplica(search: Search): Promise<Link | null> {
  const { spec, identity, env, backoff, signal } = search;
  if (search.pause_first) await sleep(env, backoff.next(), signal);
  while (!signal.aborted) {
    const deadline = deadlineSignal(env, gate_limits.link_timeout_ms);
    try {
      return await openLink(spec, identity, AbortSignal.any([signal, deadline.signal]));
    } catch (error) {
      if (!signal.aborted) search.onFailure(error as Error);
    } finally {
      deadline.clear();
    }
    await sleep(env, backoff.next(), signal);
  }
  return null;
}

/** Returns a paused connection that is ready for NBD requests. The signal destroys it only until then. */
async function openLink(spec: PrimarySpec, identity: TlsIdentity, signal: AbortSignal): Promise<Link> {
  const { host, port, fingerprint } = spec.peer;
  const socket = connect({ host, port, ...tlsOptions(identity) });
  const abort = () => socket.destroy(new Error(String(signal.reason)));
  signal.addEventListener('abort', abort);
  try {
    await new Promise<void>((resolve, reject) => {
      // This listener stays, so that a later error does not crash the process. The `close` event then reports
      // the failure.
      socket.on('error', reject);
      socket.once('close', () => reject(new Error('the peer closed the connection')));
      socket.once('secureConnect', resolve);
    });
    socket.setNoDelay(true);
    socket.setKeepAlive(true, gate_limits.keep_alive_ms);
    const found = peerFingerprint(socket);
    if (found !== fingerprint)
      throw new Error(`the peer's fingerprint is ${found || 'missing'}, expected ${fingerprint}`);
    sendObject(socket, preambleOf(spec));
    const answer = await receiveObject(socket);
    const refusal = readAnswer(answer, spec.size_bytes);
    if (refusal !== null) throw new LinkRefused(refusal);
    signal.throwIfAborted();
    const sum = answer['keyed_sums'] === true ? keyedSum(socket) : sha256_sum;
    return { socket, sum, sums: answer['sums'] === true, fast_path: answer['fast_path'] === true };
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    signal.removeEventListener('abort', abort);
  }
}
