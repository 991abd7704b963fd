/**
 * A cached snapshot of the network configuration of a namespace. Each list is read when it is first needed
 * and is then shared, so the number of programs that one round of checks starts does not grow with the number
 * of guests.
 */
import type { NetworkCommands } from '../namespace.ts';
import { list, max_output_bytes } from '../overlay/listing.ts';

export interface Device {
  readonly ifname: string;
  readonly mtu: number;
  readonly flags: readonly string[];
  readonly master?: string;
  readonly addr_info: readonly { readonly local: string }[];
}

interface Qdisc {
  readonly dev: string;
  readonly kind: string;
  /** The rate of a token bucket is in bytes per second. */
  readonly options?: { readonly rate?: number };
}

export const isUp = (device: Device | undefined): boolean => device?.flags.includes('UP') === true;

/** For a veth device, this means that both ends are up. */
export const hasCarrier = (device: Device | undefined): boolean =>
  device?.flags.includes('LOWER_UP') === true;

export const hasAddress = (device: Device | undefined, address: string): boolean =>
  device?.addr_info.some(({ local }) => local === address) === true;

export class Listing {
  readonly #where: NetworkCommands;
  readonly #answers = new Map<string, Promise<unknown>>();

  constructor(where: NetworkCommands) {
    this.#where = where;
  }

  /** Calls `read` only the first time that this key is used, and returns the same promise afterwards. */
  once<T>(key: string, read: () => Promise<T>): Promise<T> {
    if (!this.#answers.has(key)) this.#answers.set(key, read());
    return this.#answers.get(key) as Promise<T>;
  }

  /** The rows that a command of iproute2 lists, grouped by one of their fields. */
  rows<T>(program: 'ip' | 'bridge' | 'tc', command: string, field: keyof T & string) {
    return this.once(
      `${program} ${command} ${field}`,
      async (): Promise<ReadonlyMap<unknown, readonly T[]>> => {
        return Map.groupBy(await list<T>(this.#where, program, command), (row) => row[field]);
      },
    );
  }

  devices(): Promise<ReadonlyMap<string, Device>> {
    return this.once('devices', async () => {
      const all = await list<Device>(this.#where, 'ip', 'address show');
      return new Map(all.map((device) => [device.ifname, device]));
    });
  }

  async device(name: string): Promise<Device | undefined> {
    return (await this.devices()).get(name);
  }

  /** Whether a token bucket limits what the device sends to this rate. */
  async isLimitedTo(name: string, bit_s: number): Promise<boolean> {
    const qdiscs = (await this.#qdiscs()).get(name) ?? [];
    return qdiscs.some(
      ({ kind, options }) => kind === 'tbf' && Math.abs((options?.rate ?? 0) * 8 - bit_s) < 8,
    );
  }

  /** The devices to which some filter of `tc` redirects packets. */
  redirectTargets(): Promise<ReadonlySet<string>> {
    return this.once('redirects', async () => {
      const input = [...(await this.#qdiscs()).values()]
        .flat()
        .filter(({ dev, kind }) => kind === 'clsact' && /^sk[0-9a-f]{12}$/.test(dev))
        .map(({ dev }) => `filter show dev ${dev} ingress\nfilter show dev ${dev} egress\n`)
        .join('');
      // A guest may stop meanwhile, and the error for its device must not hide the others.
      const options = { input, max_output_bytes, allow_failure: true };
      const text = await this.#where.run(['tc', '-force', '-batch', '-'], options);
      return new Set([...text.matchAll(/Redirect to device ([^)]+)\)/g)].map(([, name]) => name!));
    });
  }

  #qdiscs(): Promise<ReadonlyMap<unknown, readonly Qdisc[]>> {
    return this.rows<Qdisc>('tc', 'qdisc show', 'dev');
  }
}
