/** Makes sure that a guest is at rest on its source, and remembers how to undo each change there. */

import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { lossOfImported } from '../../src/config/copies/imported.ts';
import { judgeReport } from '../../src/config/copies/reported.ts';
import type { Permit, Refusal } from '../../src/config/copies/rule.ts';
import { shellWord } from '../../src/text/escape.ts';
import type { Terminal } from '../runtime/terminal.ts';
import {
  type Argv,
  type Change,
  type GuestSource,
  type GuestState,
  ImportError,
  type SourceGuest,
  type SourceHost,
} from './types.ts';

const remedy_timeout_ms = 660_000;
const remedy_poll_ms = 1_000;
const max_remedies = 8;
/** Shared storage may not show that a guest has run in between, so the state is watched during the copy. */
const watch_ms = 10_000;

/** The copied data may mix two states of the guest. */
export class SourceChanged extends ImportError {}

/** @throws ImportError if the guest is in use, unless `--shutdown` is given and can help */
export function refuseObstacles({ obstacles }: GuestState, may_shut_down = false): void {
  const left = obstacles.filter(({ remedy }) => !may_shut_down || remedy === null);
  if (left.length === 0) return;
  const can_help = left.every(({ remedy }) => remedy !== null);
  throw new ImportError(
    left.map(({ reason }) => reason).join('; '),
    can_help ? 'the same command with --shutdown, which changes that on the source' : '',
  );
}

export class SourceGuard {
  readonly #host: SourceHost;
  readonly #source: GuestSource;
  readonly #id: string;
  readonly #terminal: Terminal;
  /** What the user has confirmed, because it cannot be known. */
  readonly #confirmed: string | null;
  #remedies: Change[] = [];
  /** The remedy that has not been seen to take effect. A shutdown may still do so. */
  #unconfirmed: Change | null = null;
  #activations: Change[] = [];

  constructor(
    host: SourceHost,
    source: GuestSource,
    id: string,
    terminal: Terminal,
    confirmed: string | null,
  ) {
    this.#host = host;
    this.#source = source;
    this.#id = id;
    this.#terminal = terminal;
    this.#confirmed = confirmed;
  }

  #commandText(argv: Argv): string {
    const line = argv.map(shellWord).join(' ');
    const { destination } = this.#host;
    return destination === null ? line : `ssh ${shellWord(destination)} ${shellWord(line)}`;
  }

  /** The commands that put the source back as it was, in the order in which to run them. */
  get undo(): readonly string[] {
    return [...this.#remedies, ...this.#activations].reverse().map(({ undo }) => this.#commandText(undo));
  }

  /**
   * Removes one obstacle after the other. The source's HA would restart a guest that stopped too early.
   * @param isGivenUp Ends this before the next remedy.
   */
  async shutDown(isGivenUp = () => false): Promise<void> {
    let state = await this.#source.state(this.#id);
    while (state.obstacles.length > 0 && this.#remedies.length < max_remedies && !isGivenUp()) {
      refuseObstacles(state, true);
      const { obstacles } = state;
      const remedy = obstacles[0]!.remedy!;
      // The way back is printed now, because this process may be killed.
      this.#terminal.err(
        `Running ${this.#commandText(remedy.argv)}\n  To undo it: ${this.#commandText(remedy.undo)}\n`,
      );
      this.#remedies.push(remedy);
      this.#unconfirmed = remedy;
      const deadline_ms = performance.now() + remedy_timeout_ms;
      await this.#host.run(remedy.argv, remedy_timeout_ms);
      for (; ; await sleep(remedy_poll_ms)) {
        state = await this.#source.state(this.#id);
        // A lock or a swap file may outlast the guest for a moment.
        if (state.obstacles.length < obstacles.length && state.obstacles.every((each) => each.remedy)) break;
        if (performance.now() > deadline_ms)
          throw new ImportError(`after ${remedy_timeout_ms / 60_000} minutes, ${state.obstacles[0]!.reason}`);
      }
      this.#unconfirmed = null;
    }
  }

  /** Whether {@link shutDown} has changed something that is not undone yet. */
  get has_changed(): boolean {
    return this.#remedies.length > 0;
  }

  /**
   * Undoes {@link shutDown}, and so starts the guest again. What could not be undone stays in {@link undo}.
   * @throws ImportError at the first command that fails
   */
  async restore(): Promise<void> {
    for (const remedy of this.#remedies.toReversed()) {
      const { obstacles } = await this.#source.state(this.#id);
      if (!obstacles.some((each) => isDeepStrictEqual(each.remedy, remedy))) {
        this.#terminal.err(`Running ${this.#commandText(remedy.undo)}
`);
        await this.#host.run(remedy.undo, remedy_timeout_ms);
      } else if (remedy === this.#unconfirmed) {
        const text = `${this.#commandText(remedy.argv)} has had no effect so far, but may still have one`;
        this.#terminal.err(`WARNING: ${text}
`);
        continue;
      }
      this.#remedies = this.#remedies.filter((each) => each !== remedy);
    }
  }

  async #state(): Promise<GuestState> {
    const state = await this.#source.state(this.#id);
    if (state.unknown !== null && this.#confirmed === null && state.obstacles.length === 0)
      throw new ImportError(`its state is no longer known: ${state.unknown}`);
    return state;
  }

  /** Returns the guest as it is at rest, with its volumes readable until {@link release}. */
  async hold(): Promise<SourceGuest> {
    refuseObstacles(await this.#state());
    const guest = await this.#source.describe(this.#id);
    for (const change of guest.activations ?? []) {
      this.#activations.push(change);
      await this.#host.run(change.argv);
    }
    return this.#activations.length === 0 ? guest : this.#source.describe(this.#id);
  }

  /** A volume that cannot be deactivated stays in {@link undo}. */
  async release(): Promise<void> {
    for (const change of this.#activations.toReversed())
      if ((await this.#host.attempt(change.undo).catch(() => null)) !== null)
        this.#activations = this.#activations.filter((each) => each !== change);
  }

  async #needRest(): Promise<void> {
    const [obstacle] = (await this.#state()).obstacles;
    if (obstacle)
      throw new SourceChanged(`its state on the source changed during the import: ${obstacle.reason}`);
  }

  async needUnchanged(before: SourceGuest): Promise<void> {
    await this.#needRest();
    const factsOf = ({ machine, content }: SourceGuest): object => ({ machine, ...content, archive: null });
    if (!isDeepStrictEqual(factsOf(await this.#source.describe(this.#id)), factsOf(before)))
      throw new SourceChanged('its disks or its configuration changed on the source during the import');
  }

  /**
   * Asks the source whether it still has the guest's disks. Otherwise the imported ones are the last copy.
   */
  async permitRollback({ content }: SourceGuest): Promise<Permit | Refusal> {
    const problem = await this.#source.describe(this.#id).then(
      (now) =>
        content.disks.every(({ size_bytes }, at) => (now.content.disks[at]?.size_bytes ?? -1) >= size_bytes)
          ? null
          : 'no longer has all of its disks',
      ({ message }: Error) => `cannot be checked (${message})`,
    );
    return judgeReport(lossOfImported(this.#id), problem);
  }

  /** Calls `fail` if the guest comes into use before the result is disposed. */
  watch(fail: (error: unknown) => void): Disposable {
    let is_over = false;
    const look = (): Promise<unknown> =>
      this.#needRest().then(
        () => is_over || timer.refresh(),
        (error: unknown) => is_over || fail(error),
      );
    const timer = setTimeout(look, watch_ms);
    return {
      [Symbol.dispose]() {
        is_over = true;
        clearTimeout(timer);
      },
    };
  }
}
