/** Plans the change of one object, and asks the cluster whether it would accept it. */

import { type Context, needRight, ownProject } from '../cluster/session.ts';
import { complete, hasUnknown, type Values } from '../model/attributes.ts';
import { changedKeys, missingFrom, planValues } from '../model/compare.ts';
import { awaitsProject, refuseLostProject } from '../resources/ownership.ts';
import type { Named, Resource } from '../resources/resource.ts';
import { refresh, type Stored } from './read.ts';
import { refuseUnnamedBlocks, withKeptEntries, withUnnamed } from './unnamed.ts';

export interface Plan {
  readonly planned: Values;
  /** The attributes whose change replaces the object. */
  readonly replace: readonly string[];
}

export function refuseIfProtected({ name, deletion_protection }: Named): void {
  if (deletion_protection)
    throw new Error(
      `${name} is protected; to destroy or replace it, first apply deletion_protection = false`,
    );
}

/**
 * Refuses to destroy a standby or a diverged instance. A standby may be the only copy after a disaster, and a
 * diverged instance has writes that exist nowhere else.
 */
export function refuseIfInactive(inactive: string | null | undefined): void {
  if (inactive)
    throw new Error(
      `${inactive}, so it is neither destroyed nor replaced; to stop managing it, use the command "state rm"`,
    );
}

/** Decides between a change in place and a replacement, without asking the cluster. */
export function planChange(
  { attributes }: Resource,
  prior: Stored | null,
  config: Values,
  warn: Context['warn'],
): Plan {
  const planned = planValues(
    attributes,
    prior?.state ?? null,
    prior ? withUnnamed(attributes, prior, config, warn) : config,
  );
  if (prior === null) return { planned, replace: [] };
  const { state, memo } = prior;
  const changed = changedKeys(attributes, state, planned);
  if (memo.inactive) {
    const recorded = changed.length > 0 ? '; the changes are only recorded until it is primary here' : '';
    warn(`${memo.inactive}, and is left as it is${recorded}`);
    return { planned, replace: [] };
  }
  refuseUnnamedBlocks(attributes, prior, config);
  const replace = changed.filter(
    (key) => attributes[key]!.replaces && !(attributes[key]!.origin && memo.imported),
  );
  for (const key of changed)
    if (attributes[key]!.origin && replace.length === 0)
      warn(
        `the new value of ${key} is only recorded; it takes effect when ${state.name} is replaced (-replace)`,
      );
  // Refuse an unknown value, because Terraform would replace the object even if the value turned out to be
  // unchanged.
  const unknown = replace.find((key) => hasUnknown(planned[key]));
  if (unknown && 'deletion_protection' in attributes)
    throw new Error(
      `${unknown} is unknown until the apply, which could replace ${state.name} needlessly; first apply what it depends on, with -target`,
    );
  if (replace.length > 0) refuseIfProtected(state);
  return { planned, replace };
}

async function checkName({ session }: Context, resource: Resource, name: string): Promise<void> {
  const { type, filtered_by } = resource;
  if (filtered_by && !ownProject(session)) needRight(session, filtered_by, 'read', name);
  if (session.managed.has(`${type}/${name}`)) return;
  if (await resource.read(session, { field: 'name', value: name }))
    throw new Error(`${name} already exists; import it, or choose another name`);
}

/**
 * Checks what would be lost if a new object replaces an existing one. With -replace, or for a tainted object,
 * only the equal name reveals the replacement.
 */
async function checkLosses({ session }: Context, resource: Resource, config: Values): Promise<void> {
  const value = String(config['name']);
  if (!session.managed.has(`${resource.type}/${value}`)) return;
  const replaced = await resource.read(session, { field: 'name', value });
  if (!replaced) return;
  refuseIfInactive(resource.whyInactive?.(replaced));
  refuseLostProject(session, replaced, config);
  resource.refuseLosses?.(replaced, config, true);
}

/**
 * Rejects if the apply would fail. Attributes that are still unknown are checked as if they did not change.
 */
export async function checkPlan(
  context: Context,
  resource: Resource,
  prior: Stored | null,
  config: Values,
  { planned, replace }: Plan,
): Promise<void> {
  const { session } = context;
  const { type, attributes, checks_without = [] } = resource;
  if (prior) session.managed.add(`${type}/${prior.state.name}`);
  if (prior?.memo.inactive) return;
  if (prior && changedKeys(attributes, prior.state, planned).length === 0) return;
  if (prior && replace.length > 0) refuseLostProject(session, prior.state, config);
  if (prior) resource.refuseLosses?.(prior.state, config, replace.length > 0);
  else await checkLosses(context, resource, config);
  session.pending.add(`${type}/${planned['name']}`);
  if (prior) session.pending.add(`${type}/${prior.state.id}`);
  if (prior && replace.join() === 'name') session.renamed.set(`${type}/${prior.state.name}`, planned['name']);
  const unknown = Object.keys(attributes).filter((key) => hasUnknown(config[key]));
  const fallback = prior?.state ?? complete(attributes, {});
  const wanted = { ...planned, ...Object.fromEntries(unknown.map((key) => [key, fallback[key]])) } as Named;
  function unlessAwaited(error: unknown): void {
    if (!awaitsProject(session, wanted, error)) throw error;
    context.warn(`${wanted.name} cannot be checked until its project is applied`);
  }
  if (prior === null) {
    if (missingFrom(checks_without, unknown).length > 0) return;
    await checkName(context, resource, wanted.name);
    return resource.checkCreate(context, wanted).catch(unlessAwaited);
  }
  // Only the removal is checked here, because Terraform plans the replacement object in a separate call.
  if (replace.length > 0) return resource.checkRemove(context, prior.state);
  const present = await refresh(session, resource, prior);
  if (present && !present.memo.inactive)
    await resource
      .checkUpdate(context, present.state, withKeptEntries(attributes, present, wanted))
      .catch(unlessAwaited);
}
