/**
 * Validates and computes the addresses at which the nodes of a cluster listen for calls from paired clusters
 * (sites).
 */

import * as z from 'zod';
import type { StateView } from '../../../../config/api.ts';
import { formatHostPort, parseHostPort } from '../../../../text/host-port.ts';

const default_port = 1823;
/**
 * The port for other sites is this much above the port for the cluster's own nodes (the mesh), so that
 * `skeind --listen` moves both.
 */
const port_offset = 3;
const max_own_addresses = 8;

export const siteAddresses = z
  .array(
    z
      .string()
      .refine((text) => parseHostPort(text, default_port) !== null, 'expected HOST or HOST:PORT')
      .transform((text) => formatHostPort(parseHostPort(text, default_port)!)),
  )
  .min(1)
  .max(16);

export function ownSiteAddresses(state: StateView): string[] {
  return state
    .list('nodes')
    .toSorted((a, b) => Number(a.offline) - Number(b.offline) || a.member - b.member)
    .slice(0, max_own_addresses)
    .map(({ primary_ip, addresses }) => {
      const mesh_port = /\/tcp\/(\d+)/.exec(addresses[0] ?? '')?.[1];
      return formatHostPort({
        host: primary_ip,
        port: mesh_port ? Number(mesh_port) + port_offset : default_port,
      });
    });
}
