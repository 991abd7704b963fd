import type { StateView } from '../../../config/api.ts';

/** What the plans of one host's filters and networks are computed from. */
export interface HostView {
  readonly state: Pick<StateView, 'get' | 'list' | 'find' | 'index'>;
  readonly node_uuid: string;
  /** The uuid of the node that leads, or that led last; null if none is known. */
  leader(): string | null;
}
