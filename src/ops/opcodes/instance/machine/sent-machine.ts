/**
 * Passes a machine to the cluster to which its instance moves. Ganeti's tool hands on only Ganeti's fields,
 * so the machine travels as the comment of the source's certificate. That is signed with the domain secret,
 * and Ganeti and older releases ignore the comment.
 */

import * as z from 'zod';
import type { StateView } from '../../../../config/api.ts';
import {
  type MachineWish,
  saveMachine,
  withoutIdentity,
} from '../../../../config/instances/machine/saved.ts';
import { storedMachine } from '../../../../config/instances/machine/schemas.ts';
import type { Instance } from '../../../../config/model.ts';
import type { Sender } from '../../backup/instance-arrival.ts';
import type { CreateSettings } from '../create/create-params.ts';

const marker = 'skein-machine.';
const note = z.object({ machine: storedMachine, macs: z.array(z.string()) });

export function machineNote(state: StateView, instance: Instance): string {
  const sent = { machine: saveMachine(state, instance), macs: instance.nics.map(({ mac }) => mac) };
  return `${marker}${Buffer.from(JSON.stringify(sent)).toString('base64url')}.`;
}

function readNote(signed_certificate: string): z.infer<typeof note> | undefined {
  const [, body = ''] = /-----BEGIN CERTIFICATE-----([^-]+)/.exec(signed_certificate) ?? [];
  const [packed = ''] = Buffer.from(body, 'base64').toString('latin1').split(marker)[1]?.split('.') ?? [];
  try {
    return note.parse(JSON.parse(Buffer.from(packed, 'base64url').toString()));
  } catch {
    // Ganeti and older releases send no note, and a damaged one fails the check of the signature.
    return undefined;
  }
}

/**
 * The destination is not told whether the source will be removed. An instance that keeps its name or a MAC
 * address is meant to take the original's place.
 */
export function sentMachine(
  { x509_ca, instance_name }: Sender,
  { name, nics }: Pick<CreateSettings, 'name' | 'nics'>,
): MachineWish | undefined {
  const sent = readNote(x509_ca);
  if (sent === undefined) return undefined;
  const replaces = name === instance_name || nics.some(({ mac }) => mac !== null && sent.macs.includes(mac));
  return replaces ? sent.machine : withoutIdentity(sent.machine);
}
