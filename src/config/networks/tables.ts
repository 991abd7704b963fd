/** Declares the table of the replicated state that holds networks. */

import type { Stamps } from '../cluster/tables.ts';
import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './network-schemas.ts';

export const network_tables = {
  networks: table<Network>({ level: 2, order: 12 }),
};

/**
 * A network. The addresses in use are only recorded in the NICs, so a large network takes no more space than
 * a small one.
 */
export interface Network extends Infer<typeof schemas.newNetwork>, Stamps {}
