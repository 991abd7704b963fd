/**
 * Fits the preparation of a host's shutdown into systemd's stop timeout. After that timeout, systemd kills
 * the service and its guests.
 */
import { execFile } from 'node:child_process';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { hostShutdownMs, longest_service_moves_ms } from '../../../src/config/ha/ha-parameters.ts';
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
  return Math.ceil(hostShutdownMs((answer?.rows[0]?.['ha'] ?? {}) as { host_shutdown_ms?: number }) / 1000);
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
 * Runs `stop` while a drop-in of the unit has the longer timeout. `systemctl daemon-reload`, which any
 * package may run, makes systemd forget an extension and count from the unit's timeout again.
 */
async function survivingReloads<T>(
  session: Session,
  notify_socket: string,
  seconds: number,
  stop: () => Promise<T>,
): Promise<T> {
  // The socket is in systemd's runtime directory. Of several drop-ins, the last name wins.
  const drop_in = join(dirname(notify_socket), 'system/skeind.service.d/zz-stop-time.conf');
  const warn = ({ message }: Error): void =>
    session.terminal.err(`WARNING: cannot change the stop timeout of the unit: ${message}\n`);
  await mkdir(dirname(drop_in), { recursive: true })
    .then(() => writeFile(drop_in, `[Service]\nTimeoutStopSec=${seconds}s\n`, { mode: 0o644 }))
    .catch(warn);
  try {
    return await stop();
  } finally {
    await rm(drop_in, { force: true }).catch(warn);
  }
}

/**
 * Asks systemd for the time that the shutdown needs, and runs `stop`. If that much is not available, `stop`
 * gets limits that allow less time for moving guests.
 */
export async function withStopTime<T>(
  session: Session,
  limits: Limits,
  stop: (limits: Limits) => Promise<T>,
): Promise<T> {
  const notify_socket = session.terminal.env['NOTIFY_SOCKET'];
  if (!notify_socket) return await stop(limits);
  const wanted_s = limits.time_limit ?? (await configuredLimit(session));
  const rest_s = (limits.shutdown_timeout ?? 120) + waits_s;
  if (wanted_s + rest_s <= unit_timeout_s) return await stop(limits);
  const most_s = Math.min(wanted_s, longest_service_moves_ms / 1000);
  return await survivingReloads(session, notify_socket, most_s + rest_s, async () => {
    const is_extended = await askForTime(session, most_s + rest_s);
    const time_limit = is_extended ? most_s : Math.max(0, unit_timeout_s - rest_s);
    if (time_limit < wanted_s)
      session.terminal.err(
        `WARNING: guests have ${time_limit} s to move instead of ${wanted_s} s, because systemd does not wait longer\n`,
      );
    return await stop({ ...limits, time_limit });
  });
}
