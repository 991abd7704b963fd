/** How a method of the local API is declared, and how declarations become handlers. */
import * as z from 'zod';
import { issueInfo } from '../../../errors/error-info.ts';
import type { Member } from '../member-types.ts';
import { type ApiContext, ApiFailure, type ApiHandler } from './api-server.ts';
import type { AccessRule } from './bearer.ts';
import { describeIssues, parseRequest } from './parse-request.ts';

export const no_params = z.object({});

type DeepReadonly<T> = T extends object ? { readonly [K in keyof T]: DeepReadonly<T[K]> } : T;

/** What a caller may pass for a schema. */
export type Input<S> = DeepReadonly<z.input<S>>;

interface Implementation<Deps, S extends z.ZodType, Result> {
  readonly params: S;
  /** The command to suggest to the user if the parameters are invalid. */
  readonly help?: string;
  /** If this returns false, the agent does not have the method. */
  readonly enabled?: (deps: Deps) => boolean;
  run(deps: Deps, params: z.output<S>, ctx: ApiContext): Promise<Result>;
}

interface Method<Deps, S extends z.ZodType, Result> extends Implementation<Deps, S, Result> {
  /**
   * The access rule for tokens and users. `root` refuses all of them. Calls over the local socket are not
   * checked, because only root can open it.
   */
  readonly access: 'root' | NoInfer<AccessRule<Input<S>>>;
}

const declarer =
  (needs_cluster: boolean) =>
  <S extends z.ZodType, Result, Deps = Member>(method: Method<Deps, S, Result>) => ({
    ...method,
    needs_cluster,
  });

/** Declares a method that a host outside a cluster refuses with `no-cluster`. */
export const clusterMethod = declarer(true);
/** Declares a method that also runs on a host outside a cluster. */
export const hostMethod = declarer(false);

/** Creates handlers that validate their parameters before they run the method. */
export function bindMethods<Deps>(
  methods: Readonly<Record<string, Implementation<Deps, z.ZodType, unknown>>>,
  deps: Deps,
): ReadonlyMap<string, ApiHandler> {
  const handlers = new Map<string, ApiHandler>();
  for (const [name, { params, help, enabled, run }] of Object.entries(methods)) {
    if (enabled && !enabled(deps)) continue;
    handlers.set(name, (given, ctx) => {
      const parsed = parseRequest(params, given);
      if (parsed.success) return run(deps, parsed.data, ctx);
      const problem = describeIssues(parsed.error);
      return Promise.reject(
        new ApiFailure('invalid', `${name}: ${problem}`, help, issueInfo(parsed.error.issues[0]!)),
      );
    });
  }
  return handlers;
}
