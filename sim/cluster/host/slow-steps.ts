/**
 * Makes the steps of jobs slow or hang, as they do when they wait for something outside the cluster or copy
 * much data. A step is selected by its verb, which is the node operation that it calls.
 */
import type { VerbName } from '../../../src/ops/verbs/node-verbs.ts';
import type { SimProcess } from './sim-process.ts';

/**
 * The verbs that can be made slow. This list is not taken from the job engine, so that a verb which the
 * engine cannot interrupt is noticed.
 */
export const slow_verbs = [
  'backup.probe',
  'backup.take-over',
  'backup.config',
  'backup.list',
  'backup.find',
  'backup.create',
  'backup.verify',
  'backup.load',
  'backup.await-boot',
  'backup.delete',
  'export.send',
  'snapshot.take',
  'snapshot.copy',
  'snapshot.restore',
  'instance.clone',
  'image.fetch',
  'image.copy',
  'os.create',
  'os.rename',
  'disk.copy',
  'disk.compare',
  'instance.send',
  'node.hooks',
  'node.restricted',
  'test.delay',
] as const satisfies readonly VerbName[];

export type SlowVerb = (typeof slow_verbs)[number];

/** The hypervisor's driver gives up a migration that has sent nothing for this long. */
const max_send_stall_ms = 30_000;
const poll_ms = 500;

export class SlowSteps {
  #verbs: readonly SlowVerb[] = [];
  #spared: readonly SlowVerb[] = [];
  #delay_ms = 0;
  readonly #onDelay: () => void;

  constructor(onDelay: () => void) {
    this.#onDelay = onDelay;
  }

  /** Replaces the earlier setting, also for the steps that are waiting. */
  set(verbs: readonly SlowVerb[], delay_ms: number): void {
    this.#verbs = verbs;
    this.#spared = [];
    this.#delay_ms = delay_ms;
  }

  /**
   * Lets new migrations run at normal speed, because repairs need them. Those that are waiting fail when the
   * driver would give them up.
   */
  spareMigrations(): void {
    this.#spared = ['instance.send'];
  }

  has(verb: SlowVerb): boolean {
    return this.#verbs.includes(verb);
  }

  /** Resolves when a step may continue, and rejects if it is aborted first. */
  async wait(verb: SlowVerb, proc: SimProcess, signal: AbortSignal): Promise<void> {
    if (this.#spared.includes(verb)) return;
    if (this.has(verb)) this.#onDelay();
    for (let waited_ms = 0; this.has(verb) && waited_ms < this.#delay_ms; waited_ms += poll_ms) {
      await proc.sleep(poll_ms);
      if (signal.aborted) throw new Error(`${verb} was aborted`);
      if (this.#spared.includes(verb) && waited_ms >= max_send_stall_ms)
        throw new Error('nothing could be sent');
    }
  }
}
