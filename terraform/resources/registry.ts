/** Every kind of object that the provider manages. */

import { type Attributes, mapValues, text } from '../model/attributes.ts';
import { backup_schedule } from './backup-schedule.ts';
import { device_pool } from './device-pool.ts';
import { image } from './image.ts';
import { instance } from './instance/instance.ts';
import { network } from './network.ts';
import { port_forward } from './port-forward.ts';
import { project } from './project.ts';
import { realm } from './realm.ts';
import type { Resource } from './resource.ts';
import { security_group } from './security-group.ts';
import { storage_pool } from './storage-pool.ts';
import { token } from './token.ts';

export const resources: readonly Resource[] = [
  instance,
  image,
  network,
  port_forward,
  security_group,
  backup_schedule,
  token,
  project,
  realm,
  storage_pool,
  device_pool,
];

function asOutputs(attributes: Attributes): Attributes {
  const readable = Object.fromEntries(Object.entries(attributes).filter(([, each]) => !each.unreadable));
  return mapValues(readable, ({ type, about, fields }) => ({
    type,
    about,
    output: true,
    ...(fields && { fields: asOutputs(fields) }),
  }));
}

export function dataAttributes({ attributes, status }: Resource): Attributes {
  return {
    ...asOutputs({ ...attributes, ...status }),
    name: text('The name to look up.', { required: true }),
  };
}
