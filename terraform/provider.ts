/**
 * Answers Terraform's calls: decodes each request, runs a step of the life cycle, and reports errors as
 * diagnostics.
 */

import type { Context, Session } from './cluster/session.ts';
import { applyChange } from './lifecycle/apply.ts';
import { lineageRecorder, withKeptImage } from './lifecycle/image-lineage.ts';
import { checkPlan, planChange, refuseIfInactive, refuseIfProtected } from './lifecycle/plan.ts';
import { lookUp, memoOf, refresh, type Stored } from './lifecycle/read.ts';
import { resolvingIds } from './lifecycle/references.ts';
import { type Attributes, complete, hasUnknown, mapValues, validate } from './model/attributes.ts';
import { decode, encode, schemaOf } from './protocol/encoding.ts';
import { type Methods, type Request, severity } from './protocol/messages.ts';
import { dataAttributes, resources } from './resources/registry.ts';
import type { Named, Resource } from './resources/resource.ts';
import { connect, provider_attributes } from './settings.ts';

interface Call {
  /** Null while the provider's settings depend on a resource that does not exist yet. */
  readonly session: Session | null;
  readonly warn: Context['warn'];
}
type Handler = (request: Request, call: Call) => object | Promise<object>;

function connected({ session, warn }: Call): Context {
  if (session) return { session, warn };
  throw new Error("the provider's settings are still unknown; first apply what they depend on, with -target");
}

function resourceOf({ type }: Request): Resource {
  const found = resources.find((resource) => resource.type === type);
  if (!found) throw new Error(`this version of the provider has no resource ${type}`);
  return found;
}

function priorOf({ prior, memo }: Request): Stored | null {
  const state = decode(prior) as Named | null;
  return state && { state, memo: JSON.parse(memo || '{}') };
}

function answerOf({ attributes }: Resource, stored: Stored | null): object {
  if (stored === null) return { state: encode(null) };
  return { state: encode(complete(attributes, stored.state)), memo: JSON.stringify(stored.memo) };
}

const schemasOf = (attributesOf: (resource: Resource) => Attributes): object =>
  Object.fromEntries(resources.map((each) => [each.type, schemaOf(attributesOf(each), each.about)]));

const handlers: Readonly<Record<string, Handler>> = {
  GetProviderSchema: () => ({
    provider: schemaOf(provider_attributes, 'Manages a Skein cluster.', false),
    resources: schemasOf(({ attributes }) => attributes),
    data_sources: schemasOf(dataAttributes),
    capabilities: { plan_destroy: true, schema_optional: true },
  }),
  ValidateProviderConfig: () => ({}),
  ValidateDataResourceConfig: () => ({}),
  ValidateResourceConfig(request) {
    validate(resourceOf(request).attributes, decode(request.config)!);
    return {};
  },
  UpgradeResourceState: (request) => ({
    state: encode(complete(resourceOf(request).attributes, JSON.parse(request.stored.json))),
  }),
  async ReadResource(request, call) {
    const [resource, prior] = [resourceOf(request), priorOf(request)];
    if (prior === null) return answerOf(resource, null);
    const { session } = connected(call);
    const withLineage = await lineageRecorder(session, prior.state);
    return answerOf(resource, await refresh(session, resource, withLineage(prior)));
  },
  async ReadDataSource(request, call) {
    const resource = resourceOf(request);
    const { name } = decode(request.config) as Named;
    const found = await lookUp(connected(call).session, resource, name, true);
    return { state: encode(complete(dataAttributes(resource), found)) };
  },
  async ImportResourceState(request, call) {
    const [resource, { session }] = [resourceOf(request), connected(call)];
    const state = await lookUp(session, resource, request.id);
    const memo = { ...memoOf(session, resource, state), imported: true } as const;
    return { imported: [{ type: request.type, ...answerOf(resource, { state, memo }) }] };
  },
  async PlanResourceChange(request, call) {
    const [prior, given] = [priorOf(request), decode(request.config)];
    const config = given && (await withKeptImage(call.session, prior, given));
    const resource = await resolvingIds(call.session, resourceOf(request), prior?.state, config);
    const checks = call.session?.is_applying === false;
    if (config === null) {
      refuseIfInactive(prior?.memo.inactive);
      if (prior) refuseIfProtected(prior.state);
      if (prior && checks) await resource.checkRemove(connected(call), prior.state);
      return { state: encode(null), memo: request.memo };
    }
    const plan = planChange(resource, prior, config, call.warn);
    if (checks) await checkPlan(connected(call), resource, prior, config, plan);
    const replace = plan.replace.map((attribute) => ({ steps: [{ attribute }] }));
    return { state: encode(plan.planned), replace, memo: request.memo };
  },
  async ApplyResourceChange(request, call) {
    const [prior, context] = [priorOf(request), connected(call)];
    const planned = decode(request.planned) as Named | null;
    const resource = await resolvingIds(call.session, resourceOf(request), prior?.state, planned);
    const config = planned && decode(request.config);
    const withLineage = await lineageRecorder(context.session, planned);
    const stored = await applyChange(context, resource, prior, planned, config);
    return answerOf(resource, stored && withLineage(stored));
  },
};

async function answer(handler: Handler, request: Request, session: Session | null): Promise<object> {
  const diagnostics: object[] = [];
  const warn = (summary: string): void => void diagnostics.push({ severity: severity.warning, summary });
  try {
    return { ...(await handler(request, { session, warn })), diagnostics };
  } catch (error) {
    diagnostics.push({ severity: severity.error, summary: (error as Error).message });
    // Return the previous state. The next refresh finds any part of the change that has taken effect.
    return { state: request.prior, memo: request.memo, diagnostics };
  }
}

export function createProvider(env: NodeJS.ProcessEnv): Methods {
  const stop = new AbortController();
  let session: Session | null = null;
  const all: typeof handlers = {
    ...handlers,
    async ConfigureProvider(request) {
      const config = decode(request.config)!;
      session = hasUnknown(config) ? null : await connect(config, env, stop.signal);
      return {};
    },
    StopProvider() {
      // Do not abort during an apply. Jobs continue in the cluster anyway, and waiting for them gets their
      // objects into the state.
      if (!session?.is_applying) stop.abort(new Error('the command was interrupted'));
      return {};
    },
  };
  return mapValues(all, (handler) => (request) => answer(handler, request, session));
}
