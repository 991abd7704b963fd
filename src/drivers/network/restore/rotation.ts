/** Looking into a namespace costs programs, so only a few namespaces are due in each round. */
export class Rotation {
  readonly #per_round: number;
  #next = 0;

  constructor(per_round: number) {
    this.#per_round = per_round;
  }

  due<T>(items: readonly T[]): ReadonlySet<T> {
    const first = this.#next < items.length ? this.#next : 0;
    const due = [...items.slice(first), ...items.slice(0, first)].slice(0, this.#per_round);
    this.#next = (first + due.length) % Math.max(1, items.length);
    return new Set(due);
  }
}
