/** A guest with PostgreSQL, as seen from the network. */
import { until } from '../support/systemd-container.ts';
import type { Switch } from '../support/systemd-hosts.ts';
import { Connection, type TcpTimeout } from './connection.ts';
import { slow_ms } from './hosts.ts';

export class Guest {
  readonly name: string;
  readonly #address: string;
  readonly #lan: Switch;

  constructor(name: string, address: string, lan: Switch) {
    this.name = name;
    this.#address = address;
    this.#lan = lan;
  }

  /**
   * The hypervisor parameters that boot the image. The address is among them, so that a restored copy can
   * have another.
   */
  get parameters(): string {
    return [
      'cpu_type=qemu64',
      'kernel_path=/share/guest/kernel',
      'initrd_path=/share/guest/initrd',
      'root_path=/dev/vda',
      `kernel_args=ro quiet mitigations=off systemd.setenv=ADDRESS=${this.#address}`,
    ].join(',');
  }

  connect(tcp_timeout: TcpTimeout): Connection {
    return new Connection(this.#lan, this.#address, tcp_timeout);
  }

  /** Runs one statement on a new connection. */
  async query(sql: string): Promise<readonly string[]> {
    using connection = this.connect('none');
    return await connection.query(sql);
  }

  async answers(): Promise<void> {
    await until(`PostgreSQL on ${this.name} to answer`, () => this.query('select 1'), slow_ms, 1_000);
  }

  /** Runs a program as root inside the guest. PostgreSQL starts it, which saves the guest an SSH server. */
  async run(argv: readonly string[]): Promise<string> {
    const command = ['sudo', ...argv].map((word) => `'${word.replaceAll("'", `'\\''`)}'`).join(' ');
    const lines = await this.query(`create temporary table output (line text);
      copy output from program $command$${command}$command$;
      select line from output`);
    return lines.join('\n');
  }
}
