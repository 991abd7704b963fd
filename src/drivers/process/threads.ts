/**
 * Reads the state of a process's threads. It uses only /proc, so it does not block even if the threads are
 * waiting for storage that hangs.
 */
import { readdirSync, readFileSync } from 'node:fs';

export interface Thread {
  readonly id: number;
  /** A letter of proc(5), such as R for running and D for an uninterruptible wait. */
  readonly state: string;
  /** True if the thread is exiting or has SIGKILL pending, so that it never returns to user space. */
  readonly is_dying: boolean;
}

/** PF_EXITING among a thread's flags. */
const exiting_flag = 0x4;
const sigkill_bit = 1 << 8;

function unlessGone<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return null;
    throw error;
  }
}

export function readThread(pid: number, id: number): Thread | null {
  const text = unlessGone(() => readFileSync(`/proc/${pid}/task/${id}/stat`, 'latin1'));
  if (text === null) return null;
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const is_dying = (Number(fields[6]) & exiting_flag) !== 0 || (Number(fields[28]) & sigkill_bit) !== 0;
  return { id, state: fields[0] ?? '?', is_dying };
}

export function readThreads(pid: number): readonly Thread[] {
  const ids = unlessGone(() => readdirSync(`/proc/${pid}/task`)) ?? [];
  return ids.flatMap((id) => readThread(pid, Number(id)) ?? []);
}

/** Whether the process can never run its own code again, but cannot exit either. */
export function isStuck(threads: readonly Thread[]): boolean {
  // A thread that is on a processor may not have noticed the signal yet.
  const is_halted = threads.every(({ state, is_dying }) => is_dying && state !== 'R');
  return is_halted && threads.some(({ state }) => state !== 'Z' && state !== 'X');
}
