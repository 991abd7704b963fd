/** Counts the events of node:test, and prints each failure once. */
import { relative } from 'node:path';
import type { TestEvent } from 'node:test/reporters';
import { inspect } from 'node:util';
import { isExpectedSkip } from '../../test/expected-skips.ts';

const max_printed_characters = 12_000;

function describe(error: Error): string {
  const { cause = error, exitCode, signal } = error as Error & { exitCode?: number; signal?: string };
  if (exitCode !== undefined) return `The process ended with ${signal ?? `the status ${exitCode}`}.`;
  // An assertion's message already shows its values.
  const { code, stack } = Object(cause) as { code?: string; stack?: string };
  const text = code === 'ERR_ASSERTION' && stack ? stack : typeof cause === 'string' ? cause : inspect(cause);
  return text
    .replace(/^ +at .*\bnode:.*[^{\n]$\n?/gm, '')
    .trimEnd()
    .slice(0, max_printed_characters);
}

export class Report {
  passed = 0;
  failed = 0;
  /** The number of skipped tests for each reason. A skipped group of tests counts as one. */
  readonly skips = new Map<string, number>();
  readonly seconds = new Map<string, number>();
  readonly #no_skips: boolean;
  readonly #commandFor: (file: string) => string;

  constructor(no_skips: boolean, commandFor: (file: string) => string) {
    this.#no_skips = no_skips;
    this.#commandFor = commandFor;
  }

  /**
   * Follows the events of one process. If it runs several files, each is a suite of the top level, whose
   * title is the file's name.
   */
  follow(files: readonly string[]): { add(event: TestEvent): void; end(is_stopped: boolean): void } {
    const is_shared = files.length > 1;
    let file = files[0]!;
    let ended = 0;
    let began_ms = performance.now();
    /** What the file has printed. It is shown only if the file fails. */
    let output = '';
    let has_failed = false;

    const fail = (text: string): void => {
      this.failed += 1;
      has_failed = true;
      console.log(`\n${text}`);
    };
    const endFile = (): void => {
      if (has_failed && output !== '') console.log(`\nThe last output of ${file}:\n${output.trimEnd()}`);
      if (has_failed) console.log(`\nTo repeat it: ${this.#commandFor(file)}\n`);
      this.seconds.set(file, (performance.now() - began_ms) / 1000);
      [has_failed, began_ms, output] = [false, performance.now(), ''];
    };
    const add = ({ type, data }: TestEvent): void => {
      const is_total = type === 'test:diagnostic' && data.file === undefined;
      if ((type === 'test:stdout' || type === 'test:stderr' || type === 'test:diagnostic') && !is_total)
        output = `${output}${data.message.trimEnd()}\n`.slice(-max_printed_characters);
      if (type !== 'test:pass' && type !== 'test:fail') return;
      const is_process = data.nesting === 0 && data.file?.endsWith(data.name);
      const is_file = is_shared && data.nesting === 0 && !is_process;
      // What an earlier file has left running may be the reason why the process failed.
      if (is_shared && is_process) file = files.join(' ');
      if (type === 'test:fail') {
        const { error } = data.details;
        if ((error as { failureType?: string }).failureType !== 'subtestsFailed' || !has_failed)
          fail(`Failed: ${data.name} (${file})\n${describe(error)}`);
      } else if (data.skip) {
        const reason = data.skip === true ? 'no reason was given' : data.skip;
        if (this.#no_skips && !isExpectedSkip(relative('.', file), reason))
          fail(`Skipped, but it must run: ${data.name} (${file})\n${reason}`);
        else this.skips.set(reason, (this.skips.get(reason) ?? 0) + 1);
      } else if (data.details.type !== 'suite' && !is_process) this.passed += 1;
      if (!is_file) return;
      endFile();
      ended += 1;
      file = files[ended] ?? files.join(' ');
    };
    const end = (is_stopped: boolean): void => {
      if (is_shared && ended < files.length && !has_failed && !is_stopped) {
        file = files.join(' ');
        fail(`The process exited before the end of ${files[ended]}.`);
      }
      if (has_failed || !is_shared) endFile();
    };
    return { add, end };
  }

  summary(): string {
    const skips = [...this.skips].sort(([, a], [, b]) => b - a);
    const lines = skips.map(([reason, count]) => `${String(count).padStart(5)}  ${reason}\n`);
    const skipped = skips.reduce((sum, [, count]) => sum + count, 0);
    const list = lines.length === 0 ? '' : `\nSkipped:\n${lines.join('')}`;
    return `${list}\n${this.passed} passed, ${this.failed} failed, ${skipped} skipped`;
  }
}
