/**
 * Decides which commands may change the mode of a mirrored disk in the primary's disk gate, the process that
 * replicates its writes (docs/internals/mirror.md). The mode `release` lets the guest write without its
 * secondary replica. It is given for one epoch of the disk, a counter that rises when a replica goes out of
 * sync. Leaving that mode withdraws the release. It is then never accepted again for that epoch or a lower
 * one, so a delayed command cannot stop the mirroring to a replica that is in sync again. This file does no
 * I/O.
 */
import { CommandError, type Mode } from './control-protocol.ts';

export interface ReleaseState {
  readonly mode: Mode;
  /** The epoch of the release in effect; 0 in the other modes. */
  readonly released_epoch: number;
  /** The highest epoch whose release was withdrawn, or 0 if there is none. */
  readonly withdrawn_epoch: number;
}

export function initialRelease(withdrawn_epoch: number): ReleaseState {
  return { mode: 'relay', released_epoch: 0, withdrawn_epoch };
}

/**
 * Returns the state after a command for `epoch`.
 * @throws {@link CommandError} if that epoch is outdated or withdrawn
 */
export function changeMode(state: ReleaseState, mode: Mode, epoch: number, disk_epoch: number): ReleaseState {
  const known = Math.max(disk_epoch, state.released_epoch);
  if (epoch < known) throw new CommandError(`mode ${mode}: epoch is ${epoch}, expected at least ${known}`);
  if (mode !== 'release')
    return {
      mode,
      released_epoch: 0,
      withdrawn_epoch: Math.max(state.withdrawn_epoch, state.released_epoch),
    };
  if (epoch <= state.withdrawn_epoch)
    throw new CommandError(
      `mode release: epoch is ${epoch}, expected more than ${state.withdrawn_epoch}, which was withdrawn`,
    );
  return { ...state, mode, released_epoch: epoch };
}

/**
 * Adopts a withdrawal that the agent has stored, and that this gate may not know of.
 * @throws {@link CommandError} if it covers the release that is in effect
 */
export function raiseWithdrawn(state: ReleaseState, withdrawn_epoch: number): ReleaseState {
  if (state.mode === 'release' && withdrawn_epoch >= state.released_epoch)
    throw new CommandError(
      `withdrawn_epoch is ${withdrawn_epoch}, expected less than ${state.released_epoch}, which is released: set mode relay or hold first`,
    );
  return { ...state, withdrawn_epoch: Math.max(state.withdrawn_epoch, withdrawn_epoch) };
}
