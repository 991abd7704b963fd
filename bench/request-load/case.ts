/**
 * The types of the cases of the request load benchmark, and the names of the objects that the cases can use.
 * A case is one costly request.
 */
import type { QueryKind } from '../../src/node/services/query/fields/index.ts';

export const instance_count = 4_000;
/** This many instances are running, starting with the first. */
export const running_count = 12;
export const project = 'shop';
export const password = 'only for this load';

export const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));

export const instanceName = (at: number): string => `vm${at}.example.com`;
export const running = instanceName(0);
export const stopped = instanceName(instance_count - 1);

/** The context from which a case builds the request of one caller. */
export interface Turn {
  /** A name for the objects of this caller. */
  readonly own: string;
  /** A name that no other request uses. */
  readonly unique: string;
  readonly leader: string;
  /** The ID of a recent job in the history. */
  readonly job: number;
  /**
   * The port of the benchmark's own server on 127.0.0.1, which closes every connection. Cases contact nothing
   * else.
   */
  readonly port: number;
  /** A directory of the lab. */
  readonly dir: string;
  fields(kind: QueryKind): readonly string[];
  /**
   * Returns the string field `key` of the answer that this caller got for the earlier case `name`, or `none`.
   */
  earlier(name: string, key: string): string;
}

export interface Traits {
  /** Distinguishes several cases of the same method or route. */
  readonly label?: string;
  /**
   * At least one caller must get one of these outcomes, so that a case cannot pass because of a mistake in
   * its parameters. The default is `ok`.
   */
  readonly expect?: readonly string[];
  /** How many of these requests each caller sends at once. */
  readonly copies?: number;
  /** Only these callers send the request, because each answer takes seconds. The default is all callers. */
  readonly callers?: readonly string[];
  /** If true, root does not send the request, because it would succeed and stop the agent. */
  readonly remote_only?: true;
  /** If true, the answer is an endless stream, so the caller disconnects after a moment. */
  readonly endless?: true;
  /**
   * If true, the request changes nothing, and is also part of the mix in which the costliest requests are
   * sent together.
   */
  readonly mixed?: true;
}

export interface MethodCase extends Traits {
  params(turn: Turn): unknown;
}

export interface RouteCase extends Traits {
  /** The values for the placeholders of the route's path, in order. */
  readonly path?: (turn: Turn) => readonly (string | number)[];
  readonly query?: (turn: Turn) => string;
  readonly body?: (turn: Turn) => unknown;
}
