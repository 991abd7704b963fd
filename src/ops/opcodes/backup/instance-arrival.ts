/** Reads the parameters with which an instance arrives from another cluster (receive-disks.ts). */

import { wrongInput } from '../../params.ts';

export interface Sender {
  /** The name of the instance on the source cluster. */
  readonly instance_name: string;
  readonly handshake: readonly unknown[];
  readonly x509_ca: string;
  readonly compress: boolean;
  /** How long the source guest may take to shut down before any data is sent. */
  readonly shutdown_timeout_s: number;
}

interface SenderParams {
  readonly source_instance_name: string | null;
  readonly source_handshake: readonly unknown[] | null;
  readonly source_x509_ca: string | null;
  readonly source_shutdown_timeout: number;
  readonly compress: boolean;
}

/**
 * Returns the description of the source cluster, or null if the mode is not `remote-import`.
 * @throws OpError if a parameter is missing, or is not valid in this mode.
 */
export function senderOf(mode: string, given: SenderParams): Sender | null {
  const { source_instance_name, source_handshake, source_x509_ca, compress } = given;
  if (mode !== 'remote-import') {
    const [extra] = Object.entries({ source_instance_name, source_handshake, source_x509_ca, compress })
      .filter(([, value]) => value !== null && value !== false)
      .map(([key]) => key);
    if (extra === undefined) return null;
    throw wrongInput(`${extra} is valid only in mode remote-import`);
  }
  if (source_instance_name === null || source_handshake === null || source_x509_ca === null)
    throw wrongInput(
      'mode remote-import needs source_instance_name, and source_handshake and source_x509_ca (from preparing the export on the source cluster)',
    );
  return {
    instance_name: source_instance_name,
    handshake: source_handshake,
    x509_ca: source_x509_ca,
    compress,
    shutdown_timeout_s: given.source_shutdown_timeout,
  };
}

/**
 * The client passes all settings that the NIC had on the source cluster. A NIC in a network drops its mode,
 * link and VLAN, because the network of this cluster determines them.
 */
export const nicFrom = (nic: Record<string, unknown>): Record<string, unknown> =>
  typeof nic.network === 'string' ? { ...nic, mode: null, link: null, vlan: null } : nic;
