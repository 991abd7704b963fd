/**
 * The real clock, randomness and logging, created once per process and passed to everything else. The clock
 * is Linux boot time, which includes suspended time, as leases require (docs/internals/fencing.md, "Clocks").
 */

import { randomBytes, randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync } from 'node:fs';
import { redactSecrets } from '../text/redact.ts';
import type { Env, LogLevel } from './env.ts';
import { fatalStatus } from './fatal-error.ts';
import { realAfter } from './real-after.ts';

const reread_ms = 1000;
/** `Date.now` counts whole milliseconds, so a smaller difference means nothing. */
const wall_step_ms = 2;

const level_rank: Record<LogLevel, number> = { debug: 0, info: 1, warn: 2, error: 3 };

/**
 * `/proc/uptime` includes suspended time, but has a resolution of 10 ms. The monotonic clock is precise, but
 * stops during a suspend. Their true difference only grows, so this clock adds the largest difference seen to
 * the monotonic clock.
 *
 * Reading the file is expensive, and a suspend also moves the wall clock. The file is therefore read only
 * when the wall clock has moved against the monotonic clock, and at least once a second in case setting the
 * wall clock has hidden a suspend.
 */
export function bootClock(): () => number {
  const fd = openSync('/proc/uptime', 'r');
  const buffer = Buffer.alloc(64);
  let offset_ms = Number.NEGATIVE_INFINITY;
  let read_at_ms = Number.NEGATIVE_INFINITY;
  let wall_offset_ms = 0;
  process.once('exit', () => closeSync(fd));
  return () => {
    const monotonic_ms = performance.now();
    const wall_ms = Date.now() - monotonic_ms;
    if (monotonic_ms - read_at_ms < reread_ms && Math.abs(wall_ms - wall_offset_ms) < wall_step_ms)
      return monotonic_ms + offset_ms;
    const length = readSync(fd, buffer, 0, buffer.length, 0);
    const uptime_ms = Number.parseFloat(buffer.toString('latin1', 0, length)) * 1000;
    read_at_ms = performance.now();
    wall_offset_ms = wall_ms;
    offset_ms = Math.max(offset_ms, uptime_ms - read_at_ms);
    return read_at_ms + offset_ms;
  };
}

/**
 * @param name The name of the agent, which appears in every log line.
 * @param copy Receives each line that is written to standard error.
 */
export function createRealEnv(name: string, minimum: LogLevel = 'info', copy?: (line: string) => void): Env {
  const now_ms = bootClock();
  const log: Env['log'] = (level, message, fields) => {
    if (level_rank[level] < level_rank[minimum]) return;
    const line = JSON.stringify({
      time: new Date().toISOString(),
      level,
      agent: name,
      ...redactSecrets({ message, ...fields }),
    });
    process.stderr.write(`${line}\n`);
    copy?.(line);
  };
  return {
    now_ms,
    wall_s: () => Date.now() / 1000,
    after: realAfter,
    random: () => Math.random(),
    uuid: () => randomUUID(),
    secret: (length) => randomBytes(length),
    log,
    fatal(reason, cause) {
      log('error', 'fatal', { reason });
      process.exit(fatalStatus(cause));
    },
  };
}
