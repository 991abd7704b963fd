/**
 * Chooses the QEMU binary and the accelerator for a guest. KVM is tested again on each use for as long as it
 * fails.
 */
import { mkdir } from 'node:fs/promises';
import { basename } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { findProgram, missingProgram } from '../../../process/program-path.ts';
import { DriverError } from '../../../types.ts';
import type { Accelerator, GuestSpec } from '../../types.ts';
import { probeAccelerator } from './accel-probe.ts';

export interface QemuChoice {
  /** The emulator's absolute path; rejects with `missing-program`. */
  qemu(hvparams: GuestSpec['hvparams']): Promise<string>;
  /** Rejects with `unsupported` when the guest insists on KVM and it does not work. */
  accelerator(qemu: string, hvparams: GuestSpec['hvparams']): Promise<Accelerator>;
  /**
   * Returns the last result for the default emulator without running a test, or undefined if none has
   * finished yet.
   */
  known(): Accelerator | undefined;
}

/**
 * Ganeti's default for `kvm_path`. It is a wrapper script on some systems and missing on others, so Skein
 * uses the emulator itself instead.
 */
const default_kvm_path = '/usr/bin/kvm';
const emulator = 'qemu-system-x86_64';

/**
 * How long a caller waits for a new test of KVM after an earlier test failed. A KVM that works finishes the
 * test sooner.
 */
const retry_timeout_ms = 2_000;

export async function findQemu(hvparams: GuestSpec['hvparams']): Promise<string> {
  const configured = hvparams.kvm_path;
  const wanted = typeof configured === 'string' && configured !== '' ? configured : default_kvm_path;
  const found = await findProgram(wanted === default_kvm_path ? emulator : wanted);
  if (found !== null) return found;
  if (wanted === default_kvm_path) throw missingProgram(emulator);
  const hint = 'correct kvm_path, or install the Debian package qemu-system-x86';
  throw new DriverError(
    'missing-program',
    `hypervisor parameter kvm_path="${wanted}": no such program`,
    hint,
  );
}

/** Creates a {@link QemuChoice}. Any `accel` other than `auto` is used without a test. */
export function createQemuChoice(
  run_dir: string,
  accel: 'auto' | 'kvm' | 'tcg',
  emulation_allowed = false,
): QemuChoice {
  const running = new Map<string, Promise<Accelerator>>();
  const answers = new Map<string, Accelerator>();

  async function tryNow(qemu: string): Promise<Accelerator> {
    try {
      await mkdir(run_dir, { recursive: true, mode: 0o700 });
      const answer = await probeAccelerator({ qemu, run_dir, emulation_allowed });
      answers.set(qemu, answer);
      return answer;
    } finally {
      running.delete(qemu);
    }
  }

  async function probe(qemu: string): Promise<Accelerator> {
    const last = answers.get(qemu);
    if (last !== undefined && (last.accel === 'kvm' || emulation_allowed)) return last;
    const begun = running.get(qemu) ?? tryNow(qemu);
    running.set(qemu, begun);
    if (last === undefined) return await begun;
    // On a host where KVM hangs, a start must not wait for the whole test again. The test continues in the
    // background, and the next start uses its result.
    return await Promise.race([begun, setTimeout(retry_timeout_ms, last, { ref: false })]);
  }

  return {
    known: () =>
      accel === 'auto'
        ? [...answers].find(([qemu]) => basename(qemu) === emulator)?.[1]
        : { accel, reason: 'configured' },

    qemu: findQemu,

    async accelerator(qemu, hvparams) {
      const wanted = hvparams.kvm_flag === 'disabled' ? 'tcg' : accel;
      const answer: Accelerator =
        wanted === 'auto' ? await probe(qemu) : { accel: wanted, reason: 'configured' };
      if (hvparams.kvm_flag === 'enabled' && answer.accel !== 'kvm') {
        const message = `hypervisor parameter kvm_flag="enabled" requires KVM: ${answer.reason}`;
        throw new DriverError(
          'unsupported',
          message,
          'set kvm_flag="" to run without hardware virtualization',
        );
      }
      return answer;
    },
  };
}
