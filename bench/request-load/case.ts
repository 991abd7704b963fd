/** What a case of the load is, and the names of the objects that cases can use. */
import type { QueryKind } from '../../src/node/services/query/fields/index.ts';

export const instance_count = 4_000;
/** The first instances run. */
export const running_count = 12;
export const project = 'shop';
export const password = 'only for this load';

export const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));

export const instanceName = (at: number): string => `vm${at}.example.com`;
export const running = instanceName(0);
export const stopped = instanceName(instance_count - 1);

/** What a case knows when it makes the request of one caller. */
export interface Turn {
  /** A name for the objects of this caller. */
  readonly own: string;
  /** No other request has it. */
  readonly unique: string;
  readonly leader: string;
  /** A recent job of the history. */
  readonly job: number;
  /**
   * The port of a server of the load itself on 127.0.0.1, which closes every connection. Cases contact
   * nothing else.
   */
  readonly port: number;
  /** A directory of the lab. */
  readonly dir: string;
  fields(kind: QueryKind): readonly string[];
  /** A text in the answer that this caller got for an earlier case, or `none`. */
  earlier(name: string, key: string): string;
}

export interface Traits {
  /** Tells the cases of one method or route apart. */
  readonly label?: string;
  /**
   * One caller at least must get one of these outcomes, so that a case cannot pass because of a mistake in
   * its parameters. The default is `ok`.
   */
  readonly expect?: readonly string[];
  /** How many of these requests each caller sends at once. */
  readonly copies?: number;
  /** Only these callers send it, because each answer takes seconds. The default is all. */
  readonly callers?: readonly string[];
  /** Root does not send it, because it would stop the agent, as it is meant to. */
  readonly remote_only?: true;
  /** The answer never ends, so the caller leaves after a moment. */
  readonly endless?: true;
  /** It changes nothing, and is also sent in the mix of the costliest requests. */
  readonly mixed?: true;
}

export interface MethodCase extends Traits {
  params(turn: Turn): unknown;
}

export interface RouteCase extends Traits {
  /** What stands in the places of the path, in order. */
  readonly path?: (turn: Turn) => readonly (string | number)[];
  readonly query?: (turn: Turn) => string;
  readonly body?: (turn: Turn) => unknown;
}
