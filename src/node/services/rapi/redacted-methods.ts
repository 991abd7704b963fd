/**
 * Wraps the API methods so that they remove secrets, for clients that may not see them. Every route goes
 * through these wrappers.
 */
import { namesAllowed } from '../../../config/access/api-token.ts';
import { redacted, redactSecrets } from '../../../text/redact.ts';
import type { ApiHandler } from '../../base/api/api-server.ts';
import { HttpError } from '../../base/api/http-error.ts';
import { redactPaced } from '../../base/api/paced.ts';
import type { ApiMethods } from '../api/api-types.ts';

type Methods = Pick<ReadonlyMap<string, ApiHandler>, 'get'>;

/**
 * `cluster:modify` is equivalent to root on the hosts, so hiding secrets from its holder would be pointless.
 */
export function maySeeSecrets(rights: readonly string[]): boolean {
  return namesAllowed(rights, 'cluster', 'modify').includes('*');
}

/**
 * Refuses OS parameters that contain the redaction placeholder. A client that reads the parameters, changes
 * one and sends them all back would otherwise overwrite the hidden values.
 */
function refusePlaceholders({ jobs }: ApiMethods['submit']['params']): void {
  for (const op of jobs.flatMap(({ ops }) => ops))
    for (const [name, value] of Object.entries(op['osparams'] ?? {}))
      if (typeof value === 'string' && value.includes(redacted))
        throw new HttpError(
          400,
          `The OS parameter ${name} contains the placeholder of a hidden value: send the real value, or leave the parameter out`,
        );
}

export function redactedMethods(methods: Methods): Methods {
  return {
    get(name: string): ApiHandler | undefined {
      const handler = methods.get(name);
      // The answer of `api-token.add` is not redacted, because whoever creates a token, such as the admin of
      // a project, must get its secret.
      if (handler === undefined || name === 'api-token.add') return handler;
      return async (params, context) => {
        if (name === 'submit') refusePlaceholders(params as ApiMethods['submit']['params']);
        // Apply a query's filter to the redacted values. A filter on the real values would reveal them by the
        // rows that it selects.
        const given = name === 'query2' && params['filter'] ? { ...params, filter_redacted: true } : params;
        const event = (data: unknown): void => context.event(redactSecrets(data));
        return redactPaced(await handler(given, { ...context, event }), context.pace);
      };
    },
  };
}
