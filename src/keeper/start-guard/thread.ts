/**
 * The thread of the start guard, which protects guests while the node's agent starts under an older keeper
 * (the host's supervisor process). The keeper kills running HA-managed guests when the host's lease expires.
 * Until the agent has its first lease, this thread sends the keeper heartbeats, for at most
 * `agent_start_timeout_ms`, and pauses those guests at `pause_at_ms`. It only writes to the keeper; the agent
 * ignores the answers, and later thaws the guests.
 */
import { writeSync } from 'node:fs';
import { parentPort, workerData } from 'node:worker_threads';
import { whenSafeToHold } from '../../drivers/hypervisor/kvm/before-hold.ts';
import { guestName } from '../../drivers/hypervisor/kvm/guest-processes.ts';
import type { KeptProcess } from '../../drivers/process/types.ts';
import { encodeLine } from '../../runtime/json-lines.ts';
import { agent_start_timeout_ms } from '../agent-process.ts';
import { bootTimeMs } from '../boot-clock.ts';
import { prepareFreeze } from '../freezer.ts';
import type { KeeperInput } from '../keeper-protocol.ts';

export interface GuardOrder {
  readonly keeper_fd: number;
  /** The keeper's revision, which tells what it can do itself. */
  readonly revision: number;
  readonly data_dir: string;
  readonly run_dir: string;
  readonly pause_at_ms: number;
  readonly guests: readonly KeptProcess[];
}

const beat_ms = 1_000;
/** The agent numbers its own requests from 1, so it ignores replies with this id. */
const unused_id = 0;

const order = workerData as GuardOrder;

function send(line: KeeperInput): void {
  writeSync(order.keeper_fd, encodeLine(line));
}

/** The thread's `console` would wait for the main thread. */
function log(message: string, fields: Record<string, unknown>): void {
  const line = { time: new Date().toISOString(), level: 'warn', agent: 'agent', message, ...fields };
  try {
    writeSync(2, encodeLine(line));
  } catch {
    // A full disk must not end this thread before the other guests are paused.
  }
}

async function pause(guest: KeptProcess): Promise<void> {
  const name = guestName(guest);
  try {
    await whenSafeToHold(order.run_dir, guest, false, (fenced_io) => {
      if (order.revision === 1) prepareFreeze(order.data_dir, guest.name);
      send({ type: 'hold', id: unused_id, name: guest.name, ...(fenced_io && { fenced_io }) });
    });
    log('paused a guest: the agent has no lease yet', { guest: name });
  } catch (error) {
    log('cannot pause a guest while the agent starts', { guest: name, error: (error as Error).message });
  }
}

const pauseAll = (): Promise<unknown> => Promise.all(order.guests.map(pause));

const beats = setInterval(() => send({ type: 'beat' }), beat_ms);
// After this time the keeper judges the agent by its own heartbeats, so that it still replaces one that
// hangs.
const patience = setTimeout(() => clearInterval(beats), agent_start_timeout_ms);
const wait_ms = order.pause_at_ms - bootTimeMs();
const due = wait_ms > 0 ? setTimeout(pauseAll, wait_ms) : undefined;
if (due === undefined) await pauseAll();
// The main thread's message says that the agent has a lease. Only the timers are canceled. A pause that has
// begun is completed, because the agent would not notice a guest that is stopped but that the keeper has not
// frozen.
parentPort?.once('message', () => {
  for (const timer of [beats, patience, due]) clearTimeout(timer);
});
parentPort?.postMessage('running');
