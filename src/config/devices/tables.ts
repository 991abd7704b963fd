/** Declares the table of device pools (docs/guide/passthrough.md). Its key is the pool's name. */

import type { Stamps } from '../cluster/tables.ts';
import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './device-schemas.ts';

export type { DeviceMember, InstanceDevice } from './device-schemas.ts';

export const device_tables = {
  device_pools: table<DevicePool>({ level: 7, limit: 256, what: 'device pools' }),
};

export interface DevicePool extends Infer<typeof schemas.pool>, Stamps {}
