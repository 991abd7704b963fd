/** Carries Ctrl-C, or another cause for ending an import, to whatever runs at that moment. */

export class Interrupt {
  #controller = new AbortController();
  /** Takes the next request in place of {@link abort}. */
  #postpone: ((reason: unknown) => void) | null = null;

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  abort(reason: unknown): void {
    this.#controller.abort(reason);
  }

  /** Handles a signal from the user. */
  request(reason: unknown): void {
    const postpone = this.#postpone;
    this.#postpone = null;
    if (postpone) postpone(reason);
    else this.abort(reason);
  }

  /** Lets the clean-up run, until the next request. Returns why the import was aborted, if it was. */
  renew(): unknown {
    const { reason } = this.signal;
    this.#controller = new AbortController();
    return reason;
  }

  /** Runs `work`. A request ends it only after `grace_ms`, or together with a second request. */
  async finishing(
    work: (isRequested: () => boolean) => Promise<void>,
    grace_ms: number,
    announce: () => void,
  ): Promise<void> {
    using atEnd = new DisposableStack();
    this.#postpone = (reason) => {
      announce();
      const timer = setTimeout(() => this.abort(reason), grace_ms);
      atEnd.defer(() => {
        clearTimeout(timer);
        this.abort(reason);
      });
    };
    try {
      await work(() => this.#postpone === null);
    } finally {
      this.#postpone = null;
    }
  }
}
