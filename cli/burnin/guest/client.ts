/**
 * Talks to the test program in a guest of `skein cluster burnin` over its serial console. Every command is
 * safe to repeat.
 */
import { randomInt } from 'node:crypto';
import { backoffDelay } from '../../../src/runtime/backoff.ts';
import { createQueue } from '../../../src/runtime/turns.ts';
import {
  type Answer,
  type Command,
  decodeAnswer,
  encodeRequest,
  faultMessage,
  longest_line,
  type Values,
} from './protocol.ts';

export interface SerialLine {
  write(bytes: Uint8Array): void;
  onData(listener: (bytes: Uint8Array) => void): void;
  onClose(listener: () => void): void;
}

/**
 * The guest reported damage or an I/O error, or it refused a command. After damage or an I/O error it stops
 * writing, and every command fails in the same way until the next boot.
 */
export class GuestFault extends Error {}

/** The guest did not answer in time, or the line closed. */
export class GuestSilent extends Error {}

export interface GuestStatus {
  /** The number from which the guest generates its test data, or 0 until the disk is initialized. */
  readonly seed: number;
  /** The guest keeps writing numbered records to its disk. This is the number of the last durable record. */
  readonly record: number;
  /** The last record that the guest found on its disk at this boot. */
  readonly boot_record: number;
  /** The number that `setMark` has set. The guest keeps it only in memory, so it is 0 after each boot. */
  readonly mark: number;
  readonly disk_mib: number;
}

interface Pending {
  onAnswer(answer: Answer): void;
  onClose(): void;
}

const first_resend_ms = 250;
const longest_resend_ms = 2_000;
const mib = 2 ** 20;
const largest_word = 2 ** 32 - 1;

function inRange(name: string, value: number, least: number, most: number): number {
  if (Number.isInteger(value) && value >= least && value <= most) return value;
  throw new RangeError(`The ${name} is ${value}, but it must be an integer from ${least} to ${most}.`);
}

function macWords(mac: string): readonly number[] {
  if (!/^[0-9a-f][02468ace](:[0-9a-f]{2}){5}$/i.test(mac))
    throw new RangeError(`"${mac}" is not a unicast MAC address such as aa:00:00:12:34:56.`);
  const bytes = Buffer.from(mac.replaceAll(':', ''), 'hex');
  return [bytes.readUInt32LE(0), bytes.readUInt16LE(4)];
}

export class GuestClient {
  readonly #line: SerialLine;
  readonly #silence_ms: number;
  #partial_line = '';
  #closed = false;
  #pending: Pending | undefined;
  readonly #commands = createQueue();

