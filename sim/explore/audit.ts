/**
 * Checks that the Raft model checker merges states correctly. It treats two input histories of a Raft member
 * as one state if they lead to the same key (a text that describes the state). The audit tries every input
 * after the second history that was tried after the first. Both must give the same output and the same next
 * key. It covers a uniform random sample of all merges.
 */
import type { History, Members, Merge, Step } from './member.ts';
import { entryText } from './names.ts';

export class Audit {
  readonly #max_samples: number;
  readonly #random: () => number;
  readonly #sample: Merge[] = [];
  #seen = 0;

  constructor(most: number, random: () => number) {
    this.#max_samples = most;
    this.#random = random;
  }

  /** Reservoir sampling (Vitter, 1985, algorithm R). */
  note(merge: Merge): void {
    this.#seen++;
    if (this.#sample.length < this.#max_samples) {
      this.#sample.push(merge);
      return;
    }
    const at = Math.floor(this.#random() * this.#seen);
    if (at < this.#max_samples) this.#sample[at] = merge;
  }

  run(members: Members): { readonly audited: number; readonly unlike: readonly string[] } {
    const unlike: string[] = [];
    const sample = this.#sample.splice(0);
    for (const { state, other } of sample) {
      for (const [number, step] of [...state.value.steps]) {
        const input = members.inputs.at(number);
        const again = members.take(state, other, input.value);
        const difference = differs(step, again);
        if (difference === null) continue;
        unlike.push(
          `after "${input.text}": ${difference}\n  first: ${pathText(state.value.history)}\n  other: ${pathText(other)}`,
        );
        break;
      }
    }
    return { audited: sample.length, unlike };
  }
}

function pathText({ start, inputs }: History): string {
  const log = start.entries.map(entryText).join(' ');
  return [`[${log}]`, ...inputs.map((input) => JSON.stringify(input))].join(' ');
}

/** Returns the difference between two steps, or null if there is none. */
function differs(a: Step, b: Step): string | null {
  if (a.breach !== b.breach) return `breach ${a.breach} or ${b.breach}`;
  if (a.to !== b.to) return `states\n${linesApart(a.to.text, b.to.text)}`;
  const said = (step: Step): string => {
    const { committed, reads, reads_failed, accepted } = step.outcome;
    return JSON.stringify([
      step.sent.toSorted((x, y) => x - y),
      committed.map(entryText),
      reads,
      reads_failed,
      accepted,
    ]);
  };
  return said(a) === said(b) ? null : `${said(a)} or ${said(b)}`;
}

function linesApart(a: string, b: string): string {
  const ours = new Set(a.split('\n'));
  const theirs = new Set(b.split('\n'));
  const only = (lines: Set<string>, sign: string): string[] =>
    [...lines].map((line) => `    ${sign} ${line}`);
  return [...only(ours.difference(theirs), '-'), ...only(theirs.difference(ours), '+')].join('\n');
}
