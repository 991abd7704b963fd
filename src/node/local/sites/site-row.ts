/** A site (a paired cluster) as the APIs show it, without its secret key. */

import type { StateView } from '../../../config/api.ts';
import type { Site } from '../../../config/sites/site.ts';

export interface SiteRow extends Omit<Site, 'key' | 'token_expires' | 'announced'> {
  readonly token_expires: number | null;
  readonly target_location: string;
  /**
   * The name of the node that has the directory of the site's backup target, or null if the directory is
   * shared.
   */
  readonly target_node: string | null;
}

export function siteRow(
  state: StateView,
  { key: _key, announced: _announced, token_expires, ...site }: Site,
): SiteRow {
  const { location = '', node = null } = state.get('backup_targets', site.target) ?? {};
  return {
    ...site,
    token_expires: token_expires ?? null,
    target_location: location,
    target_node: node && (state.get('nodes', node)?.name ?? node),
  };
}
