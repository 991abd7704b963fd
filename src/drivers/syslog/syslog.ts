/**
 * Sends audit records to a syslog server in the format of RFC 5424. Sending never blocks the caller, and
 * records that the server does not accept are dropped.
 */
import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import { parseSyslogAddress, type SyslogAddress, syslog_address_hint } from '../../text/syslog-address.ts';

/** The facility "log audit" with the severity "notice". */
const priority = 13 * 8 + 5;
const max_unsent_bytes = 1 << 20;
const idle_timeout_ms = 30_000;
/**
 * The length limit for a message. Servers may treat the rest of a longer message as a new one. The default
 * limit of rsyslog is 8,096 bytes.
 */
const max_message_chars = 7_500;

interface Loggable {
  readonly id: string;
  readonly time: number;
  readonly kind: string;
}

const asciiJson = (value: object): string =>
  JSON.stringify(value).replace(
    /[^ -~]|</g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** The message is JSON in printable ASCII without `<`, so no text in it can end the line or begin another. */
export function syslogLine(host: string, record: Loggable): string {
  let message = asciiJson(record);
  if (message.length > max_message_chars)
    message = asciiJson({
      ...record,
      objects: [],
      summary: undefined,
      changes: undefined,
      details: { truncated: 'true' },
    });
  return `<${priority}>1 ${new Date(record.time * 1000).toISOString()} ${host} skein - ${record.kind} - ${message}`;
}

interface Connection {
  isOpen(): boolean;
  write(line: string): void;
  close(): void;
}

type OnError = (error: Error) => void;

function openTcp({ host, port }: SyslogAddress, onError: OnError): Connection {
  const socket = connect({ host, port, timeout: idle_timeout_ms }).on('error', onError).resume().unref();
  const stalled = (): Error => new Error('the server does not accept data');
  socket.on('timeout', () => socket.destroy(socket.writableLength > 0 ? stalled() : undefined));
  return {
    isOpen: () => socket.writable,
    write(line) {
      if (socket.writableLength > max_unsent_bytes) socket.destroy(stalled());
      else socket.write(`${line}\n`);
    },
    close: () => socket.destroySoon(),
  };
}

function openUdp({ host, port }: SyslogAddress, onError: OnError): Connection {
  const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4')
    .on('error', onError)
    .unref();
  return {
    isOpen: () => true,
    write(line) {
      if (socket.getSendQueueSize() > max_unsent_bytes) onError(new Error('the network is too slow'));
      else socket.send(line, port, host, (error) => error && onError(error));
    },
    close: () => void socket.close(),
  };
}

export class SyslogSender {
  readonly #onError: OnError;
  #url = '';
  #connection: Connection | null = null;

  constructor(onError: OnError) {
    this.#onError = onError;
  }

  /**
   * Sends a line to the syslog server at this URL, and connects first if necessary. It never throws, and
   * reports errors to `onError`.
   */
  send(url: string, line: string): void {
    try {
      if (url !== this.#url || !this.#connection?.isOpen()) {
        this.close();
        const address = parseSyslogAddress(url);
        if (address === null) throw new Error(syslog_address_hint);
        this.#connection = (address.tcp ? openTcp : openUdp)(address, this.#onError);
        this.#url = url;
      }
      this.#connection.write(line);
    } catch (error) {
      this.#onError(error as Error);
    }
  }

  close(): void {
    this.#connection?.close();
    this.#connection = null;
  }
}
