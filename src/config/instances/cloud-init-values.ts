/**
 * The schemas of an instance's OS parameters. From feature level 4, the SSH keys and the user data for
 * cloud-init may be longer than other values.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import type { Params } from '../value-types.ts';
import {
  cloud_init_params,
  max_ssh_keys_chars,
  max_user_data_bytes,
  user_data_params,
} from './os-parameters.ts';

/**
 * The limit for encrypted user data. It is twice the plain limit, because Base64 encoding and encryption each
 * increase the size by a third.
 */
const max_sealed_chars = 2 * max_user_data_bytes;

function withLongValues(
  usual: z.ZodType<Params>,
  names: readonly string[],
  max_chars: number,
): z.ZodType<Params> {
  const any_length = z.record(is.shortKey, z.union([z.string(), z.number(), z.boolean(), z.null()]));
  return any_length.superRefine((params, ctx) => {
    const rest = { ...params };
    for (const name of names) {
      const value = params[name];
      if (typeof value === 'string' && value.length <= max_chars) rest[name] = '';
    }
    for (const issue of usual.safeParse(rest).error?.issues ?? []) ctx.addIssue({ ...issue });
  });
}

export const osParams: z.ZodType<Params> = withLongValues(
  is.params,
  [cloud_init_params.ssh_keys],
  max_ssh_keys_chars,
);
export const privateOsParams: z.ZodType<Params> = withLongValues(
  is.sealedParams,
  user_data_params,
  max_sealed_chars,
);

/** Whether an agent that knows only feature level 3 would refuse the keys or the user data. */
export function hasLargeCloudInitData({
  osparams,
  osparams_private = {},
}: {
  readonly osparams: Params;
  readonly osparams_private?: Params;
}): boolean {
  return (
    String(osparams[cloud_init_params.ssh_keys]).length > limits.text_chars ||
    user_data_params.some((name) => String(osparams_private[name]).length > limits.sealed_chars)
  );
}
