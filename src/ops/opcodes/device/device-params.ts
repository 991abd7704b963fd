/** The parameters with which a job asks for the devices of an instance. */

import { max_devices } from '../../../config/devices/device-schemas.ts';
import { isObject, listOf, optional, type Param } from '../../params.ts';

export interface DeviceRequest {
  readonly pool: string;
  readonly count: number;
  /** The member of a tied pool, as `NODE:ADDRESS` or `ADDRESS`. By default, a free one that works. */
  readonly address?: string;
}

const request: Param<DeviceRequest> = {
  expected: `an object with pool, and optionally count (1 to ${max_devices}) or address`,
  required: true,
  schema: {
    type: 'object',
    properties: { pool: { type: 'string' }, count: { type: 'integer' }, address: { type: 'string' } },
    required: ['pool'],
    additionalProperties: false,
  },
  read(value) {
    const { pool, count = 1, address, ...unknown } = isObject(value) ? value : {};
    const is_count = Number.isInteger(count) && Number(count) >= 1;
    if (typeof pool !== 'string' || !is_count || Object.keys(unknown).length > 0) return undefined;
    if (address === undefined) return { pool, count: Number(count) };
    return typeof address === 'string' && count === 1 ? { pool, count, address } : undefined;
  },
};

/** A device is removed by its index, where -1 is the last one, or by the name of its pool. */
export type DeviceChange = readonly ['add', -1, DeviceRequest] | readonly ['remove', number | string];

const change: Param<DeviceChange> = {
  expected: `["add", -1, DEVICE] or ["remove", INDEX or POOL], where DEVICE is ${request.expected}`,
  required: true,
  schema: { type: 'array' },
  read(value) {
    const [verb, which, fields = {}] = Array.isArray(value) ? value : [];
    const added = verb === 'add' && which === -1 ? request.read(fields) : undefined;
    if (added !== undefined) return ['add', -1, added];
    const is_plain = verb === 'remove' && isObject(fields) && Object.keys(fields).length === 0;
    return is_plain && (Number.isInteger(which) || typeof which === 'string') ? ['remove', which] : undefined;
  },
};

export const device_requests = optional(listOf(request, max_devices), []);
export const device_changes = optional(listOf(change, 2 * max_devices), []);
