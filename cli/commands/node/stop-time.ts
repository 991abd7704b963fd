/**
 * Fits the preparation of a host's shutdown into systemd's stop timeout. After that timeout, systemd kills
 * the service and its guests.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { longest_service_moves_ms } from '../../../src/config/ha/ha-parameters.ts';
import type { Session } from '../../runtime/session.ts';

/**
 * How long systemd waits for the service to stop. It must match `TimeoutStopSec` in scripts/skeind.service.
 */
export const unit_timeout_s = 600;
/** The part of the stop timeout that is reserved for waiting for the leader and for other hosts. */
const waits_s = 180;
const ask_timeout_ms = 10_000;

interface Limits {
  readonly time_limit?: number;
  readonly shutdown_timeout?: number;
}

async function configuredLimit(session: Session): Promise<number> {
  const question = { resource: 'cluster', fields: ['ha'], stale: true } as const;
  // Ignore errors, because the shutdown must be attempted even if this query fails.
  const answer = await session.call('query', question, { timeout_ms: ask_timeout_ms }).catch(() => null);
  const { host_shutdown_ms = 300_000 } = (answer?.rows[0]?.['ha'] ?? {}) as { host_shutdown_ms?: number };
  return Math.ceil(host_shutdown_ms / 1000);
}

/**
 * Asks systemd to extend the stop timeout, and returns whether that worked. Node.js cannot write to systemd's
 * datagram socket, so `systemd-notify` is used. It sends the message on behalf of its parent process, which
 * the unit permits.
 */
function askForTime({ terminal }: Session, seconds: number): Promise<boolean> {
  const options = { env: terminal.env, timeout: ask_timeout_ms };
  return promisify(execFile)('systemd-notify', [`EXTEND_TIMEOUT_USEC=${seconds * 1e6}`], options).then(
    () => true,
    () => false,
  );
}

/**
 * Asks systemd for the time that the shutdown needs. If that much is not available, the returned limits allow
 * less time for moving guests.
 */
export async function fitStopTime(session: Session, limits: Limits): Promise<Limits> {
  if (!session.terminal.env['NOTIFY_SOCKET']) return limits;
  const wanted_s = limits.time_limit ?? (await configuredLimit(session));
  const rest_s = (limits.shutdown_timeout ?? 120) + waits_s;
  if (wanted_s + rest_s <= unit_timeout_s) return limits;
  const most_s = Math.min(wanted_s, longest_service_moves_ms / 1000);
  const is_extended = await askForTime(session, most_s + rest_s);
  const time_limit = is_extended ? most_s : Math.max(0, unit_timeout_s - rest_s);
  if (time_limit < wanted_s)
    session.terminal.err(
      `WARNING: guests have ${time_limit} s to move instead of ${wanted_s} s, because systemd does not wait longer\n`,
    );
  return { ...limits, time_limit };
}
