/**
 * The block node to which a mirror job writes (docs/internals/mirror.md, "Space"). It is an NBD connection to
 * the disk gate, the local process that forwards the writes to the secondary replica.
 *
 * The node is always created without `discard=unmap`, because a job that starts with that option first zeroes
 * the whole secondary replica. The node gets the option once the job runs. QEMU then no longer counts holes
 * against the job's speed limit, may pass on zeros as holes, and may pass on discards.
 */
import { max_payload_bytes } from '../../../mirror/gate/nbd-wire.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import type { BlockOptions } from '../../../storage/without-fua.ts';
import { DriverError } from '../../../types.ts';
import { command_timeout_ms, pause } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';

/**
 * The longest reconnect delay that QEMU accepts. The gate, not a timeout in QEMU, decides when to give up on
 * a replica.
 */
const reconnect_delay_s = 4_294_967_295;
const poll_ms = 5;

export const gateNode = (path: string, name: string): BlockOptions => ({
  driver: 'nbd',
  server: { type: 'unix', path },
  export: name,
  'reconnect-delay': reconnect_delay_s,
});

/**
 * Wraps the gate's node so that large discards are split. The gate's fast path accepts none above
 * `max_payload_bytes`, and a long discard would look like a stalled secondary.
 */
export const withBoundedDiscards = (gate: BlockOptions): BlockOptions => ({
  driver: 'blkdebug',
  'max-discard': max_payload_bytes,
  image: { ...gate, discard: 'unmap' },
});

/**
 * Waits until the gate has answered a request of the job, which proves that the job has already decided what
 * to copy. Returns false if the job has ended.
 */
async function awaitFirstAnswer(client: QmpClient, name: unknown): Promise<boolean> {
  for (const deadline_ms = steadyMs() + command_timeout_ms; steadyMs() < deadline_ms; await pause(poll_ms)) {
    const jobs = await client.execute('query-block-jobs', undefined, command_timeout_ms);
    const job = (jobs as readonly Readonly<Record<string, unknown>>[]).find(({ device }) => device === name);
    if (job === undefined) return false;
    if (job['ready'] === true || job['io-status'] !== 'ok' || job['offset'] !== 0) return true;
  }
  throw new DriverError(
    'timeout',
    `the mirror job ${name} did not begin within ${command_timeout_ms / 1000} s`,
  );
}

/**
 * Reopens the target node with `discard=unmap` once its job is under way. QEMU flushes the node for this, so
 * the call fails if the gate is of version 0.2.0 and is answering with errors (its mode `release`).
 * @param target The options with which the node was created. Its job has the same name.
 * @param detects_zeros Whether written zeros become holes.
 */
export async function allowHoles(
  client: QmpClient,
  target: BlockOptions,
  detects_zeros: boolean,
): Promise<void> {
  if (!(await awaitFirstAnswer(client, target['node-name']))) return;
  const options = [{ ...target, discard: 'unmap', ...(detects_zeros && { 'detect-zeroes': 'unmap' }) }];
  await client.execute('blockdev-reopen', { options }, command_timeout_ms);
}
