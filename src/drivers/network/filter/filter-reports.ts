/**
 * Reports the rule counters and the dropped packets of the packet filters on this host's guest NICs. Reading
 * them never changes or delays a filter.
 */
import { randomUUID } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { createTurns } from '../../../runtime/turns.ts';
import { DriverError } from '../../types.ts';
import { DropCapture } from './drop-capture.ts';
import type { FilteredNics, KnownNic } from './filtered-nics.ts';
import type { Cause, CounterReport, DroppedPacket, DropReport, RuleCounter } from './types.ts';
import { causesOf, markOf } from './verdicts.ts';

const max_captures = 64;
const parallel_reads = 4;
/** Results are reused for this long, so that clients cannot make the host start programs continuously. */
const reuse_ms = 500;
const former_rule: Cause = { group: null, action: 'drop', rule: 'matches a rule that has just changed' };

type Nics = Pick<FilteredNics, 'list' | 'filterOf'>;
type Capture = DropCapture<{ readonly serial: number; readonly packet: DroppedPacket }>;

export class FilterReports {
  readonly #nics: Nics;
  readonly #turns = createTurns();
  readonly #counts = new Map<string, Promise<readonly RuleCounter[]>>();
  /**
   * The running captures, keyed by the inode of the filter's namespace, because a guest that restarts gets a
   * new namespace.
   */
  readonly #captures = new Map<number, Capture>();
  /** A random ID that distinguishes this agent's cursors from those of another host or an earlier agent. */
  readonly #epoch = randomUUID();
  #serial = 0;
  #reads = 0;

  constructor(nics: Nics) {
    this.#nics = nics;
  }

  async counters(nic_uuids: readonly string[]): Promise<CounterReport> {
    const { results, warnings } = await this.#forEach(nic_uuids, 'read the counters', (known) => {
      const { uuid } = known.nic;
      let counts = this.#counts.get(uuid);
      if (counts === undefined) {
        counts = this.#turns
          .take(String(this.#reads++ % parallel_reads), () => this.#readCounters(known))
          .finally(() => setTimeout(() => this.#counts.delete(uuid), reuse_ms).unref());
        this.#counts.set(uuid, counts);
      }
      return counts;
    });
    return { counters: results.flat(), warnings };
  }

  /** Starts or continues to watch these NICs, and returns what they have dropped since the cursor. */
  async drops(nic_uuids: readonly string[], cursor: string = ''): Promise<DropReport> {
    const [epoch, serial] = cursor.split(':');
    const [first, last] = [epoch === this.#epoch ? Number(serial) : 0, this.#serial];
    const { results, warnings } = await this.#forEach(nic_uuids, 'log the dropped packets', async ({ nic }) =>
      (await this.#captureOf(nic)).read(),
    );
    const entries = results.flat().filter((entry) => entry.serial > first && entry.serial <= last);
    return {
      packets: entries.sort((a, b) => a.serial - b.serial).map(({ packet }) => packet),
      cursor: `${this.#epoch}:${last}`,
      watching: results.length > 0,
      warnings,
    };
  }

  async #forEach<T>(
    nic_uuids: readonly string[],
    what: string,
    act: (known: KnownNic) => Promise<T>,
  ): Promise<{ results: T[]; warnings: string[] }> {
    const warnings: string[] = [];
    const wanted = new Set(nic_uuids);
    const filtered = this.#nics.list().filter(({ nic, applied }) => wanted.has(nic.uuid) && applied !== null);
    const attempts = filtered.map(async (known): Promise<T[]> => {
      try {
        if (known.applied === undefined) throw new Error('its present rules are not loaded yet');
        return [await act(known)];
      } catch (error) {
        const { message, hint } = error as DriverError;
        warnings.push(
          `cannot ${what} of NIC ${known.nic.index} of ${known.instance_name}: ${message}${hint ? `; on its host, ${hint}` : ''}`,
        );
        return [];
      }
    });
    return { results: (await Promise.all(attempts)).flat(), warnings };
  }

  async #readCounters({ nic, applied }: KnownNic): Promise<readonly RuleCounter[]> {
    const filter = this.#nics.filterOf(nic.uuid);
    if (filter.reporting() === 'silent')
      throw new DriverError(
        'unsupported',
        'the kernel refused the rules that count',
        'run modprobe nft_objref, and restart the agent',
      );
    const text = await filter.namespace.run(['nft', 'list', 'counters'], { max_output_bytes: 16 << 20 });
    const found = text.matchAll(/counter (\w+) \{\s+packets (\d+)/g);
    const counts = new Map(found.map(([, name, packets]) => [name, Number(packets)]));
    // A rule whose group of peers is empty has no counter in the kernel.
    return [...causesOf(applied!)]
      .filter(([name, { group }]) => group !== null || counts.has(name))
      .map(([name, cause]) => ({ nic: nic.index, ...cause, count: counts.get(name) ?? 0 }));
  }

  async #captureOf({ uuid, index }: KnownNic['nic']): Promise<Capture> {
    const filter = this.#nics.filterOf(uuid);
    const { ino } = await stat(filter.namespace.path);
    if (filter.reporting() !== 'logs')
      throw new DriverError(
        'unsupported',
        'the kernel refused the rules that log',
        'run modprobe -a nft_log nft_limit nfnetlink_log, and restart the agent',
      );
    const running = this.#captures.get(ino);
    if (running) return running;
    if (this.#captures.size >= max_captures)
      throw new Error(`${max_captures} NICs of its host are being watched already; try again later`);
    const capture: Capture = new DropCapture(filter.namespace, ({ mark, ...headers }) => {
      const { group, rule } = this.#causeOf(uuid, mark);
      return { serial: ++this.#serial, packet: { ...headers, nic: index, group, rule } };
    });
    this.#captures.set(ino, capture);
    void capture.ended.then(() => setTimeout(() => this.#captures.delete(ino), reuse_ms).unref());
    return capture;
  }

  #causeOf(nic_uuid: string, mark: number): Cause {
    const plan = this.#nics.list().find(({ nic }) => nic.uuid === nic_uuid)?.applied;
    for (const [name, cause] of plan ? causesOf(plan) : [])
      if (cause.action === 'drop' && markOf(name) === mark) return cause;
    return former_rule;
  }
}
