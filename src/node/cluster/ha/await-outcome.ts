/**
 * Waits until the outcome of a proposal that depends on a node's failure is certain. Meanwhile the caller
 * "bars" the node: it grants the node no lease (docs/internals/fencing.md, rule 4 for the leader).
 *
 * The bar is released when the proposal was applied, was refused, or never entered the Raft log. The outcome
 * can stay unknown while this node still leads, for example if a disk hangs. An empty entry is then proposed,
 * because once that is applied, all earlier entries are decided. A deposed leader grants no leases, so it
 * need not release the bar.
 */
import type { Command } from '../../../config/commands.ts';
import { consensusOutcome, isRefusal } from '../../../ops/engine/session.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { CommandRefused } from '../leader/command-refused.ts';

export interface ProposeWithBarDeps {
  after(delay_ms: number, fn: () => void): () => void;
  propose(command: Command): Promise<{ index: number; value: unknown }>;
  stopped(): boolean;
}

const first_delay_ms = 250;
const last_delay_ms = 10_000;

const isDecided = (error: unknown): boolean =>
  error instanceof CommandRefused || isRefusal(error) || consensusOutcome(error) === 'not-proposed';

/**
 * Resolves or rejects as the proposal does; `release` is called when its outcome is certain, perhaps later.
 */
export async function proposeWithBar(
  deps: ProposeWithBarDeps,
  command: Command,
  release: () => void,
): Promise<{ index: number; value: unknown }> {
  function settle(step: number): void {
    deps.after(backoffDelay(first_delay_ms, last_delay_ms, step), () => {
      if (deps.stopped()) return;
      deps.propose({ type: 'batch', time: command.time, commands: [] }).then(release, (error: unknown) => {
        // A refused entry was still committed, so all earlier entries are decided. Any other error, even
        // `not-proposed`, proves nothing about earlier entries, so the empty entry is proposed again.
        if (error instanceof CommandRefused || isRefusal(error)) release();
        else settle(step + 1);
      });
    });
  }
  try {
    const applied = await deps.propose(command);
    release();
    return applied;
  } catch (error) {
    if (isDecided(error)) release();
    else settle(0);
    throw error;
  }
}
