/**
 * In which mode a disk's gate is, and which commands may change that (docs/internals/mirror.md). A release is an
 * epoch's: once withdrawn it is never accepted again, for that epoch or a lower one. Pure.
 */
import { CommandError, type Mode } from './control-protocol.ts';

export interface ReleaseState {
  readonly mode: Mode;
  /** The epoch of the release in effect; 0 in the other modes. */
  readonly released_epoch: number;
  /** The highest epoch whose release was withdrawn; 0: none. */
  readonly withdrawn_epoch: number;
}

export function initialRelease(withdrawn_epoch: number): ReleaseState {
  return { mode: 'relay', released_epoch: 0, withdrawn_epoch };
}

/** The state after a command given under `epoch`. @throws {@link CommandError} when it comes too late. */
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

/** The state when somebody remembers a withdrawal that we may not know of. @throws {@link CommandError} if it is of the release in effect. */
export function raiseWithdrawn(state: ReleaseState, withdrawn_epoch: number): ReleaseState {
  if (state.mode === 'release' && withdrawn_epoch >= state.released_epoch)
    throw new CommandError(
      `withdrawn_epoch is ${withdrawn_epoch}, expected less than ${state.released_epoch}, which is released: set mode relay or hold first`,
    );
  return { ...state, withdrawn_epoch: Math.max(state.withdrawn_epoch, withdrawn_epoch) };
}
