/**
 * Keeps the whole audit trail on three nodes, called its holders, without the Raft log. A node sends each new
 * record to them at once. After a failure or a change of holders, it compares its files with theirs and sends
 * those that differ.
 */
import type { Node } from '../../../config/model.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import type { Member } from '../../base/member-types.ts';
import type { Allowances } from './allowance.ts';
import { Outbox } from './outbox.ts';
import type { AuditRecord } from './record.ts';
import { keptFiles, type Retention } from './retention.ts';
import type { TrailFiles } from './trail-files.ts';

const holder_count = 3;
const first_retry_ms = 1_000;
const last_retry_ms = 600_000;
const compare_every_ms = 6 * 3_600_000;
const timeout_ms = 30_000;

/** Returns the holders, which are the three healthy nodes that have been in the cluster longest. */
export function holdersOf(nodes: readonly Node[]): readonly Node[] {
  return nodes
    .filter(({ health, offline }) => health === 'member' && !offline)
    .sort((a, b) => a.member - b.member)
    .slice(0, holder_count);
}

interface Deps extends Pick<Member, 'env' | 'mesh'> {
  readonly files: TrailFiles;
  readonly allowances: Allowances;
  retention(): Retention;
}

/** Keeps one holder's copy up to date with this node's records. */
export class RemoteCopy {
  readonly #deps: Deps;
  readonly #member: number;
  /**
   * For each file, the local and the remote digest at the time it was last sent. They may differ permanently,
   * because a node that is not a holder has only some of each day's records.
   */
  readonly #sent = new Map<string, string>();
  readonly #task: Task;
  readonly outbox = new Outbox(
    (records) => this.#send(records),
    () => this.compareIn(this.#retryMs()),
  );

  constructor(deps: Deps, member: number) {
    this.#deps = deps;
    this.#member = member;
    this.#task = startTask(deps.env, 'audit-copies', {
      first_ms: first_retry_ms,
      every_ms: compare_every_ms,
      retry_ms: () => this.#retryMs(),
      on_failure: ({ message }) => {
        // Warn only once the backoff has reached its maximum. The node may merely be restarting or waiting
        // for its upgrade.
        const level = this.#retryMs(this.#task.failures() - 1) === last_retry_ms ? 'warn' : 'debug';
        deps.env.log(level, 'cannot copy the audit trail to another node', { member, error: message });
      },
      no_problem: 'An unreachable node has its own problem.',
      run: () => this.#compare(),
    });
  }

  #retryMs(failures: number = this.#task.failures()): number {
    return backoffDelay(first_retry_ms, last_retry_ms, failures);
  }

  async #send(records: readonly AuditRecord[]): Promise<void> {
    const { mesh, allowances } = this.#deps;
    allowances.learn(await mesh.call(this.#member, 'audit.add', { records }, { timeout_ms }));
  }

  /** Schedules a comparison, unless an earlier one is due. */
  compareIn(delay_ms: number = first_retry_ms): void {
    this.#task.wake(delay_ms);
  }

  async #compare(): Promise<void> {
    const { env, mesh, files, retention } = this.#deps;
    const ours = await files.summaries();
    if (ours.length === 0) return;
    const theirs = await mesh.call(this.#member, 'audit.files', {}, { timeout_ms });
    const sizes = new Map<string, number>();
    for (const { file, bytes } of [...ours, ...theirs])
      sizes.set(file, Math.max(bytes, sizes.get(file) ?? 0));
    const kept = new Set(keptFiles(sizes, retention(), env.wall_s()));
    const digests = new Map(theirs.map(({ file, digest }) => [file, digest]));
    for (const { file, digest } of ours) {
      const their_digest = digests.get(file);
      const pair = `${digest} ${their_digest}`;
      if (digest === their_digest) this.#sent.delete(file);
      else if (kept.has(file) && this.#sent.get(file) !== pair) {
        for await (const records of files.pieces(file)) {
          if (this.#task.signal.aborted) return;
          await this.#send(records);
        }
        if (their_digest !== undefined) this.#sent.set(file, pair);
      }
    }
  }

  stop(): void {
    this.#task.stop();
  }
}
