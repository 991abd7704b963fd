/** What a kind of object declares in order to become a resource and a data source. */

import type { RightKind } from '../../src/config/access/api-token.ts';
import type { OpInput } from '../../src/config/model.ts';
import { dryRun, runJob } from '../cluster/jobs.ts';
import type { Key } from '../cluster/query.ts';
import { type Context, hasRole, needRight, type Session } from '../cluster/session.ts';
import type { Attributes, Values } from '../model/attributes.ts';
import { missingFrom } from '../model/compare.ts';

export type Named = Values & { readonly id: string; readonly name: string };

/** Each `check` method runs during the plan, and rejects if the apply would fail. */
export interface Actions<T> {
  checkCreate(context: Context, wanted: T): Promise<void>;
  checkUpdate(context: Context, present: T, wanted: T): Promise<void>;
  checkRemove(context: Context, present: T): Promise<void>;
  /** Resolves with the outputs that cannot be read later. */
  create(context: Context, wanted: T): Promise<Values>;
  update(context: Context, present: T, wanted: T): Promise<void>;
  remove(context: Context, present: T): Promise<void>;
}

export interface Resource<T extends Named = Named> extends Actions<T> {
  readonly type: `skein_${string}`;
  readonly about: string;
  /** The resource's attributes, including `id` and `name`. */
  readonly attributes: Attributes;
  /**
   * Further attributes of the data source. They change by themselves, so they must never reach a resource's
   * plan.
   */
  readonly status?: Attributes;
  readonly id_field: Key['field'];
  /** Set if the cluster leaves out the objects that a token may not read, instead of refusing the query. */
  readonly filtered_by?: RightKind;
  /** `checkCreate` is useful even while these attributes are unknown. */
  readonly checks_without?: readonly string[];
  /**
   * Throws if a setting that the configuration leaves out would be lost. It also runs while values are
   * unknown.
   */
  refuseLosses?(present: Named, config: Values, is_replaced: boolean): void;
  /** Returns why the provider must not change the object for now, or null if it may. */
  whyInactive?(found: Named): string | null;
  /** Resolves with the readable attributes, and with anything else that `update` needs. */
  read(session: Session, key: Key, with_status?: boolean, state?: Named): Promise<Named | null>;
}

/** Pure functions that return the opcodes of one job. */
export interface Opcodes<T> {
  create(wanted: T): readonly OpInput[];
  update(present: T, wanted: T): readonly OpInput[];
  remove(present: T): readonly OpInput[];
}

async function check(context: Context, ops: readonly OpInput[]): Promise<void> {
  const { failure, warnings } = await dryRun(context, ops);
  for (const warning of warnings) context.warn(warning);
  // Only the first opcode's failure counts, because later ones may depend on its effects. The caller has
  // already checked for a name that is taken.
  if (failure?.op === 0 && failure.code !== 'already_exists') throw failure;
}

export function byJobs<T extends Named>(opcodes: Opcodes<T>): Actions<T> {
  return {
    checkCreate: (context, wanted) => check(context, opcodes.create(wanted)),
    checkUpdate: (context, present, wanted) => check(context, opcodes.update(present, wanted)),
    // Only the rights count, because the same apply may first remove what still uses the object.
    async checkRemove({ session }, { name, project }) {
      if (!hasRole(session, project, 'admin')) needRight(session, 'cluster', 'modify', name);
    },
    create: (context, wanted) => runJob(context, opcodes.create(wanted)).then(() => ({})),
    update: (context, present, wanted) => runJob(context, opcodes.update(present, wanted)),
    remove: (context, present) => runJob(context, opcodes.remove(present)),
  };
}

export function tagChanges(
  kind: string,
  id: string,
  present: readonly string[],
  wanted: readonly string[],
): OpInput[] {
  return [
    { OP_ID: 'OP_TAGS_DEL', kind, name: id, tags: missingFrom(wanted, present) },
    { OP_ID: 'OP_TAGS_SET', kind, name: id, tags: missingFrom(present, wanted) },
  ].filter(({ tags }) => tags.length > 0);
}
