/**
 * Runs a `tcpdump` that receives the packets that a NIC's packet filter logs as dropped. The kernel allows
 * only one reader, so all clients that watch the NIC share it.
 */
import { Writable } from 'node:stream';
import { containedArgv } from '../../process/contained-argv.ts';
import { runCommand } from '../../process/run-command.ts';
import type { NetworkNamespace } from '../namespace.ts';
import type { LoggedPacket } from './logged-packets.ts';
import { createPacketReader } from './logged-packets.ts';
import { log_group } from './verdicts.ts';

/** tcpdump is stopped after a whole period of this length in which no client has read the entries. */
const idle_ms = 8_000;
const kept_packets = 200;

export class DropCapture<Entry> {
  /** Resolves when tcpdump has ended. It never rejects. */
  readonly ended: Promise<void>;
  readonly #listening = Promise.withResolvers<Error | null>();
  #entries: readonly Entry[] = [];
  #reads = 0;

  constructor(namespace: NetworkNamespace, toEntry: (packet: LoggedPacket) => Entry) {
    this.ended = this.#run(namespace, toEntry)
      .then(
        () => new Error('tcpdump ended early'),
        (error: Error) => error,
      )
      .then(this.#listening.resolve);
  }

  /** Waits until tcpdump is listening, and returns the latest entries. */
  async read(): Promise<readonly Entry[]> {
    const failure = await this.#listening.promise;
    if (failure) throw failure;
    this.#reads += 1;
    return this.#entries;
  }

  async #run(namespace: NetworkNamespace, toEntry: (packet: LoggedPacket) => Entry): Promise<void> {
    const packetsOf = createPacketReader();
    const argv = await namespace.argv('tcpdump', '-i', `nflog:${log_group}`, '-U', '-w', '-');
    await runCommand(await containedArgv(argv), {
      timeout_ms: idle_ms,
      progress: async () => this.#reads,
      onLine: (line) => {
        if (line.includes('listening on')) this.#listening.resolve(null);
      },
      output: new Writable({
        write: (chunk: Buffer, _encoding, done) => {
          this.#entries = [...this.#entries, ...packetsOf(chunk).map(toEntry)].slice(-kept_packets);
          done();
        },
      }),
    });
  }
}
