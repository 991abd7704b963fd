import type { StateView } from '../../../config/api.ts';

/** The input from which the plans for one host's packet filters and guest networks are computed. */
export interface HostView {
  readonly state: Pick<StateView, 'get' | 'list' | 'find' | 'index'>;
  readonly node_uuid: string;
  /**
   * Returns the UUID of the current leader, or of the last leader if there is none. Returns null if no leader
   * is known.
   */
  leader(): string | null;
}
