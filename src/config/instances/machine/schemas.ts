/** The record of the machine that a guest sees (docs/internals/machine.md), in its stored and saved forms. */

import * as z from 'zod';
import { max_devices, savedDevice } from '../../devices/device-schemas.ts';
import * as is from '../../field-schemas.ts';
import { buses, chipsets } from '../../hypervisors/bus-names.ts';
import { limits } from '../../limits.ts';
import type { Immutable } from '../../table-schema.ts';

export const ordinal_count = 32;

const ordinal = z.int().min(0).lt(ordinal_count);
/** `slot` is a PCI slot, a SCSI ID, a SATA port or an IDE position. */
const address = z.strictObject({ bus: z.enum(buses), slot: z.int().min(0).max(255) });
const serial = z.string().regex(/^\w{1,20}$/);

const place = z.strictObject({
  /**
   * The number that the device got when it was added, whatever happens to the other devices. It is the 1 in
   * `eth1`, and it determines the address until a host has reported one.
   */
  ordinal,
  /** It applies only while the device is on that bus. */
  address: z.exactOptional(address),
});

const identity = { system_uuid: is.id, cloud_init_id: is.id };
const chipset = z.exactOptional(z.enum(chipsets));

/** The addresses of the SCSI or SATA controllers of the disks, which are a part of the disks' paths. */
const controllers = z.exactOptional(z.array(address).max(3));

export const machine = z.strictObject({
  ...identity,
  chipset,
  controllers,
  /** Set from the upgrade until the host's first report, because a running guest may see something else. */
  is_derived: z.exactOptional(z.literal(true)),
  /** Set if the instance's own `machine_version` has chosen the chipset, so that removing it undoes that. */
  is_chipset_named: z.exactOptional(z.literal(true)),
  /** Like the instance's disks and NICs, and in the same order. State disks are left out. */
  disks: z.array(place.extend({ uuid: is.id })).max(limits.disks_per_instance),
  nics: z.array(place.extend({ uuid: is.id })).max(limits.nics_per_instance),
  /**
   * A disk's serial number is the beginning of its UUID, which every successor of the disk keeps. These are
   * the exceptions, by that beginning. They stay when a disk is detached, because it may come back.
   */
  serials: z.exactOptional(z.record(serial, serial)),
});

/** The form in a backup, an export or a move. Its devices are matched by their position. */
export const savedMachine = z.strictObject({
  ...identity,
  chipset,
  controllers,
  /** The parameters that choose the models of its devices, which the instance may have inherited. */
  models: z.exactOptional(is.params),
  disks: z.array(place.extend({ serial: z.exactOptional(serial) })).max(64),
  nics: z.array(place).max(64),
  /** The pools of its passed devices. The devices themselves stay behind. */
  devices: z.exactOptional(z.array(savedDevice).max(max_devices)),
});

/** For files and messages, to which a later release may add fields. */
export const storedMachine = z.object(savedMachine.shape);

/** What a host has found. It reports an identity, a chipset and ordinals only for a derived record. */
export const observation = z.strictObject({
  /** False if the guest is stopped, and these are the addresses that a start would give it. */
  is_running: z.boolean(),
  system_uuid: z.exactOptional(is.id),
  cloud_init_id: z.exactOptional(is.id),
  chipset,
  controllers,
  devices: z
    .array(place.partial().extend({ uuid: is.id, serial: z.exactOptional(serial) }))
    .max(limits.disks_per_instance + limits.nics_per_instance + limits.retired_devices),
});

export type Address = Immutable<z.infer<typeof address>>;
export type Place = Immutable<z.infer<typeof place>>;
export type Machine = Immutable<z.infer<typeof machine>>;
export type PlacedDevice = Machine['disks'][number];
export type SavedMachine = Immutable<z.infer<typeof savedMachine>>;
export type Observation = Immutable<z.infer<typeof observation>>;
