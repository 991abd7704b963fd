/** Networks as the state holds them. */

import type { Stamps } from '../cluster/tables.ts';
import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './network-schemas.ts';

export const network_tables = {
  networks: table<Network>({ level: 2, order: 12 }),
};

/** Only the NICs record which addresses are in use, so the size of a network costs nothing. */
export interface Network extends Infer<typeof schemas.newNetwork>, Stamps {}
