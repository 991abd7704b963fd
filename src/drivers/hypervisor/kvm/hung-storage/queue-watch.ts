/**
 * Watches the requests of a guest that the kernel cannot show, because QEMU talks to the storage itself, as
 * it does to Ceph and Gluster. QEMU counts pending requests only in the queues of virtio devices. With any
 * other controller, a hang shows when the guest resets it, because QEMU then waits and stops answering.
 */
import { steadyMs } from '../../../process/steady-clock.ts';
import type { DriverError } from '../../../types.ts';
import type { Execute, StatsMonitor } from '../resources/block-stats.ts';
import { RequestAges } from './request-ages.ts';

const sample_ms = 10_000;
const while_waiting_ms = 2_000;
/** QEMU runs without privileges, so its answers must not decide how long the agent keeps asking. */
const max_devices = 512;
const max_queues = 1024;
const no_answer = 'no answer';

type Row = Readonly<Record<string, unknown>> | null;

/** QEMU refuses a queue that does not exist, and before version 7.2 the command itself. */
function unlessRefused(error: DriverError): null {
  if (error.code === 'timeout') throw error;
  return null;
}

/** Returns a text for each queue with pending requests. It changes when the queue completes one. */
async function waitingQueues(execute: Execute): Promise<readonly string[]> {
  // A guest that is paused for lack of space keeps its requests, but they do not hang.
  if (((await execute('query-status')) as Row)?.['status'] !== 'running') return [];
  // `x-query-virtio` would list the devices too, but it leaks memory in QEMU 7.2.
  const devices = await execute('qom-list', { path: '/machine/peripheral' });
  const found: string[] = [];
  for (const device of Array.isArray(devices) ? (devices as Row[]).slice(0, max_devices) : []) {
    const { name, type } = device ?? {};
    if (!/^child<virtio-(blk|scsi)-/.test(String(type))) continue;
    const path = `/machine/peripheral/${name}/virtio-backend`;
    for (let queue = 0; queue < max_queues; queue += 1) {
      const status = (await execute('x-query-virtio-queue-status', { path, queue }).catch(
        unlessRefused,
      )) as Row;
      if (!status) break;
      if (status['inuse']) found.push(`${path} ${queue} ${status['used-idx']}`);
    }
  }
  return found;
}

export class QueueWatch {
  readonly #monitor: StatsMonitor;
  readonly #ages = new RequestAges();
  #waiting: readonly string[] = [];
  #asked_ms = Number.NEGATIVE_INFINITY;
  #is_asking = false;
  #is_answered = true;
  /** How often QEMU has answered. */
  answers = 0;

  constructor(monitor: StatsMonitor) {
    this.#monitor = monitor;
  }

  /** Returns how long a queue has made no progress. Call it regularly; it asks QEMU in the background. */
  waitedMs(): number {
    const now_ms = steadyMs();
    if (now_ms - this.#asked_ms >= (this.#ages.oldest_ms > 0 ? while_waiting_ms : sample_ms)) {
      this.#asked_ms = now_ms;
      if (!this.#is_answered) this.#ages.sample(now_ms, [...this.#waiting, no_answer]);
      if (!this.#is_asking) void this.#ask();
    }
    return this.#ages.oldest_ms;
  }

  async #ask(): Promise<void> {
    this.#is_asking = true;
    this.#is_answered = false;
    const waiting = await this.#monitor.ask(waitingQueues);
    this.#is_asking = false;
    if (waiting === null) return;
    this.#is_answered = true;
    this.answers += 1;
    this.#waiting = waiting;
    this.#ages.sample(steadyMs(), waiting);
  }
}
