/** Carries out the plan of one object. */

import { RemoteError } from '../../cli/remote/client.ts';
import { despiteLostNode, JobFailed } from '../cluster/jobs.ts';
import type { Context } from '../cluster/session.ts';
import type { Values } from '../model/attributes.ts';
import { changedKeys, fillUnknown, isSame } from '../model/compare.ts';
import type { Named, Resource } from '../resources/resource.ts';
import { refuseIfInactive, refuseIfProtected } from './plan.ts';
import { lookUp, memoOf, refresh, type Stored } from './read.ts';
import { isAdopted, namedPaths, withKeptEntries } from './unnamed.ts';

function resultOf({ session }: Context, resource: Resource, planned: Named, found: Named): Stored {
  return {
    state: fillUnknown(resource.attributes, planned, found) as Named,
    memo: memoOf(session, resource, found),
  };
}

/**
 * Creates an object. A failure stores nothing in the state, because Terraform would otherwise mark the object
 * as tainted, and the next apply would destroy it.
 */
async function create(context: Context, resource: Resource, planned: Named): Promise<Stored> {
  try {
    const outputs = await resource.create(context, planned);
    const found = await lookUp(context.session, resource, planned.name);
    return resultOf(context, resource, { ...planned, ...outputs }, found);
  } catch (error) {
    if (error instanceof JobFailed || (error instanceof RemoteError && error.status !== null)) throw error;
    throw new Error(`${(error as Error).message}. If ${planned.name} was created all the same, import it`);
  }
}

async function update(context: Context, resource: Resource, prior: Stored, planned: Named): Promise<Stored> {
  const { attributes } = resource;
  const now = await refresh(context.session, resource, prior);
  const present = now?.state;
  if (!present) throw new Error(`${prior.state.name} was deleted after the plan was made; plan again`);
  if (Boolean(now.memo.inactive) !== Boolean(prior.memo.inactive))
    throw new Error(
      `the role of ${present.name} at this site has changed since it was last read; plan again`,
    );
  if (now.memo.inactive)
    return {
      state: fillUnknown(attributes, planned, present) as Named,
      memo: { applied: present, ...now.memo },
    };
  // Refuse to undo a change that somebody made after the plan, because the user has not approved that.
  const wanted = fillUnknown(attributes, planned, present);
  const outdated = changedKeys(attributes, prior.state, present).find(
    (key) => !isSame(attributes[key]!, present[key], wanted[key]),
  );
  if (outdated)
    throw new Error(`${outdated} of ${present.name} was changed after the plan was made; plan again`);
  await resource.update(context, present, withKeptEntries(attributes, now, planned));
  return resultOf(context, resource, planned, await lookUp(context.session, resource, planned.name));
}

async function remove(context: Context, resource: Resource, prior: Stored): Promise<null> {
  // Check the protection again, because the plan cannot do so for -replace or for a tainted resource.
  refuseIfProtected(prior.state);
  const present = await refresh(context.session, resource, prior);
  refuseIfInactive(present?.memo.inactive);
  if (present) await resource.remove(context, present.state);
  return null;
}

export async function applyChange(
  context: Context,
  resource: Resource,
  prior: Stored | null,
  planned: Named | null,
  config: Values | null,
): Promise<Stored | null> {
  context.session.is_applying = true;
  await context.session.checks.settled();
  return despiteLostNode(async () => {
    if (planned === null) return prior && remove(context, resource, prior);
    const { state, memo } = await (prior
      ? update(context, resource, prior, planned)
      : create(context, resource, planned));
    if (memo.inactive) return { state, memo };
    const adopted = prior !== null && isAdopted(prior.memo);
    const named = namedPaths(resource.attributes, config ?? planned);
    const image = prior?.memo.image;
    return { state, memo: { ...memo, named, ...(adopted && { adopted }), ...(image && { image }) } };
  });
}