  /**
   * @param silence_ms how long the guest may send nothing. It does not limit the duration of a command,
   * because long commands report progress.
   */
  constructor(line: SerialLine, silence_ms: number) {
    this.#line = line;
    this.#silence_ms = silence_ms;
    line.onData((bytes) => this.#receive(bytes));
    line.onClose(() => {
      this.#closed = true;
      this.#pending?.onClose();
    });
  }

  async status(): Promise<GuestStatus> {
    const [seed, record, boot_record, mark, disk_mib] = await this.#ask('status');
    return { seed, record, boot_record, mark, disk_mib };
  }

  async setMark(mark: number): Promise<void> {
    await this.#ask('set mark', inRange('mark', mark, 0, largest_word));
  }

  /**
   * Fills the disk after its first MiB with test data, and makes the guest start writing records. On a large
   * disk it fills only 256 MiB, in pieces that include the last MiB. A repeated call writes nothing and
   * returns the same size.
   */
  async initialize(seed: number): Promise<{ bytes: number }> {
    const [covered_mib] = await this.#ask('initialize', inRange('seed', seed, 1, largest_word));
    return { bytes: covered_mib * mib };
  }

  /** Reads and verifies all that the guest has filled. The guest writes no records meanwhile. */
  async check(): Promise<{ bytes: number }> {
    const [covered_mib] = await this.#ask('check');
    return { bytes: covered_mib * mib };
  }

  /** Fills up to 256 MiB of the new part of the disk. It does nothing if the disk has not grown. */
  async useGrowth(): Promise<void> {
    await this.#ask('use growth');
  }

  /**
   * Turns the memory load on or off. The load rewrites 32 MiB at 5 MiB/s, and verifies each page first. It is
   * off after a boot.
   */
  async setMemoryLoad(on: boolean): Promise<void> {
    await this.#ask('set memory load', Number(on));
  }

  /** Verifies every page that the memory load has written since the boot. */
  async checkMemory(): Promise<void> {
    await this.#ask('check memory');
  }

  /**
   * Returns whether another burn-in guest echoed a frame within about 2 s. The size includes the Ethernet
   * header.
   */
  async ping(nic: number, peer_mac: string, frame_bytes: number): Promise<boolean> {
    const values = [inRange('NIC index', nic, 0, 1), inRange('frame size', frame_bytes, 60, 1514)];
    const [answered] = await this.#ask('ping', ...values, ...macWords(peer_mac));
    return answered === 1;
  }

  /** Returns the vendor and model of each PCI function that the guest has from its host, as `10de:27b8`. */
  async passedIds(): Promise<readonly string[]> {
    const ids: string[] = [];
    for (;;) {
      const [id] = await this.#ask('passed ID', ids.length);
      if (id === 0) return ids;
      ids.push([id & 0xffff, id >>> 16].map((half) => half.toString(16).padStart(4, '0')).join(':'));
    }
  }

  /** Returns how many of the host's USB devices are connected to the guest's controllers. */
  async countUsb(): Promise<number> {
    return (await this.#ask('count USB'))[0];
  }

  #receive(bytes: Uint8Array): void {
    const lines = (this.#partial_line + Buffer.from(bytes).toString('latin1')).split('\n');
    this.#partial_line = lines.pop()!.slice(-longest_line);
    for (const answer of lines.map(decodeAnswer)) if (answer) this.#pending?.onAnswer(answer);
  }

  /**
   * Sends a command after all earlier commands have ended, because the guest remembers only its last answer.
   */
  #ask(command: Command, ...values: number[]): Promise<Values> {
    return this.#commands.take(() => this.#exchange(command, values));
  }

  async #exchange(command: Command, values: readonly number[]): Promise<Values> {
    // The tag is random, because the console may replay the answers to an earlier client.
    const tag = randomInt(1, largest_word);
    const { promise, resolve, reject } = Promise.withResolvers<Values>();
    const giveUp = (reason: string, cause?: unknown): void =>
      reject(new GuestSilent(`The guest did not answer the command "${command}": ${reason}.`, { cause }));
    let resend: NodeJS.Timeout | undefined;
    // The pause between resends grows, so that a slow guest does not get requests faster than it can answer
    // them.
    const send = (pause_ms: number): void => {
      resend = setTimeout(send, pause_ms, backoffDelay(pause_ms, longest_resend_ms, 1));
      try {
        this.#line.write(encodeRequest(tag, command, values));
      } catch (error) {
        giveUp('its console accepts no input', error);
      }
    };
    const silence = setTimeout(
      () => giveUp(`it was silent for ${this.#silence_ms / 1000} s`),
      this.#silence_ms,
    );
    this.#pending = {
      onClose: () => giveUp('its console was closed'),
      onAnswer: (answer) => {
        // A progress report with any tag resets the timers, because the guest may still be working on a
        // command from an earlier connection.
        if (answer.kind === 'working') for (const timer of [resend, silence]) timer?.refresh();
        else if (answer.tag !== tag) return;
        else if (answer.kind === 'done') resolve(answer.values);
        else reject(new GuestFault(faultMessage(answer.values)));
      },
    };
    if (this.#closed) this.#pending.onClose();
    else send(first_resend_ms);
    try {
      return await promise;
    } finally {
      clearTimeout(resend);
      clearTimeout(silence);
      this.#pending = undefined;
    }
  }
}
