/** The schemas of device pools, and of the devices that instances take from them. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import type { Immutable } from '../table-schema.ts';
import { isDeviceAddress } from './addresses.ts';

/** Each takes one function of a PCI slot in the guest. */
export const max_devices = 8;
export const max_members = 2_048;

export const poolName = z
  .string()
  .regex(/^[a-z0-9][a-z0-9._-]{0,62}$/, 'expected at most 63 characters: a-z, 0-9, ".", "_" and "-"');

const kind = z.enum(['pci', 'usb']);
const address = z.string().refine(isDeviceAddress, 'expected a PCI address or a USB port');

/** The number of an IOMMU group is never stored, because it changes from one boot to the next. */
export const member = z.strictObject({
  uuid: is.id,
  /** The UUID of its node. */
  node: is.id,
  /** Where it was found when it was added. A USB device with a serial number may move to another port. */
  address,
  /** The functions that a guest gets together, each with its vendor and model, such as `10de:27b8`. */
  functions: z
    .array(z.strictObject({ address, id: z.string().regex(/^[0-9a-f]{4}:[0-9a-f]{4}$/) }))
    .min(1)
    .max(8),
  serial: z.exactOptional(is.text),
  /** The way to a PCI device through its bridges. It tells apart devices without serial numbers. */
  path: z.exactOptional(is.text),
  model: is.text,
  /** Set if it has failed a reset or a change of its driver. That holds until its node boots again. */
  withdrawn: z.exactOptional(z.strictObject({ boot: is.count, reason: is.text })),
});

export const members = z.array(member).max(max_members);

export const pool = z.strictObject({
  uuid: is.id,
  name: poolName,
  kind,
  /** If true, an instance always gets the same member. Otherwise it gets any free one at each start. */
  is_tied: z.boolean(),
  members,
});

/** A device in a backup. `ordinal` determines its PCI address in the guest, and never changes. */
export const savedDevice = z.strictObject({ pool: poolName, kind, ordinal: z.int().min(0).lt(max_devices) });

/** `member` is the UUID of the pool's member to which the instance is tied. */
export const instanceDevices = z
  .array(savedDevice.extend({ member: z.exactOptional(is.id) }))
  .max(max_devices);

/** How many devices of each granted pool a project may have. Null means no limit. */
export const deviceGrants = z.record(poolName, z.nullable(is.count));

export type DeviceMember = Immutable<z.infer<typeof member>>;
export type SavedDevice = Immutable<z.infer<typeof savedDevice>>;
export type InstanceDevice = Immutable<z.infer<typeof instanceDevices>>[number];
