/**
 * Generates random requests for fuzzing the remote API. They use the real paths and parameter names, with
 * values that no client would send.
 */
import { resources } from '../../src/node/services/rapi/resources.ts';

export interface Noise {
  readonly method: string;
  readonly path: string;
  readonly body: string;
}

const names = ['n1', 'default', 'fuzz', 'a.b', '..', '-', 'x'.repeat(300), '%00', 'a%2Fb', 'ä', ''];
const numbers = ['0', '1', '7', '999999999999999', '9999999999999999999', '-1', '1e3'];
const texts = [...names, '\0', '\ud800', '__proto__', '{"a":1}', '=~', '(a*)*$', '\n', '1', 'true', '0'];
const scalars = [null, true, false, 0, 1, -1, 0.5, 1e308, 2 ** 53, -0];
const parameters = [
  '__version__',
  '__proto__',
  'constructor',
  'OP_ID',
  'name',
  'instance_name',
  'new_name',
  'mode',
  'os',
  'os_type',
  'osparams',
  'osparams_secret',
  'disk_template',
  'disks',
  'nics',
  'size',
  'ip',
  'network',
  'beparams',
  'hvparams',
  'maxmem',
  'vcpus',
  'pnode',
  'snode',
  'nodes',
  'iallocator',
  'remote_node',
  'start',
  'fields',
  'qfilter',
  'filter',
  'previous_job_info',
  'previous_log_serial',
  'predicates',
  'action',
  'priority',
  'depends',
  'reason',
  'comment',
  'dry_run',
  'ipolicy',
  'minmax',
  'disk-templates',
  'ndparams',
  'tags',
  'amount',
  'group_name',
  'network_mode',
  'network_link',
  'gateway',
  'add_reserved_ips',
  'instances',
  'offline',
  'ha',
];
const operators = ['&', '|', '!', '?', '==', '=', '!=', '<', '<=', '>', '>=', '=~', '=[]', 'and', ''];
const fields = [
  'name',
  'id',
  'status',
  'tags',
  'mfree',
  'received_ts',
  'uuid',
  'role',
  'nothing',
  '',
  '__proto__',
];

/** Returns a generator of requests. They depend only on `random`, so they are reproducible. */
export function noiseFrom(random: () => number): () => Noise {
  const pick = <T>(from: readonly T[]): T => from[Math.floor(random() * from.length)]!;
  const chance = (part: number) => random() < part;
  const some = <T>(most: number, make: () => T): readonly T[] =>
    Array.from({ length: Math.floor(random() * (most + 1)) }, make);

  function value(depth = 0): unknown {
    if (depth > 4 || chance(0.5)) return chance(0.5) ? pick(scalars) : pick(texts);
    if (chance(0.4)) return some(4, () => value(depth + 1));
    return Object.fromEntries(some(5, () => [pick(parameters), value(depth + 1)] as const));
  }

  function filter(depth = 0): unknown {
    if (chance(0.1)) return value();
    const operator = pick(operators);
    if (depth < 6 && ['&', '|', '!'].includes(operator))
      return [operator, ...some(3, () => filter(depth + 1))];
    return [operator, pick(fields), ...some(2, () => value(3))];
  }

  function bodyOf(path: string): string {
    if (chance(0.03)) return `${'['.repeat(20_000)}${']'.repeat(20_000)}`;
    const made = value();
    const object = typeof made === 'object' && !Array.isArray(made) ? made : {};
    const known: Record<string, unknown> = {};
    if (path.startsWith('/2/query'))
      Object.assign(known, { fields: some(4, () => pick(fields)), qfilter: filter() });
    if (path === '/2/instances') Object.assign(known, { __version__: 1, name: pick(names), mode: 'create' });
    // Always add an unknown key, because even an empty body would create a filter rule.
    if (path.startsWith('/2/filters')) Object.assign(known, { predicates: [['jobid', filter()]], noise: 1 });
    const text = JSON.stringify(
      path.startsWith('/2/filters') || chance(0.7) ? { ...object, ...known } : made,
    );
    if (!chance(0.1) || path.startsWith('/2/filters')) return text;
    const at = Math.floor(random() * text.length);
    return text.slice(0, at) + pick(['', '"', '\\', '}', '\u0001']) + text.slice(at + 1);
  }

  // Leave out the event streams, which end only when their reader disconnects.
  const table = resources.filter(({ events }) => events === undefined);
  return () => {
    const { method, path, query } = pick(table);
    const filled = path.replace(/\{(#?)\w+\}/g, (_, number) => (number ? pick(numbers) : pick(names)));
    const args = query
      .filter(() => chance(0.4))
      .map((name) => `${name}=${encodeURIComponent(wellFormed(pick(texts)))}`);
    const target = `${filled}${args.length > 0 ? `?${args.join('&')}` : ''}`;
    return {
      // Never change the method for filters, because even a POST without a body creates a rule for the job
      // queue.
      method:
        chance(0.05) && !path.startsWith('/2/filters')
          ? pick(['GET', 'PUT', 'POST', 'DELETE', 'PATCH'])
          : method,
      path: encodeURI(chance(0.05) ? `${target}/${pick(names)}` : target).replaceAll('%25', '%'),
      body: method === 'GET' && !path.startsWith('/2/query') && chance(0.7) ? '' : bodyOf(path),
    };
  };
}

const wellFormed = (text: string) => text.toWellFormed();
