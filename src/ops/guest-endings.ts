/**
 * Pure functions that describe why a guest ended when no job stopped it. The guest's node reports the cause
 * until the guest runs again. The repair job stores it in its reason trail, which is replicated and which
 * every release accepts. None of this data comes from the guest itself.
 */
import type { Instance, Job } from '../config/model.ts';
import type { GuestCrash } from '../drivers/hypervisor/types.ts';

export type GuestEnding =
  | { readonly cause: GuestCrash | 'power-off' | 'out-of-memory' | 'fencing' }
  | { readonly cause: 'signal'; readonly signal: string }
  | { readonly cause: 'exit'; readonly code: number };

export type ReportedEnding = GuestEnding & { readonly uuid: string; readonly epoch: number };

/** An ending in words. The text is a clause about the guest, such as "its kernel panicked". */
export interface DescribedEnding {
  readonly cause: string;
  readonly text: string;
}

function endingText(ending: GuestEnding): string {
  switch (ending.cause) {
    case 'power-off':
      return 'it shut itself down';
    case 'panic':
      return 'its kernel panicked';
    case 'watchdog':
      return 'it stopped responding, and its watchdog fired';
    case 'internal-error':
      return 'QEMU stopped it with an internal error';
    case 'out-of-memory':
      return 'its node ran out of memory, and the OOM killer ended its process with SIGKILL';
    case 'fencing':
      return 'Skein fenced it with SIGKILL';
    case 'signal':
      return `its process was killed by the signal ${ending.signal}`;
    case 'exit':
      return `its process exited with status ${ending.code}`;
    default:
      return 'its node runs a later release, which reports a cause that this one does not know';
  }
}

/**
 * Returns why the guest ended, if its node has reported that for the instance's current epoch (a counter of
 * its ownership changes).
 * @param report The report of the instance's node.
 */
export function reportedEnding(
  { uuid, owner }: Instance,
  report: { readonly endings?: readonly ReportedEnding[] } | undefined,
): DescribedEnding | undefined {
  const ending = report?.endings?.find((each) => each.uuid === uuid && each.epoch === owner.epoch);
  return ending && { cause: ending.cause, text: endingText(ending) };
}

const source_prefix = 'skein:guest-ended:';

/** The entries to add to the reason trail of a repair job. */
export function endingReasons(ending: DescribedEnding | undefined, time_ns: number): Job['reason'] {
  return ending ? [[`${source_prefix}${ending.cause}`, ending.text, time_ns]] : [];
}

export function recordedEnding({ ops, reason }: Job): DescribedEnding | undefined {
  if (ops[0]?.input['skein_repair'] !== true) return undefined;
  const entry = reason.find(([source]) => source.startsWith(source_prefix));
  return entry && { cause: entry[0].slice(source_prefix.length), text: entry[1] };
}
