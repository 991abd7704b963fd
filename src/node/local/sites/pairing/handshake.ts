/**
 * Handles the `pair` call, which pairs two clusters as sites that replicate instances to each other. It
 * replaces the key from the pairing token with a key that no person has seen.
 */

import * as z from 'zod';
import * as is from '../../../../config/field-schemas.ts';
import type { Site } from '../../../../config/sites/site.ts';
import { siteAddresses } from '../link/addresses.ts';
import type { SiteWorld } from '../types.ts';
import { linkSecret } from './token.ts';

export const pairParams = z.object({ cluster_uuid: is.id, secret: linkSecret, addresses: siteAddresses });
export type PairParams = z.infer<typeof pairParams>;

export async function acceptPairing(
  world: SiteWorld,
  site: Site,
  { secret, ...peer }: PairParams,
): Promise<null> {
  const key = await world.seal(secret);
  await world.propose({
    type: 'site-pair',
    time: world.env.wall_s(),
    name: site.name,
    old_key: site.key,
    key,
    ...peer,
  });
  return null;
}
