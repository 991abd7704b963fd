/** Networks as commands carry them. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import { checkMacPrefix } from '../validate.ts';

/** `checkNetwork` checks that they fit together. */
export const network_fields = {
  name: is.name,
  /** An IPv4 prefix such as `10.0.0.0/8`. A network has this, `network6`, or both. */
  network: z.nullable(is.name),
  gateway: z.nullable(is.ip),
  network6: z.nullable(is.name),
  gateway6: z.nullable(is.ip),
  /** The prefix of MAC addresses generated for its NICs; null for the cluster's. */
  mac_prefix: z.nullable(is.checked(checkMacPrefix)),
};
export const ranges = z.array(is.name).max(limits.reserved_ranges);
export const newNetwork = z.strictObject({
  uuid: is.id,
  tags: is.tags,
  ...network_fields,
  /** Addresses of either family that instances may not get: `FIRST` or `FIRST-LAST`, sorted, and never adjacent. */
  reserved: ranges,
});
