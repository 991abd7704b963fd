/**
 * The context of a running command: the terminal, the global options, and a connection to the agent that is
 * opened on first use.
 */

import {
  ApiCallError,
  type ApiClient,
  type CallOptions,
  connectApi,
} from '../../src/node/services/api/api-client.ts';
import type { ApiMethods, QueryKind } from '../../src/node/services/api/api-types.ts';
import type { Trouble } from '../../src/text/runbooks.ts';
import { resourceCommand } from '../../src/text/terms.ts';
import type { Row } from '../output/fields.ts';
import { chooseRemote, type RemoteChoice } from '../remote/choose.ts';
import type { RemoteConnection } from '../remote/connection.ts';
import { whyLocal } from '../remote/local-commands.ts';
import { CliError, usageError } from './exit-status.ts';
import { locateAgent } from './locate-agent.ts';
import type { Terminal } from './terminal.ts';

export interface GlobalOptions {
  readonly socket?: string;
  readonly on?: string;
  readonly remote?: string;
  readonly json?: boolean;
  /** True in the `gnt-*` programs, which use Ganeti's wording and behaviour. */
  readonly ganeti?: boolean;
}

/** How a broken connection is retried: pauses between attempts, in milliseconds. */
export const retry_pauses_ms: readonly number[] = [100, 200, 400, 800, 1_600, 3_200, 5_000, 5_000, 5_000];

const slow_notice_after_ms = 3_000;
const slow_notice =
  'skein: still waiting for an answer (skein status shows the leader and unreachable nodes)\n';

export class Session {
  readonly terminal: Terminal;
  readonly globals: GlobalOptions;
  /** The program's name and the words of the command, such as `['gnt-node', 'add']`. */
  readonly called: readonly string[];
  /**
   * The remote cluster, or null for the local agent. It is also null until {@link prepare} has run, which
   * happens before a command begins.
   */
  remote: RemoteConnection | null = null;
  /**
   * The errors and findings that the command has printed. When it ends, links to the manual's pages on fixing
   * them (runbooks) are printed.
   */
  readonly troubles: Trouble[] = [];
  /** Whether the command has the option `--dry-run`, and therefore changes nothing. */
  is_dry_run = false;
  private client: Promise<ApiClient> | null = null;
  private ended = false;

  constructor(terminal: Terminal, globals: GlobalOptions, called: readonly string[] = ['skein']) {
    this.called = called;
    this.terminal = terminal;
    this.globals = globals;
  }

  /** Whether a person reads the output of `skein`. Only then may a released layout change. */
  get is_for_person(): boolean {
    return this.terminal.out_is_tty && !this.globals.json && !this.globals.ganeti;
  }

  get socket_path(): string {
    const { socket, on } = this.globals;
    return locateAgent({ socket, on, env: this.terminal.env, cwd: this.terminal.cwd });
  }

  get remote_choice(): RemoteChoice | null {
    const { socket, on, remote } = this.globals;
    return chooseRemote(remote, { socket, on, env: this.terminal.env, cwd: this.terminal.cwd });
  }

  /**
   * Sets `remote` if the command goes to a remote cluster.
   * @throws CliError if the remote is invalid, or the command can run only on a host
   */
  async prepare(): Promise<void> {
    try {
      const choice = this.remote === null ? this.remote_choice : null;
      if (choice === null) return;
      const reason = whyLocal(this.called);
      if (reason !== undefined)
        throw usageError(
          `${this.called.join(' ')} must run on a host of the cluster, because ${reason}`,
          'the same command as root on a host',
        );
      const { remoteSettings } = await import('../remote/settings.ts');
      const { RemoteConnection } = await import('../remote/connection.ts');
      this.remote = new RemoteConnection(remoteSettings(this.terminal.env, choice));
    } catch (error) {
      throw error instanceof CliError ? error : usageError((error as Error).message, 'skein remote list');
    }
  }

  /**
   * Returns the cluster's name. This works locally without a quorum, and remotely without any particular
   * right.
   */
  async clusterName(): Promise<string> {
    await this.prepare();
    if (this.remote)
      return (await this.remote.json<{ cluster_name: string }>('GET', '/skein/v1/session')).cluster_name;
    const { rows } = await this.call('query', { resource: 'cluster', fields: ['name'], stale: true });
    return String(rows[0]?.['name']);
  }

  /** Returns the cluster's feature level, or 1 if an old server does not tell it. It needs no right. */
  async featureLevel(): Promise<number> {
    await this.prepare();
    const cluster = this.remote
      ? await this.remote.json<Row>('GET', '/skein/v1/session')
      : (await this.call('query', { resource: 'cluster', fields: ['feature_level'] })).rows[0];
    return Number(cluster?.['feature_level'] ?? 1);
  }

  private async open(): Promise<ApiClient> {
    await this.prepare();
    return this.remote
      ? (await import('../remote/calls.ts')).remoteApi(this.remote)
      : connectApi(this.socket_path);
  }

  /** Returns the connection. A new one is opened after {@link disconnect}. */
  connect(): Promise<ApiClient> {
    this.client ??= this.open();
    return this.client;
  }

