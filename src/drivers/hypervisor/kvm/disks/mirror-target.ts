/**
 * The block node to which a mirror job writes (docs/internals/mirror.md, "Space").
 *
 * It is always created without `discard=unmap`, because a job that starts with it zeroes the whole secondary
 * first. It gets that option once the job runs. QEMU then no longer counts holes against the job's speed
 * limit, and may pass on zeros as holes, and discards.
 */
import { max_payload_bytes } from '../../../mirror/gate/nbd-wire.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import type { BlockOptions } from '../../../storage/without-fua.ts';
import { DriverError } from '../../../types.ts';
import { command_timeout_ms, pause } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';

/** The longest that QEMU knows: the gate decides, not a clock. */
const reconnect_delay_s = 4_294_967_295;
const poll_ms = 5;

export const gateNode = (path: string, name: string): BlockOptions => ({
  driver: 'nbd',
  server: { type: 'unix', path },
  export: name,
  'reconnect-delay': reconnect_delay_s,
});

/**
 * Divides discards, because the fast path takes no larger ones, and a long one would look like a stalled
 * secondary.
 */
export const withBoundedDiscards = (gate: BlockOptions): BlockOptions => ({
  driver: 'blkdebug',
  'max-discard': max_payload_bytes,
  image: { ...gate, discard: 'unmap' },
});

/** Returns false if the job has ended. Any answer of the gate proves that the job has chosen what to copy. */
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
 * QEMU flushes the node for this, so it fails under a released gate of version 0.2.0.
 * @param target the options with which the node was created. Its job has the same name.
 * @param detects_zeros whether written zeros become holes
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
