/** Decides what `skein ha protect` does next for one guest. Pure. */
import type { ProtectionCause } from '../../../cluster/ha/protection.ts';
import type { ProtectStepKind as Step } from './protect-types.ts';

export interface Guest {
  readonly name: string;
  readonly uuid: string;
  readonly ctime: number;
  readonly can_migrate: boolean;
  readonly protection_cause: ProtectionCause;
  readonly protection_advice: string;
}

export interface Wishes {
  readonly all: boolean;
  readonly allow_restart: boolean;
  /** When the second host that runs guests joined, in Unix seconds. Before that, disks had to be local. */
  readonly second_host_s: number;
}

interface Verdict {
  /** A guest that is `skipped` is not meant to fail over, so it does not make the command fail. */
  readonly result: 'protected' | 'skipped' | 'unprotected';
  readonly reason: string;
  readonly restart_helps?: true;
}

const deliberate: readonly ProtectionCause[] = ['stopped', 'standby', 'policy', 'unsupported', 'tied-device'];

function withRestart({ name }: Guest, { allow_restart }: Wishes, step: Step): Step | Verdict {
  if (allow_restart) return step;
  return {
    result: 'unprotected',
    restart_helps: true,
    reason: `It cannot migrate, so it needs one restart. Run: skein ha protect --allow-restart ${name}`,
  };
}

export function nextStep(guest: Guest, wishes: Wishes): Step | Verdict {
  const { name, protection_cause: cause, protection_advice: reason } = guest;
  switch (cause) {
    case 'protected':
      return { result: 'protected', reason };
    case 'no-replica':
      return 'add-replica';
    case 'replica':
      return 'sync';
    case 'not-managed':
      return guest.can_migrate ? 'migrate' : withRestart(guest, wishes, 'restart');
    case 'local-disks':
      if (wishes.all && guest.ctime > wishes.second_host_s)
        return {
          result: 'skipped',
          reason: `Its local disks seem to be a choice, because another host existed when it was created. To mirror them: skein ha protect ${name}`,
        };
      return guest.can_migrate ? 'convert-live' : withRestart(guest, wishes, 'convert');
    default:
      return { result: wishes.all && deliberate.includes(cause) ? 'skipped' : 'unprotected', reason };
  }
}