  async call<M extends keyof ApiMethods>(
    method: M,
    params: ApiMethods[M]['params'],
    options?: CallOptions,
  ): Promise<ApiMethods[M]['result']> {
    const client = await this.connect();
    // Print a notice if the call is slow, because some calls wait half a minute when there is no leader.
    // Calls without a timeout, such as watching a job, show their own progress. The check of a host needs no
    // leader, and is slow because it starts a test guest.
    const quiet = options?.timeout_ms === null || method === 'host.check' || !this.terminal.err_is_tty;
    const notice = quiet ? null : setTimeout(() => this.terminal.err(slow_notice), slow_notice_after_ms);
    try {
      return await client.call(method, params, options);
    } finally {
      if (notice !== null) clearTimeout(notice);
    }
  }

  /**
   * Like {@link call}, but retries over a new connection if the old one broke or the outcome is unknown. Use
   * it only for calls that are safe to repeat. The retries are limited, and each is reported on standard
   * error. It does not retry once `isOver` returns true.
   */
  async callAgain<M extends keyof ApiMethods>(
    method: M,
    params: ApiMethods[M]['params'],
    options?: CallOptions & { isOver?(): boolean },
  ): Promise<ApiMethods[M]['result']> {
    for (let attempt = 0; ; attempt++) {
      try {
        return await this.call(method, params, options);
      } catch (error) {
        const pause_ms = retry_pauses_ms[attempt];
        if (this.ended || options?.isOver?.() || !mayRetry(error, attempt) || pause_ms === undefined)
          throw error;
        this.terminal.err(`skein: ${(error as Error).message}; retrying in ${pause_ms / 1000} s\n`);
        await this.disconnect();
        await new Promise((resolve) => setTimeout(resolve, pause_ms));
      }
    }
  }

  /**
   * Returns the rows of a resource, with all fields unless `fields` names some. With `stale`, the node
   * answers from its local data without asking the leader, and the age of that data is printed.
   */
  async query(
    resource: QueryKind,
    names: readonly string[],
    stale: boolean,
    fields: readonly string[] | null = null,
  ): Promise<readonly Row[]> {
    const answer = await this.call('query', {
      resource,
      names,
      ...(fields ? { fields } : {}),
      ...(stale ? { stale: true } : {}),
      ...this.words,
    });
    this.tellAge(answer);
    return answer.rows;
  }

  /**
   * Runs a query whose cells have a status that says why a value is missing. For a stale read, it prints the
   * age of the data.
   */
  async cells(question: ApiMethods['query2']['params']): Promise<ApiMethods['query2']['result']> {
    const answer = await this.call('query2', { ...question, ...this.words });
    this.tellAge(answer);
    if (answer.unanswered)
      this.terminal.err(
        `skein: this list may be incomplete: no answer from ${answer.unanswered.join(', ')}\n`,
      );
    return answer;
  }

  private get words(): { readonly ganeti?: true } {
    return this.globals.ganeti === true ? { ganeti: true } : {};
  }

  private tellAge({ stale_ms }: { readonly stale_ms: number | null }): void {
    if (stale_ms === null) return;
    this.terminal.err(
      `skein: using this node’s local data, which is ${(stale_ms / 1000).toFixed(1)} s old\n`,
    );
  }

  /** Returns the row of the object with this name, and throws if there is none. */
  async queryOne(resource: QueryKind, name: string, stale = false): Promise<Row> {
    const rows = await this.query(resource, [name], stale);
    const row = rows[0];
    if (row) return row;
    throw new CliError(`there is no ${resource} "${name}"`, `${resourceCommand(resource)} list`);
  }

  print(text: string): void {
    this.terminal.out(`${text}\n`);
  }

  printLines(lines: readonly string[]): void {
    if (lines.length > 0) this.terminal.out(`${lines.join('\n')}\n`);
  }

  printJson(value: unknown): void {
    this.print(JSON.stringify(value, null, 2));
  }

  /** Ends the connection, so that the process can end. */
  async disconnect(): Promise<void> {
    const client = this.client;
    this.client = null;
    if (!client) return;
    try {
      const connected = await client;
      const notice = connected.notice?.() ?? '';
      if (notice !== '') this.terminal.err(`skein: ${notice}\n`);
      connected.close();
    } catch (error) {
      // A connection that was never established needs no closing, and its error was already reported to the
      // caller.
      if (!(error instanceof ApiCallError || error instanceof CliError)) throw error;
    }
  }

  /** Ends the session permanently. Pending calls fail and are not retried. */
  async end(): Promise<void> {
    this.ended = true;
    await this.disconnect();
  }
}

/**
 * Returns whether to retry. If the first attempt finds no agent or no quorum, that error is final. If it
 * loses its connection, later attempts may wait for the agent and the quorum to return.
 */
function mayRetry(error: unknown, attempt: number): boolean {
  if (!(error instanceof ApiCallError)) return false;
  return (
    error.code === 'unknown-outcome' ||
    ((error.code === 'unavailable' || error.code === 'no-quorum') && attempt > 0)
  );
}
