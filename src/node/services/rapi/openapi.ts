/** Generates an OpenAPI document from the table of routes. */

import { type ReasonRow, reasons } from '../../../errors/reasons.ts';
import { mapPaced } from '../../base/api/paced.ts';
import type { Pace } from '../../base/api/request-scheduler.ts';
import { realm } from '../access/users.ts';
import { cookie_name } from './browser-guards.ts';
import type { Resource } from './resource.ts';

const flags = new Set([
  'bulk',
  'lock',
  'force',
  'dry-run',
  'static',
  'live',
  'no_remember',
  'nostartup',
  'auto-promote',
  'ignore_size',
  'ignore_secondaries',
  'early_release',
  'allocatable',
  'kill',
  'allow_restart',
  'offline',
]);

function parametersOf({ path, query }: Resource) {
  const in_path = [...path.matchAll(/\{(#?)(\w+)\}/g)].map(([, number, name]) => ({
    name,
    in: 'path',
    required: true,
    schema: { type: number ? 'integer' : 'string' },
  }));
  const in_query = query.map((name) => ({
    name,
    in: 'query',
    schema: flags.has(name) ? { type: 'integer', enum: [0, 1] } : { type: 'string' },
  }));
  return [...in_path, ...in_query];
}

/** Caches the descriptions, because building the schemas of all routes takes about half a second. */
const operations = new WeakMap<Resource, object>();

function operationOf(resource: Resource): object {
  if (!operations.has(resource)) operations.set(resource, describeOperation(resource));
  return operations.get(resource)!;
}

function describeOperation(resource: Resource) {
  const { about, access, opcodes, events, schema, result, text_type = 'application/json' } = resource;
  const type = events ? 'text/event-stream' : text_type;
  return {
    summary: about,
    ...(opcodes.length > 0
      ? { description: `Submits a job with ${opcodes.join(', ')} and returns the job ID.` }
      : {}),
    parameters: parametersOf(resource),
    ...(schema && { requestBody: { content: { 'application/json': { schema: schema() } } } }),
    ...(resource.binary && { requestBody: { content: { 'application/octet-stream': {} } } }),
    security:
      resource.login || resource.before_login
        ? []
        : [...(access === 'any' ? [{}] : []), { basic: [] }, { token: [] }, { session: [] }],
    responses: {
      200: {
        description: opcodes.length > 0 ? 'Job ID' : 'Success',
        content: { [type]: { schema: result?.() ?? { type: 'integer' } } },
      },
      default: {
        description: 'Error',
        content: { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } },
      },
    },
  };
}

/** Gives the same result as {@link describeApi}, but yields to other work between the routes. */
export async function describeApiPaced(resources: readonly Resource[], version: string, pace: Pace) {
  await mapPaced(resources, pace, operationOf);
  return describeApi(resources, version);
}

export function describeApi(resources: readonly Resource[], version: string) {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const resource of resources) {
    const path = resource.path.replaceAll('{#', '{');
    paths[path] = { ...paths[path], [resource.method.toLowerCase()]: operationOf(resource) };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Skein',
      version,
      description: "Ganeti's remote API, version 2, with Skein's extensions.",
    },
    paths,
    components: {
      securitySchemes: {
        basic: { type: 'http', scheme: 'basic', description: realm },
        token: { type: 'http', scheme: 'bearer', description: 'Created with `skein token add`' },
        session: {
          type: 'apiKey',
          in: 'cookie',
          name: cookie_name,
          description: 'Requests other than GET also need the X-CSRF-Token header',
        },
      },
      schemas: {
        Error: {
          type: 'object',
          required: ['code', 'message', 'explain'],
          properties: {
            code: { type: 'integer' },
            message: { type: 'string' },
            explain: { type: 'string' },
            reason: {
              type: 'string',
              description:
                'Why the request failed. The routes below /skein/ send it. Later releases add reasons.',
              enum: Object.keys(reasons),
            },
            fields: {
              type: 'object',
              description: 'Details whose names and types depend on the reason. Any of them can be missing.',
            },
          },
          anyOf: Object.entries<ReasonRow>(reasons).map(reasonSchema),
        },
      },
    },
  };
}

/** Describes the fields that go with one reason. */
function reasonSchema([reason, { meaning, fields = {} }]: readonly [string, ReasonRow]): object {
  const properties = Object.entries(fields).map(([name, type]) => [
    name,
    type === 'strings' ? { type: 'array', items: { type: 'string' } } : { type },
  ]);
  return {
    description: meaning,
    properties: {
      reason: { const: reason },
      fields: { type: 'object', properties: Object.fromEntries(properties) },
    },
  };
}
