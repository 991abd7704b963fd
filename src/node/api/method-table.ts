/** Registers methods of the local API, so that each validates its parameters and returns its declared result. */
import * as z from 'zod';
import { type ApiContext, ApiFailure, type ApiHandler } from './api-server.ts';
import type { ApiMethods } from './api-types.ts';

export const no_params = z.object({});

export interface MethodTable {
  readonly methods: ReadonlyMap<string, ApiHandler>;
  on<M extends keyof ApiMethods, P>(
    name: M,
    schema: z.ZodType<P>,
    handler: (params: P, ctx: ApiContext) => Promise<ApiMethods[M]['result']>,
  ): void;
}

/** @param before runs after validation and before each handler */
export function methodTable(before?: () => Promise<unknown>): MethodTable {
  const methods = new Map<string, ApiHandler>();
  return {
    methods,
    on(name, schema, handler) {
      methods.set(name, (params, ctx) => {
        const parsed = schema.safeParse(params);
        if (parsed.success)
          return before ? before().then(() => handler(parsed.data, ctx)) : handler(parsed.data, ctx);
        const problem = z.prettifyError(parsed.error).replaceAll('\n', ' ');
        return Promise.reject(new ApiFailure('invalid', `${name}: ${problem}`));
      });
    },
  };
}
