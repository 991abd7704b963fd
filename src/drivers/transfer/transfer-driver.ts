/**
 * Sends disks to other clusters and receives disks from them, with the protocol that Ganeti's clusters use.
 * Each disk has its own TLS connection. Both ends present a certificate, and each accepts only the exact
 * certificate that it was given beforehand.
 */

import { DriverError } from '../types.ts';
import { openPort, type Port } from './ports.ts';
import { offerReads, openReads } from './read-channel.ts';
import { createReceiving, type Receiving } from './receiving.ts';
import { beginSending, type Sending, sendingFailure } from './sending.ts';
import { createTransferKeys, isSkeins, makeKey } from './transfer-keys.ts';
import type { TransferDriver } from './types.ts';

const restarted = 'its agent may have been restarted';

/** @param keys_dir The directory that stores the keys of prepared exports. */
export function createTransferDriver(keys_dir: string): TransferDriver {
  const keys = createTransferKeys(keys_dir);
  const incoming = new Map<string, Receiving>();
  const outgoing = new Map<string, Sending>();

  function close(id: string): void {
    incoming.get(id)?.close();
    outgoing.get(id)?.abort();
    outgoing.delete(id);
  }

  return {
    channels: { offer: offerReads, open: openReads },
    addKey: keys.add,
    needKey: async (name) => void (await keys.get(name)),
    removeKey: keys.remove,

    async listen(id, { host, disks, peer_cert, timeout_ms }) {
      close(id);
      const own = await makeKey();
      const ports: Port[] = [];
      try {
        for (let at = 0; at < disks; at++) ports.push(await openPort(host, own, peer_cert, timeout_ms));
      } catch (error) {
        for (const port of ports) port.close();
        throw error;
      }
      const receiving: Receiving = createReceiving(ports, peer_cert, () => {
        if (incoming.get(id) === receiving) incoming.delete(id);
      });
      incoming.set(id, receiving);
      const { magics } = receiving;
      return { cert: own.cert, ports: ports.map(({ number }, at) => ({ port: number, magic: magics[at]! })) };
    },

    async receive(id, disks, options) {
      const receiving = incoming.get(id);
      if (receiving?.magics.length !== disks.length)
        throw new DriverError('not-found', `this node is not waiting for a transfer; ${restarted}`);
      return await receiving.receive(disks, options);
    },

    confirm: async (id) => (await incoming.get(id)?.confirm()) ?? false,
    close,
    isSkeins,

    async send(key_name, peer_cert, disks, options) {
      const sending = beginSending(await keys.get(key_name), peer_cert, disks, options);
      await sending.at_end;
      const delivery = await sending.finish();
      if ('text' in delivery) throw sendingFailure(delivery.text);
    },

    async sendUntilEnd(id, key_name, peer_cert, disks, options) {
      const own = await keys.get(key_name);
      close(id);
      const sending = beginSending(own, peer_cert, disks, options);
      outgoing.set(id, sending);
      await sending.at_end;
    },

    async sendEnd(id, signal) {
      const sending = outgoing.get(id);
      if (sending === undefined)
        return { kind: 'unanswered', text: `this node has lost the connection; ${restarted}` };
      outgoing.delete(id);
      if (signal.aborted) sending.abort();
      signal.addEventListener('abort', sending.abort, { once: true });
      return await sending.finish();
    },
  };
}
