/**
 * One connection to PostgreSQL from outside the hosts. It is a `psql` process, which ends at its first error.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Switch } from '../support/systemd-hosts.ts';
import { slow_ms } from './hosts.ts';

/**
 * With `none`, the client waits as long as the kernel retransmits. With `short`, it gives up after six
 * seconds of silence.
 */
export type TcpTimeout = 'none' | 'short';

const tcp_settings: Readonly<Record<TcpTimeout, string>> = {
  none: 'keepalives=0',
  short: 'keepalives_idle=2 keepalives_interval=1 tcp_user_timeout=6000',
};

const end_mark = 'END-OF-ANSWER';

export class Connection implements Disposable {
  readonly #psql: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;
  readonly #closed: Promise<unknown>;
  #errors = '';

  constructor(lan: Switch, address: string, tcp_timeout: TcpTimeout) {
    const server = `host=${address} user=postgres sslmode=disable gssencmode=disable connect_timeout=20`;
    const options = ['--no-psqlrc', '--quiet', '--no-align', '--tuples-only', '--set=ON_ERROR_STOP=1'];
    // Without a TCP timeout, psql would outlive an interrupted test by many minutes.
    const psql = [
      'setpriv',
      '--pdeathsig',
      'KILL',
      'psql',
      ...options,
      `${server} ${tcp_settings[tcp_timeout]}`,
    ];
    // Variables such as PGHOSTADDR would send the client elsewhere.
    const env = { PATH: process.env['PATH'] };
    this.#psql = spawn('nsenter', ['--target', String(lan.pid), '--net', ...psql], { env });
    this.#lines = createInterface(this.#psql.stdout)[Symbol.asyncIterator]();
    this.#closed = new Promise((resolve) => this.#psql.on('close', resolve));
    this.#psql.stderr.on('data', (text) => {
      this.#errors += text;
    });
    // Ignore write errors here, because `query` reports the exit of psql with its reason.
    this.#psql.stdin.on('error', () => undefined);
  }

  /**
   * Resolves with the rows once the server has acknowledged the statement, which is a transaction of its own.
   */
  async query(sql: string): Promise<readonly string[]> {
    const timer = setTimeout(() => {
      this.#errors += `no answer in ${slow_ms} ms`;
      this.close();
    }, slow_ms);
    try {
      this.#psql.stdin.write(`${sql};\n\\echo ${end_mark}\n`);
      const rows: string[] = [];
      for (let line = await this.#lines.next(); !line.done; line = await this.#lines.next()) {
        if (line.value === end_mark) return rows;
        rows.push(line.value);
      }
      await this.#closed;
      throw new Error(`"${sql}" failed: ${this.#errors.trim()}`);
    } finally {
      clearTimeout(timer);
    }
  }

  close(): void {
    this.#psql.kill('SIGKILL');
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
