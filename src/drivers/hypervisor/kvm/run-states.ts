/** What each run state of QEMU 7.2 to 10 (`RunState` in its QAPI schema) means for Skein. Pure. */
import type { GuestInfo } from '../types.ts';

export type Meaning = Pick<GuestInfo, 'state' | 'crash' | 'halt'>;

interface RunState extends Meaning {
  /**
   * True if the CPUs can resume without a command in this state. `stop` does not prevent that (QEMU 7.2,
   * `do_vm_stop`).
   */
  readonly goes_on?: true;
}

const run_states: Readonly<Record<string, RunState>> = {
  running: { state: 'running' },
  // If no job is working on the start, automatic repair completes it.
  prelaunch: { state: 'starting' },
  // If no migration is waiting for such a process, the lease guard kills it.
  inmigrate: { state: 'paused', halt: 'migration' },
  'finish-migrate': { state: 'paused', halt: 'migration', goes_on: true },
  postmigrate: { state: 'paused', halt: 'migration' },
  colo: { state: 'paused', halt: 'migration', goes_on: true },
  'save-vm': { state: 'paused', halt: 'state-transfer', goes_on: true },
  'restore-vm': { state: 'paused', halt: 'state-transfer', goes_on: true },
  'io-error': { state: 'paused', halt: 'disk' },
  paused: { state: 'paused', halt: 'skein' },
  debug: { state: 'paused', halt: 'debugger' },
  suspended: { state: 'paused', halt: 'sleep', goes_on: true },
  // The host ends these processes, and repair then starts the guest again.
  shutdown: { state: 'shutdown' },
  'guest-panicked': { state: 'shutdown', crash: 'panic' },
  watchdog: { state: 'shutdown', crash: 'watchdog' },
  'internal-error': { state: 'shutdown', crash: 'internal-error' },
};

/** Facts about a guest that QEMU's run state does not show. */
export interface Circumstances {
  /** It was started with its CPUs stopped on purpose. */
  readonly started_paused?: boolean;
  /** Skein has not paused it since it last ran. */
  readonly left_running?: boolean;
  /** Its process was frozen while its watchdog was counting. */
  readonly was_frozen?: boolean;
}

/**
 * Returns what a run state means for Skein. An unknown state, as from a later QEMU, counts as a pause, which
 * is reported and left alone.
 */
export function meaningOf(status: string, known: Circumstances = {}): Meaning {
  if (status === 'prelaunch' && known.started_paused) return { state: 'paused', halt: 'start' };
  if (status === 'paused' && known.left_running) return { state: 'paused', halt: 'monitor' };
  if (status === 'watchdog' && known.was_frozen) return { state: 'paused', halt: 'freeze' };
  const { goes_on: _goes_on, ...meaning } = run_states[status] ?? { state: 'paused', halt: 'unknown' };
  return meaning;
}

export const goesOnByItself = (status: string): boolean => run_states[status]?.goes_on === true;

/** Whether the guest has powered off or crashed, and only its process is left. */
export const hasEnded = (status: string): boolean => run_states[status]?.state === 'shutdown';
