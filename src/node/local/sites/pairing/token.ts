/** Formats and parses the pairing token that `skein site add` prints for the other cluster. */

import * as z from 'zod';
import * as is from '../../../../config/field-schemas.ts';
import { siteAddresses } from '../link/addresses.ts';

const prefix = 'skein-site-1:';

export const linkSecret = z.string().regex(/^[\w-]{43}$/);
export const secretText = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64url');

const siteToken = z.object({ secret: linkSecret, cluster_uuid: is.id, addresses: siteAddresses });
export type SiteToken = z.infer<typeof siteToken>;

/** The final word `end` lets the parser detect a truncated token. */
export const formatToken = ({ secret, cluster_uuid, addresses }: SiteToken): string =>
  prefix + Buffer.from([secret, cluster_uuid, ...addresses, 'end'].join(' ')).toString('base64url');

export function parseToken(text: string): SiteToken | null {
  if (!text.startsWith(prefix)) return null;
  const [secret, cluster_uuid, ...addresses] = Buffer.from(text.slice(prefix.length), 'base64url')
    .toString()
    .split(' ');
  if (addresses.pop() !== 'end') return null;
  return siteToken.safeParse({ secret, cluster_uuid, addresses }).data ?? null;
}
