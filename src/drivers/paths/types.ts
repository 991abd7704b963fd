/** The driver interface with which a host tests its network paths. Every call ends in bounded time. */

export interface Address {
  readonly host: string;
  readonly port: number;
}

/**
 * The outcome of a connection attempt. `unknown` means that this host could not make the attempt, for example
 * because it has no free file descriptor.
 */
export type ConnectResult = 'open' | 'refused' | 'timeout' | 'unreachable' | 'unknown';

export interface PortDriver {
  /** Opens a TCP connection, and closes it without sending anything. */
  connect(to: Address, timeout_ms: number): Promise<ConnectResult>;
  /** The TCP ports on which any program of this host listens. */
  listening(): Promise<ReadonlySet<number>>;
  /**
   * Listens on a port until one connection has arrived for each call of this method, or until `hold_ms` has
   * passed. Resolves with false if the port cannot be opened.
   */
  expect(at: Address, hold_ms: number): Promise<boolean>;
  close(): void;
}

export interface TunnelDriver {
  /**
   * Sends tunnel packets that are as large as those of a network with this MTU. Rejects if they cannot leave
   * this host.
   */
  send(from: string, to: string, mtu: number): Promise<void>;
  /**
   * Returns the error code with which sending to the tunnel port of another host fails, or null if no such
   * problem was found. The other host does not count this test packet.
   */
  sendProblem(from: string, to: string): Promise<string | null>;
  /**
   * Counts the packets of `send` that have arrived here. Null while this host is not set up for private
   * networks.
   */
  received(): Promise<number | null>;
  /** The interface that has this address. */
  underlay(address: string): Promise<{ readonly ifname: string; readonly mtu: number } | undefined>;
}

export interface TargetSigns {
  /** A text that changes when a file system above the file is mounted, unmounted or made read-only. */
  ofFile(path: string): Promise<string>;
  /** A text that changes when one of the programs is installed or removed. */
  ofPrograms(names: readonly string[]): Promise<string>;
  /** Returns the address to which this host connects for a URL, which may be that of a proxy. */
  serverOf(url: string): Address;
}

export interface PathDrivers {
  readonly targets: TargetSigns;
  readonly ports: PortDriver;
  readonly tunnels: TunnelDriver;
}
