/**
 * The part of oracle O15 that follows the data. Whenever Skein deletes or overwrites a volume, a living
 * volume must be left that is at least as good: it has the same acknowledged writes, and no damage that a
 * comparison has found. The only excuses are a request for that loss (requested-losses.ts), and a copy that
 * died after its host had answered for it.
 */
import type { Content, Destruction, Volume, VolumeData } from '../host/volume-data.ts';
import type { RequestedLosses } from './requested-losses.ts';

export interface LastCopyDeps {
  readonly data: VolumeData;
  readonly requests: RequestedLosses;
  now_ms(): number;
  /** Whether the host is off, or the storage under the volume hangs. */
  isDead(volume: Volume): boolean;
  fail(what: string): void;
}

/** How old an answer may be when a host acts on it. This is 15 s, and a margin for clocks that are off. */
const race_ms = 16_000;

export class LastCopyOracle {
  readonly #deps: LastCopyDeps;
  /** What each volume held when its host last answered for it, by the host that had asked. */
  readonly #answers = new WeakMap<
    Volume,
    Map<string, { readonly at_ms: number; readonly content: Content }>
  >();

  constructor(deps: LastCopyDeps) {
    this.#deps = deps;
  }

  answered(host: string, disk: string, asker: string): void {
    const { data, now_ms } = this.#deps;
    const volume = data.find(host, disk);
    const content = data.contentOf(volume);
    // A later question that finds nothing does not withdraw an earlier answer.
    if (volume === undefined || content.write === 0) return;
    this.#answers.set(
      volume,
      (this.#answers.get(volume) ?? new Map()).set(asker, { at_ms: now_ms(), content }),
    );
  }

  destroyed({ how, by, volume, content, decided_ms }: Destruction): void {
    const { data, requests, isDead } = this.#deps;
    this.#answers.delete(volume);
    const history = data.historyOf(volume.disk);
    const needed = Math.min(content.write, history.acknowledged);
    const isDisk = ({ origin, disk }: Volume): boolean => requests.isDisk(origin ?? disk);
    if (needed === 0 || !isDisk(volume) || requests.isGivenUp(history)) return;
    const is_last_good = content.damage === requests.goodDamage(history);
    const isAsGood = ({ write, damage }: Content): boolean =>
      write >= needed && (!is_last_good || damage === content.damage);
    const wasAsGood = (other: Volume): boolean => {
      const answer = this.#answers.get(other)?.get(by);
      return answer !== undefined && decided_ms - answer.at_ms <= race_ms && isAsGood(answer.content);
    };
    const left = data.relativesOf(volume.disk).filter(isDisk);
    if (left.some((other) => (!isDead(other) && isAsGood(data.contentOf(other))) || wasAsGood(other))) return;
    const others = left.map((other) => {
      const { write, damage } = data.contentOf(other);
      const flaws = `${isDead(other) ? ', dead' : ''}${damage === content.damage ? '' : ', differs'}`;
      return `${other.host ?? 'shared storage'} (write ${write}${flaws})`;
    });
    this.#deps.fail(
      `O15: ${by} ${how} the last good copy of ${requests.nameOf(history)}, ${volume.path} with write ${needed}; left: ${others.join(', ') || 'nothing'}`,
    );
  }
}
