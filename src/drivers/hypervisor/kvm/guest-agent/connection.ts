/**
 * One short connection to the QEMU guest agent. The other end is the guest, which is not trusted: every wait
 * has a timeout, and a connection reads a limited number of bytes.
 *
 * The guest does not notice connections, so either direction may still hold a part of an earlier exchange.
 * Each connection therefore begins with `guest-sync-delimited`. No command is sent before the agent has
 * answered that, so an agent that starts later never finds an old command waiting.
 */
import { randomInt } from 'node:crypto';
import { connect, type Socket } from 'node:net';
import { oneLine } from '../../../../text/escape.ts';
import { DriverError } from '../../../types.ts';

/**
 * This byte is never valid in JSON. It resets the agent's parser, and the agent puts it before its sync
 * reply.
 */
const delimiter = '\xff';
/** Enough for the interfaces of a guest with a thousand containers. */
export const max_received_bytes = 512 << 10;
const max_sync_reply_bytes = 64;
const max_error_characters = 200;

/** @throws DriverError `failed` unless the line is a successful reply */
function parseReply(command: string, line: string): unknown {
  let reply: { return?: unknown; error?: { desc?: unknown } } | null;
  try {
    reply = JSON.parse(Buffer.from(line, 'latin1').toString('utf8'));
  } catch {
    throw new DriverError('failed', `the guest agent's reply to ${command} is not JSON`);
  }
  if (reply?.return !== undefined) return reply.return;
  const given = reply?.error?.desc;
  const reason =
    typeof given === 'string' ? oneLine(given.slice(0, max_error_characters)) : 'no reason was given';
  throw new DriverError('failed', `the guest agent refused ${command}: ${reason}`);
}

export class AgentConnection {
  readonly #socket: Socket;
  /**
   * Called with each chunk of data, or with an empty string when the connection has ended. While it is null,
   * data is dropped.
   */
  #onChange: ((chunk: string) => void) | null = null;
  #ended: string | null = null;

  private constructor(path: string) {
    this.#socket = connect(path).setEncoding('latin1');
    this.#socket.on('data', (chunk: string) => {
      if (this.#socket.bytesRead > max_received_bytes)
        this.#end(`it sent more than ${max_received_bytes} bytes`);
      else this.#onChange?.(chunk);
    });
    this.#socket.on('error', (error) => this.#end(error.message));
    this.#socket.on('close', () => this.#end('the connection was closed'));
  }

  /** Resolves when the agent has answered. @throws DriverError `timeout` or `failed` */
  static async open(path: string, timeout_ms: number): Promise<AgentConnection> {
    const connection = new AgentConnection(path);
    const id = randomInt(2 ** 31);
    const expected = new RegExp(`${delimiter}\\{"return": ?${id}\\}\\r?\\n`);
    let tail = '';
    await connection.#exchange(delimiter, 'guest-sync-delimited', { id }, timeout_ms, (chunk) => {
      const text = tail + chunk;
      tail = text.slice(-max_sync_reply_bytes);
      return expected.test(text);
    });
    return connection;
  }

  /** @throws DriverError `failed`, or `timeout`, after which the agent may still carry out the command */
  async execute(command: string, timeout_ms: number, args?: object): Promise<unknown> {
    let text = '';
    await this.#exchange('', command, args, timeout_ms, (chunk) => {
      text += chunk;
      return chunk.includes('\n');
    });
    return parseReply(command, text.slice(0, text.indexOf('\n')));
  }

  close(): void {
    this.#end('the connection was closed');
  }

  #end(reason: string): void {
    this.#ended ??= reason;
    this.#socket.destroy();
    this.#onChange?.('');
  }

  /**
   * Sends a command and passes each received chunk to `isComplete`. A timeout closes the connection, because
   * a late reply would be taken for the reply to the next command.
   */
  #exchange(
    prefix: string,
    command: string,
    args: object | undefined,
    timeout_ms: number,
    isComplete: (chunk: string) => boolean,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (error?: DriverError): void => {
        clearTimeout(timer);
        this.#onChange = null;
        if (error === undefined) resolve();
        else {
          this.close();
          reject(error);
        }
      };
      const late = `the guest agent did not answer ${command} within ${Math.round(timeout_ms / 100) / 10} s`;
      const timer = setTimeout(() => settle(new DriverError('timeout', late)), timeout_ms);
      this.#onChange = (chunk) => {
        if (this.#ended !== null)
          settle(new DriverError('failed', `cannot use the guest agent: ${this.#ended}`));
        else if (isComplete(chunk)) settle();
      };
      if (this.#ended !== null) this.#onChange('');
      else
        this.#socket.write(`${prefix}${JSON.stringify({ execute: command, arguments: args })}\n`, 'latin1');
    });
  }
}

/**
 * Runs `act` with a connection to a guest's agent, after all earlier uses have finished. `timeout_ms` limits
 * the wait for the agent's first answer.
 */
export type UseAgent = <T>(timeout_ms: number, act: (agent: AgentConnection) => Promise<T>) => Promise<T>;
