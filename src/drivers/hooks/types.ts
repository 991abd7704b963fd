/** The driver interface for the administrator's hook scripts. */

/** The result of one hook script. `problem` is '' if it succeeded. */
export interface HookReport {
  readonly script: string;
  readonly problem: string;
}

export interface HookDriver {
  /** Returns the hooks that have scripts, as a sorted list of `HOOK-pre` and `HOOK-post` names. */
  list(): Promise<readonly string[]>;
  /**
   * Runs all scripts of a hook, even after one of them fails. It ends in bounded time.
   * @param phase If null, the scripts are in the directory named `hook` itself, and do not get the general
   * variables such as GANETI_HOOKS_PHASE.
   * @param env The variables for the scripts, without the prefix `GANETI_`.
   */
  run(
    hook: string,
    phase: 'pre' | 'post' | null,
    env: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<readonly HookReport[]>;
}
