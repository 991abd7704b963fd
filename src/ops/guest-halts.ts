/**
 * Pure functions that explain why a guest is paused or hung although its process exists, and how it can be
 * resumed.
 */
import type { StateView } from '../config/api.ts';
import { autorepairPolicy } from '../config/ha/protected.ts';
import { isWatcherPaused } from '../config/ha/watcher-pause.ts';
import type { Instance } from '../config/model.ts';
import type { GuestHalt } from '../drivers/hypervisor/types.ts';

interface HaltTraits {
  /** The explanation. It continues a sentence that begins with the name of the instance. */
  readonly text: string;
  /**
   * The node resumes the guest after this time. If undefined, the node does not, and whatever paused the
   * guest is expected to resume it.
   */
  readonly resume_after_s?: number;
  /** The subcommand of `skein instance` that makes the guest run if nothing else does. */
  readonly remedy: 'startup' | 'reboot';
}

const halts: Readonly<Record<GuestHalt, HaltTraits>> = {
  monitor: { text: "was paused through QEMU's monitor", resume_after_s: 60, remedy: 'startup' },
  debugger: { text: 'was paused by a debugger', resume_after_s: 60, remedy: 'startup' },
  signal: {
    text: 'is paused because a signal has stopped its process',
    resume_after_s: 60,
    remedy: 'startup',
  },
  sleep: { text: 'has suspended itself to RAM', resume_after_s: 5, remedy: 'startup' },
  freeze: {
    text: 'is paused because its watchdog ran out while it was frozen',
    resume_after_s: 0,
    remedy: 'startup',
  },
  start: { text: 'was started paused', remedy: 'startup' },
  disk: { text: 'is paused because a disk request has failed', remedy: 'reboot' },
  skein: { text: 'is paused for fencing or for an operation on its disks', remedy: 'reboot' },
  migration: { text: 'is paused by a migration', remedy: 'reboot' },
  'state-transfer': { text: 'is paused while QEMU saves or loads its state', remedy: 'reboot' },
  'no-answer': { text: "may be hung, because QEMU's monitor is busy or does not answer", remedy: 'reboot' },
  // The node cannot resume this guest, so it ends the process instead.
  deadlock: {
    text: 'is hung, because QEMU neither answers nor runs its CPUs',
    resume_after_s: 10,
    remedy: 'reboot',
  },
  unknown: { text: 'is paused for a reason that this release does not know', remedy: 'reboot' },
};

/** A node of a later release may report other halts. */
const traitsOf = (halt: GuestHalt): HaltTraits => halts[halt] ?? halts.unknown;

export const haltText = (halt: GuestHalt): string => traitsOf(halt).text;

type State = Pick<StateView, 'get'>;

function isRepairOff(state: State, instance: Instance, time: number): boolean {
  const cluster = state.get('cluster', 'cluster');
  if (cluster === undefined || isWatcherPaused(cluster.tags, time)) return true;
  const node = state.get('nodes', instance.owner.node) ?? null;
  const group = (node && state.get('groups', node.group)) ?? null;
  return autorepairPolicy(cluster, group, instance, time, node) === 'off';
}

/**
 * Returns after how many seconds the node resumes the halted guest, or null if it does not resume it.
 * @param time Unix seconds.
 */
export function resumeDelayS(state: State, instance: Instance, halt: GuestHalt, time: number): number | null {
  // Skein itself causes a `freeze` halt, so the guest is resumed from it even if automatic repair is off.
  if (halt !== 'freeze' && isRepairOff(state, instance, time)) return null;
  return traitsOf(halt).resume_after_s ?? null;
}

/** What happens next, or what the administrator can do. It starts in lower case and has no full stop. */
export function haltRemedy(state: State, instance: Instance, halt: GuestHalt, time: number): string {
  const { remedy, resume_after_s } = traitsOf(halt);
  const command = `skein instance ${remedy} ${instance.name}`;
  if (remedy === 'reboot') return `if that lasts and the guest does not work, restart it: ${command}`;
  if (resume_after_s === undefined) return `to resume it: ${command}`;
  return resumeDelayS(state, instance, halt, time) === null
    ? `automatic repair is off or suspended, so it stays paused; to resume it: ${command}`
    : `its node resumes it after ${resume_after_s} s; to resume it now: ${command}`;
}
