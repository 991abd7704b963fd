/**
 * Coverage marks, which count how often a run has reached each rare state. A test proves nothing about a
 * state that it never reaches, so the names are declared in advance and the table also shows zeros.
 */
export class Marks<Name extends string = string> {
  readonly #counts = new Map<Name, number>();

  /** @param names All marks that can be reached, in the order in which the table lists them. */
  constructor(names: readonly Name[]) {
    for (const name of names) this.#counts.set(name, 0);
  }

  /** @throws RangeError for a name that was not declared */
  hit(name: Name, times = 1): void {
    const count = this.#counts.get(name);
    if (count === undefined) throw new RangeError(`mark '${name}' was not declared`);
    this.#counts.set(name, count + times);
  }

  count(name: Name): number {
    return this.#counts.get(name) ?? 0;
  }

  /** Adds what another run reached. */
  merge(other: Marks<Name>): void {
    for (const [name, count] of other.#counts) this.#counts.set(name, (this.#counts.get(name) ?? 0) + count);
  }

  get reached(): readonly Name[] {
    return [...this.#counts].filter(([, count]) => count > 0).map(([name]) => name);
  }

  get missed(): readonly Name[] {
    return [...this.#counts].filter(([, count]) => count === 0).map(([name]) => name);
  }

  /** Returns one line per mark, with its count and its name. */
  table(): string {
    const width = Math.max(...[...this.#counts.values()].map((count) => String(count).length), 1);
    return [...this.#counts].map(([name, count]) => `${String(count).padStart(width)}  ${name}`).join('\n');
  }
}
