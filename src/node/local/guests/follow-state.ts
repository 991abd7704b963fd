/** Decides for which of a node's reports the host is compared with the configuration. */
import type { StateView } from '../../../config/api.ts';

interface FollowDeps {
  readonly state: Pick<StateView, 'index'>;
  /** Returns null if this node has a valid lease, which means that its state is up to date. */
  mayStart(): string | null;
}

/**
 * Returns a function to call for each report. It calls `follow` if the report is thorough or the state has
 * changed.
 * @param follow It must not reject, and may ignore a change while an earlier call is in progress.
 */
export function followState<Found>(
  { state, mayStart }: FollowDeps,
  follow: (found: Found) => Promise<unknown>,
): (thorough: boolean, found: Found) => void {
  let followed_index = -1;
  let in_progress = 0;
  return (thorough, found) => {
    if (!thorough && state.index === followed_index) return;
    followed_index = mayStart() === null && in_progress === 0 ? state.index : -1;
    in_progress += 1;
    void follow(found).finally(() => {
      in_progress -= 1;
    });
  };
}
