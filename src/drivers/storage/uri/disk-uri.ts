/**
 * Translates the URI of a disk, in the form that Ganeti gives to QEMU, into the options of a QEMU block node.
 * This module does no I/O.
 */

import { cluster_bytes } from '../../nbd/disk-reader.ts';
import { DriverError } from '../../types.ts';

type Options = Readonly<Record<string, unknown>>;

const rbd_uri =
  /^rbd:([^/:@\\]+)\/(?:([^/:@\\]+)\/)?([^/:@\\]+)(?:@(skein-[\w-]+))?((?::(?:id|conf)=[^:\\]+)*)$/;
const gluster_uri = /^gluster(?:\+tcp)?:\/\/(?:\[([\da-fA-F:.]+)\]|([\w.-]+))(?::(\d+))?\/([^/?]+)\/([^?]+)$/;
/** Matches the NBD URI of a capture, which is a point-in-time view of a running guest's disk. */
const nbd_uri = /^nbd\+unix:\/\/\/([^?]*)\?socket=(\/.+)$/;
const gluster_port = '24007';

/** Returns whether a disk's path is a URI, and not the path of a file or device. */
export function isDiskUri(path: string): boolean {
  return /^[a-z][a-z\d+.-]*:/i.test(path);
}

export const isCaptureUri = (path: string): boolean => nbd_uri.test(path);

/** @throws DriverError `unsupported` for other protocols and options */
export function uriBlockOptions(uri: string): Options {
  const options = rbdOptions(uri) ?? glusterOptions(uri) ?? nbdOptions(uri);
  if (options !== null) return options;
  // Show only the scheme, because the rest of the URI may contain a key or a password.
  const shown = /^[^:]*:(?:\/\/)?/.exec(uri)?.[0] ?? '';
  throw new DriverError(
    'unsupported',
    `unsupported disk URI "${shown}...": expected rbd:POOL/[NAMESPACE/]NAME[:id=USER][:conf=FILE] or gluster://HOST[:PORT]/VOLUME/PATH`,
  );
}

function rbdOptions(uri: string): Options | null {
  const [, pool, namespace, image, snapshot, rest] = rbd_uri.exec(uri) ?? [];
  if (rest === undefined) return null;
  const user = /:id=([^:]+)/.exec(rest)?.[1];
  const conf = /:conf=([^:]+)/.exec(rest)?.[1];
  return {
    driver: 'rbd',
    pool,
    ...(namespace && { namespace }),
    image,
    ...(snapshot && { snapshot }),
    ...(user && { user }),
    ...(conf && { conf }),
  };
}

function glusterOptions(uri: string): Options | null {
  const [, ipv6, name, port = gluster_port, volume, path] = gluster_uri.exec(uri) ?? [];
  if (path === undefined) return null;
  return { driver: 'gluster', volume, path, server: [{ type: 'inet', host: ipv6 ?? name, port }] };
}

/** `blkdebug` is the only QEMU node that can split requests. A capture must be read one cluster at a time. */
function nbdOptions(uri: string): Options | null {
  const [, name, path] = nbd_uri.exec(uri) ?? [];
  if (path === undefined) return null;
  const image = { driver: 'nbd', export: name, server: { type: 'unix', path } };
  return { driver: 'blkdebug', align: cluster_bytes, 'max-transfer': cluster_bytes, image };
}

/**
 * The file name by which QEMU's tools open the URI as a raw image, so that they never guess a format from a
 * guest's data.
 */
export function uriFileName(uri: string): string {
  return `json:${JSON.stringify({ driver: 'raw', file: uriBlockOptions(uri) })}`;
}
