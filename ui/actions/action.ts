/** What a button does to the cluster, as data: its jobs or requests, and the equivalent commands. */
import type { ApiMethods } from '../api/call-types.ts';

export interface Op {
  readonly OP_ID: string;
  readonly [parameter: string]: unknown;
}

export interface ApiRequest {
  readonly method: 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly url: string;
  readonly body?: unknown;
  /** The answer is the ID of the action's only job, which the dialog follows. */
  readonly starts_job?: true;
}

export type ApiCall = {
  [M in keyof ApiMethods]: { readonly method: M; readonly params: ApiMethods[M]['params'] };
}[keyof ApiMethods];

export interface Action {
  /** For example "Shut down web1". */
  readonly title: string;
  /** The label of the button that starts it. */
  readonly verb: string;
  readonly text?: string;
  /** What is lost for good. An action with this list is shown as destructive. */
  readonly loses?: readonly string[];
  /** The text that the user must type to confirm. */
  readonly confirm?: string;
  /** The arguments of each equivalent `skein` command. */
  readonly commands: readonly (readonly string[])[];
  /** The jobs to submit, each as a list of opcodes. */
  readonly jobs: readonly (readonly Op[])[];
  /**
   * Requests that take effect without a job. They are sent in order, before the jobs, and are never repeated.
   */
  readonly requests?: readonly ApiRequest[];
  /** An API call that is sent like `requests`, for a method that has no route of its own. */
  readonly call?: ApiCall;
  /** For each job, the opcodes that the cluster is asked about in advance, if not only the first one. */
  readonly checks?: readonly (readonly Op[])[];
  /** True if the job shuts the guest down itself, before the opcodes in `checks`. */
  readonly stops_guest?: boolean;
  /** True if the jobs run one after the other. */
  readonly is_sequence?: true;
  /** A refusal that the cluster has given in a plan or a status. The dialog then does not submit. */
  readonly obstacle?: string | false | null;
}

const quote = (word: string) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);

/** The command as it is typed into a POSIX shell. */
export const commandLine = (args: readonly string[]): string => ['skein', ...args].map(quote).join(' ');

/**
 * Returns positional arguments that a user typed. If one begins with a hyphen, `--` is added so that it is
 * not read as an option.
 */
export const positional = (...words: readonly string[]): readonly string[] =>
  words.some((word) => word.startsWith('-')) ? ['--', ...words] : words;

/** The value of an option such as `-B`, `-H` or `-O`. */
export const keyValues = (values: Readonly<Record<string, string | number>>): string =>
  Object.entries(values)
    .map(([key, value]) => `${key}=${String(value).replace(/[\\,]/g, '\\$&')}`)
    .join(',');

export const sizeArgument = (size_mib: number): string =>
  size_mib % 1024 ? `${size_mib}m` : `${size_mib / 1024}g`;

/**
 * Returns the fields that differ. An edit sends only these, so that it does not undo what somebody else has
 * changed meanwhile.
 */
export const changesOf = <T extends object>(before: T, wanted: T): Partial<T> =>
  Object.fromEntries(
    Object.entries(wanted).filter(
      ([key, value]) => JSON.stringify(value) !== JSON.stringify(before[key as keyof T]),
    ),
  ) as Partial<T>;
