/**
 * Maps each run state of QEMU 7.2 to 10 (`RunState` in its QAPI schema) to the guest state that Skein
 * reports. This module does no I/O.
 */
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
  // QEMU has not run the guest yet. If no job is working on the start, the cluster's automatic repair
  // completes it.
  prelaunch: { state: 'starting' },
  // QEMU is waiting for an incoming migration. If no such migration is under way, the node's periodic check
  // of its guests (lease/guard.ts) kills the process.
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
  // In these states the guest has powered off or crashed. The host ends the process, and the cluster's
  // automatic repair may then start the guest again.
  shutdown: { state: 'shutdown' },
  'guest-panicked': { state: 'shutdown', crash: 'panic' },
  watchdog: { state: 'shutdown', crash: 'watchdog' },
  'internal-error': { state: 'shutdown', crash: 'internal-error' },
};

/** Facts about a guest that QEMU's run state does not show. */
export interface Circumstances {
  /** True if the guest was started with its CPUs stopped on purpose. */
  readonly started_paused?: boolean;
  /**
   * True if Skein has not paused the guest since it last let it run. A pause then comes from somebody else.
   */
  readonly left_running?: boolean;
  /**
   * True if the guest's process was frozen while its watchdog was counting. An expired watchdog then does not
   * mean that the guest has crashed.
   */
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
