/**
 * Talks to the QEMU guest agent of one running guest. Its socket serves one client at a time, so uses are
 * queued. This queue is separate from that of the guest's monitor, so an unresponsive guest agent delays
 * nothing else.
 */
import { join } from 'node:path';
import { createTurns } from '../../../../runtime/turns.ts';
import { DriverError } from '../../../types.ts';
import type { GuestFiles } from '../guest-directory.ts';
import { guestAddresses } from './addresses.ts';
import { AgentConnection, type UseAgent } from './connection.ts';
import { Freezer } from './freezer.ts';

const poll_interval_ms = 10_000;
const thaw_interval_ms = 1_000;
const answer_timeout_ms = 2_000;
/**
 * The number of unanswered polls after which a guest's IP addresses are forgotten. A busy guest thus keeps
 * them although it misses a poll or two.
 */
const max_missed_polls = 3;
/**
 * How long to wait for the guest agent to refuse `guest-shutdown`. That command has a reply only if it fails,
 * so silence counts as success.
 */
const refusal_timeout_ms = 1_000;

export class GuestAgent {
  readonly pid: number;
  readonly freezer: Freezer;
  readonly #socket: string;
  readonly #onWarning: (text: string) => void;
  readonly #turns = createTurns();
  #addresses: readonly string[] | null = null;
  #answering = false;
  #missed_polls = 0;
  #poll_at_ms = 0;
  #thaw_at_ms = 0;
  #refreshing = false;
  #warned = false;
  #shutdown: Promise<boolean> | null = null;

  constructor(
    files: Pick<GuestFiles, 'directory' | 'guest_agent'>,
    pid: number,
    onWarning: (text: string) => void,
  ) {
    this.pid = pid;
    this.#socket = files.guest_agent;
    this.#onWarning = onWarning;
    this.freezer = new Freezer(this.#use, join(files.directory, 'frozen'), pid);
  }

  /** The IP addresses that the guest agent last reported, or null if it does not answer. */
  get addresses(): readonly string[] | null {
    return this.#addresses;
  }

  /** Whether the agent answered when it was last used. */
  get answering(): boolean {
    return this.#answering;
  }

  readonly #use: UseAgent = (timeout_ms, act) =>
    this.#turns.take('', async () => {
      const agent = await AgentConnection.open(this.#socket, timeout_ms).catch((error: unknown) => {
        this.#answering = false;
        throw error;
      });
      this.#answering = true;
      return await act(agent).finally(() => agent.close());
    });

  /**
   * Retries a pending thaw or polls the IP addresses, if that is due. It never rejects, and it returns at
   * once if an earlier call is still running.
   */
  async refresh(macs: readonly string[], now_ms: number): Promise<void> {
    // While the file systems are frozen, the guest agent accepts hardly any command.
    if (this.#refreshing || this.freezer.active) return;
    this.#refreshing = true;
    if (await this.freezer.owesThaw()) await this.#retryThaw(now_ms);
    else await this.#poll(macs, now_ms);
    this.#refreshing = false;
  }

  async #retryThaw(now_ms: number): Promise<void> {
    if (now_ms < this.#thaw_at_ms) return;
    this.#thaw_at_ms = now_ms + thaw_interval_ms;
    try {
      await this.freezer.thawIfOwed();
      this.#warned = false;
    } catch (error) {
      if (!this.#warned)
        this.#onWarning(
          `its file systems may be frozen, and the thaw is retried: ${(error as Error).message}`,
        );
      this.#warned = true;
    }
  }

  async #poll(macs: readonly string[], now_ms: number): Promise<void> {
    if (now_ms < this.#poll_at_ms) return;
    this.#poll_at_ms = now_ms + poll_interval_ms;
    try {
      const reply = await this.#use(answer_timeout_ms, (agent) =>
        agent.execute('guest-network-get-interfaces', answer_timeout_ms),
      );
      this.#addresses = guestAddresses(reply, macs);
      this.#missed_polls = 0;
    } catch {
      // Many guests have the channel but no agent, which is not worth a warning.
      this.#missed_polls += 1;
      if (this.#missed_polls >= max_missed_polls) this.#addresses = null;
    }
  }

  /**
   * Thaws the guest and asks it to power off. Resolves with whether the agent has accepted that, and never
   * rejects.
   * @param signal once it is aborted, the request is no longer sent
   */
  shutDown(signal: AbortSignal): Promise<boolean> {
    const request = async (agent: AgentConnection): Promise<boolean> => {
      if (signal.aborted) return false;
      return await agent.execute('guest-shutdown', refusal_timeout_ms, { mode: 'powerdown' }).then(
        () => true,
        (error: unknown) => error instanceof DriverError && error.code === 'timeout',
      );
    };
    this.freezer.interrupt('the guest is being shut down');
    this.#shutdown ??= this.freezer
      .thawIfOwed()
      .then(() => this.#use(answer_timeout_ms, request))
      .catch(() => false)
      .finally(() => {
        this.#shutdown = null;
      });
    return this.#shutdown;
  }
}
