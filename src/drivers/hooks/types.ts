/** The driver interface for the administrator's hook scripts. */

/** The result of one hook script. `problem` is '' if it succeeded. */
export interface HookReport {
  readonly script: string;
  readonly problem: string;
}

export interface HookDriver {
  /** Operations for which there are scripts, as `HOOK-pre` and `HOOK-post`, sorted. */
  list(): Promise<readonly string[]>;
  /**
   * Runs all scripts for an operation, also after one that fails. Ends in bounded time.
   * @param phase null: they are in the directory `hook` itself, and told nothing
   * @param env without the prefix `GANETI_`
   */
  run(
    hook: string,
    phase: 'pre' | 'post' | null,
    env: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<readonly HookReport[]>;
}
