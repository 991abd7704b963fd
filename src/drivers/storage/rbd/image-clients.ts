/**
 * Fences the Ceph clients of an image (docs/internals/fencing.md, "Ceph RBD"). Ceph stops listing an
 * unresponsive client after 30 s but still accepts its writes, so each client is recorded before it may
 * write. The records are the keys of one small object beside the image. They cannot be image metadata,
 * because changing that needs the image's lock, which a dead client may hold.
 */

import { DriverError } from '../../types.ts';
import { no_such_object, type RunCeph } from './ceph-command.ts';
import { type Image, imageSpec } from './image-name.ts';

export interface ClientHost {
  nodeUuid(): string;
  /** Whether a client with this address, `IP:0/NONCE`, runs on this host and serves only one image. */
  isOwnClient(address: string): Promise<boolean>;
}

export interface ImageClients {
  /** Records the clients that have the image open on this host. */
  record(image: Image): Promise<void>;
  /**
   * Blocklists all recorded clients. `confirm` is called after the records have been read. If it rejects, no
   * client is blocklisted.
   */
  evict(image: Image, confirm: () => Promise<void>): Promise<void>;
  /**
   * Drops the records of this host's clients that have closed the image. Killed clients stay, because their
   * writes may still arrive.
   */
  forgetClosed(image: Image): Promise<void>;
  /**
   * Blocklists the recorded clients that still watch or lock the image. Call it before removing the image,
   * because Ceph refuses that while a client watches it.
   */
  evictAttached(image: Image): Promise<void>;
  removeRecords(image: Image): Promise<void>;
}

interface ClientRecord {
  readonly address: string;
  readonly node: string;
}

interface Lock {
  readonly id: string;
  readonly locker: string;
  readonly address: string;
}

/**
 * How long a client stays blocklisted: one year. Ceph's default of an hour would let a host that was
 * suspended overnight write again.
 */
const blocklist_s = 365 * 86_400;
/**
 * Matches the address of a single client. It excludes the nonce 0, which stands for every client of a host.
 */
const one_client = /^[\w.:[\]]+:\d+\/[1-9]\d*$/;

export function createImageClients(run: RunCeph, host: ClientHost): ImageClients {
  const rados = (image: Image, command: string, ...args: readonly string[]): Promise<string> => {
    const where = ['--pool', image.pool, '--namespace', image.namespace];
    const options = command === 'setomapval' ? {} : { tolerate: no_such_object };
    return run('rados', image, [...where, command, `skein_clients.${image.name}`, ...args], options);
  };
  const keyOf = ({ address, node }: ClientRecord): string => `${address} ${node}`;

  async function recorded(image: Image): Promise<readonly ClientRecord[]> {
    return (await rados(image, 'listomapkeys')).split('\n').flatMap((line) => {
      const [address = '', node = ''] = line.split(' ');
      return one_client.test(address) ? [{ address, node }] : [];
    });
  }

  const report = (image: Image, ...command: readonly string[]): Promise<string> =>
    run('rbd', image, [...command, '--format', 'json', imageSpec(image)], { tolerate: no_such_object });

  async function watchers(image: Image): Promise<readonly string[]> {
    const status: { watchers?: { address: string }[] } = JSON.parse((await report(image, 'status')) || '{}');
    return status.watchers?.map(({ address }) => address) ?? [];
  }

  const locks = async (image: Image): Promise<readonly Lock[]> =>
    JSON.parse((await report(image, 'lock', 'ls')) || '[]');

  async function attached(image: Image): Promise<ReadonlySet<string>> {
    return new Set([...(await watchers(image)), ...(await locks(image)).map(({ address }) => address)]);
  }

  async function forget(image: Image, clients: readonly ClientRecord[]): Promise<void> {
    for (const client of clients) await rados(image, 'rmomapkey', keyOf(client));
  }

  async function blocklist(image: Image, clients: readonly ClientRecord[]): Promise<void> {
    if (clients.length === 0) return;
    const addresses = new Set(clients.map(({ address }) => address));
    for (const address of addresses)
      await run('ceph', image, ['osd', 'blocklist', 'add', address, String(blocklist_s)]);
    // Remove the blocklisted clients' locks here. Otherwise the next client would break the lock itself,
    // which would shorten the blocklist entry to an hour.
    for (const { id, locker, address } of await locks(image)) {
      if (!addresses.has(address)) continue;
      const args = ['lock', 'rm', '--rbd_blocklist_on_break_lock=false', imageSpec(image), id, locker];
      await run('rbd', image, args, { tolerate: no_such_object });
    }
    await forget(image, clients);
  }

  return {
    async record(image) {
      let found = false;
      for (const address of await watchers(image)) {
        if (!one_client.test(address) || !(await host.isOwnClient(address))) continue;
        await rados(image, 'setomapval', keyOf({ address, node: host.nodeUuid() }), '');
        found = true;
      }
      if (found) return;
      throw new DriverError(
        'failed',
        `Ceph shows no client of ${imageSpec(image)} with an address of this node, so the client could not be fenced`,
        'nodes must reach Ceph without NAT',
      );
    },

    async evict(image, confirm) {
      const clients = await recorded(image);
      if (clients.length === 0) return;
      await confirm();
      await blocklist(image, clients);
    },

    async forgetClosed(image) {
      const own = (await recorded(image)).filter(({ node }) => node === host.nodeUuid());
      if (own.length === 0) return;
      const open = await attached(image);
      await forget(
        image,
        own.filter(({ address }) => !open.has(address)),
      );
    },

    async evictAttached(image) {
      const clients = await recorded(image);
      if (clients.length === 0) return;
      const open = await attached(image);
      await blocklist(
        image,
        clients.filter(({ address }) => open.has(address)),
      );
    },

    removeRecords: async (image) => void (await rados(image, 'rm')),
  };
}
