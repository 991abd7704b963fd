/**
 * The database client of the acceptance test. It commits one row after another, and remembers each commit
 * that the server has acknowledged.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../support/systemd-container.ts';
import type { Connection, TcpTimeout } from './connection.ts';
import type { Guest } from './guest.ts';
import { slow_ms } from './hosts.ts';

/** The pause after each commit leaves processor time for the hosts. */
const pause_ms = 50;
const reconnect_ms = 500;

const payloadOf = (id: number | 'id'): string => `repeat(md5(${id}::text), 8)`;

export const create_table = 'create table commits (id bigint primary key, payload text not null)';

/** Returns the acknowledged IDs that the guest's database lacks, or has with other content. */
export async function lostCommits(guest: Guest, acknowledged: readonly number[]): Promise<readonly number[]> {
  const rows = await guest.query(`select id from commits where payload = ${payloadOf('id')}`);
  const present = new Set(rows.map(Number));
  return acknowledged.filter((id) => !present.has(id));
}

export interface Observed {
  readonly commits: number;
  /** The longest time between two acknowledgements. */
  readonly stall_ms: number;
  /** The number of server processes that have acknowledged commits. Each connection has its own. */
  readonly connections: number;
  readonly errors: readonly string[];
}

export class Client {
  readonly #guest: Guest;
  readonly #acknowledged: number[] = [];
  /** An ID is never tried twice, because a commit without an answer may have succeeded. */
  #last_id = 0;

  constructor(guest: Guest) {
    this.#guest = guest;
  }

  /** The IDs of all commits that have been acknowledged until now. */
  acknowledged(): readonly number[] {
    return [...this.#acknowledged];
  }

  /** Waits for commits that have begun after this call. */
  async commits(): Promise<void> {
    const wanted = this.#acknowledged.length + 20;
    await until('further commits', async () => this.#acknowledged.length >= wanted, slow_ms);
  }

  /** Commits from before `event` begins until after it has ended, and connects again after each error. */
  async during(tcp_timeout: TcpTimeout, event: () => Promise<void>): Promise<Observed> {
    const times_ms: number[] = [];
    const backends = new Set<string>();
    const errors: string[] = [];
    let connection: Connection = this.#guest.connect(tcp_timeout);
    let has_ended = false;

    const commitInLoop = async (): Promise<void> => {
      while (!has_ended) {
        const id = ++this.#last_id;
        try {
          const [backend] = await connection.query(
            `insert into commits values (${id}, ${payloadOf(id)}) returning pg_backend_pid(), pg_postmaster_start_time()`,
          );
          this.#acknowledged.push(id);
          times_ms.push(performance.now());
          backends.add(backend!);
          await sleep(pause_ms);
        } catch (error) {
          if (has_ended) return;
          errors.push((error as Error).message);
          await sleep(reconnect_ms);
          connection = this.#guest.connect(tcp_timeout);
        }
      }
    };

    const loop = commitInLoop();
    try {
      await this.commits();
      await event();
      await this.commits();
    } catch (error) {
      if (errors.length === 0) throw error;
      throw new Error(`${(error as Error).message}\nThe client's last error: ${errors.at(-1)}`, {
        cause: error,
      });
    } finally {
      has_ended = true;
      connection.close();
      await loop;
      // The loop may have connected again meanwhile.
      connection.close();
    }
    const gaps_ms = times_ms.slice(1).map((time_ms, at) => time_ms - times_ms[at]!);
    return { commits: times_ms.length, stall_ms: Math.max(...gaps_ms), connections: backends.size, errors };
  }
}
