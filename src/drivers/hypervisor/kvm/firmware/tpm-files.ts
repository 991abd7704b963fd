/**
 * The files that the agent, QEMU, swtpm (the TPM emulator) and the relay between QEMU and swtpm
 * (tpm-relay.ts) share while a guest with a TPM runs.
 */
import { join } from 'node:path';

export interface TpmFiles {
  /**
   * The TPM's directory, which exists only for a guest with a TPM. The guest's user can write to it, so the
   * agent reads nothing from it.
   */
  readonly directory: string;
  /** QEMU's socket for swtpm's control protocol. */
  readonly control: string;
  /** The socket of QEMU's NBD export of the disk that stores the TPM's state. */
  readonly disk: string;
  /** The permanent state. swtpm chooses this name. */
  readonly state: string;
  /** A marker file that exists while a TPM command is executed or its result is saved. */
  readonly busy: string;
  /** A marker file that exists once the state's disk has returned an error. */
  readonly failed: string;
}

/**
 * Socket paths have a length limit, so these are no longer than the longest other socket path in the guest's
 * directory.
 */
export function tpmFiles(guest_directory: string): TpmFiles {
  const directory = join(guest_directory, 'tpm');
  const at = (name: string): string => join(directory, name);
  return {
    directory,
    control: at('ctrl'),
    disk: at('disk'),
    state: at('tpm2-00.permall'),
    busy: at('busy'),
    failed: at('failed'),
  };
}
