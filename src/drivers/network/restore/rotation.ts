/**
 * Chooses the few network namespaces to inspect in each round of periodic checks, because inspecting one
 * starts several programs. If two rounds cannot cover all of them, changes are not found promptly anyway, so
 * only one is inspected in each round.
 */
export class Rotation {
  readonly #per_round: number;
  #next = 0;

  constructor(per_round: number) {
    this.#per_round = per_round;
  }

  due<T>(items: readonly T[]): ReadonlySet<T> {
    const first = this.#next < items.length ? this.#next : 0;
    const count = items.length > 2 * this.#per_round ? 1 : this.#per_round;
    const due = [...items.slice(first), ...items.slice(0, first)].slice(0, count);
    this.#next = (first + due.length) % Math.max(1, items.length);
    return new Set(due);
  }
}
