/**
 * The `reader` parameter, with which an access rule tells an API method who the caller is. The method can
 * then restrict itself to what that caller may see.
 */
import * as z from 'zod';
import type { StateView } from '../../../../config/api.ts';
import { role } from '../../../../config/projects/project-schemas.ts';
import type { Bearer } from '../../../base/api/bearer.ts';

export const reader_schema = z.object({
  token: z.object({ name: z.string(), uuid: z.string(), rights: z.array(z.string()) }),
  is_user: z.exactOptional(z.literal(true)),
  roles: z.exactOptional(z.array(z.tuple([z.string(), role]))),
});
type Reader = z.output<typeof reader_schema>;

export const isMember = ({ roles }: Bearer): boolean => (roles?.size ?? 0) > 0;

/** The same caller with its roles in projects, but without its other rights. */
export const rolesOnly = (who: Bearer): Bearer => ({ ...who, token: { ...who.token, rights: [] } });

export function readerOf({ token: { name, uuid, rights }, is_user, roles }: Bearer): Reader {
  return {
    token: { name, uuid, rights: [...rights] },
    ...(is_user && { is_user }),
    ...(roles && { roles: [...roles] }),
  };
}

export function asBearer(reader: Reader, state: StateView): Bearer {
  return { ...reader, roles: new Map(reader.roles), state };
}
