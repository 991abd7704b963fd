/** Routes about node failures: the predicted effect of a failure, and the history of past ones. */
import { having, listOf, text } from '../answer-schema.ts';
import { get, type Resource } from '../resource.ts';

const whole = { type: 'integer' };
const time = { type: 'number' };
const text_or_null = { type: ['string', 'null'] };
const orNull = (schema: object) => ({ anyOf: [schema, { type: 'null' }] });

const whatIf = () =>
  having({
    node: text,
    quorum: having({ survives: { type: 'boolean' }, voters: whole, voters_left: whole }),
    restarted: listOf(having({ name: text, to: text, warning: text_or_null })),
    stay_down: listOf(having({ name: text, reason: text })),
    stopped: listOf(text),
    lose_replica: listOf(text),
  });

const instance = having({
  name: text,
  uuid: text,
  assigned: orNull(having({ time, node: text, evidence: having({ kind: text, text }) })),
  start: orNull(having({ time, job: whole, error: text_or_null })),
});
const failover = having({
  id: whole,
  node: text,
  node_uuid: text,
  boot: whole,
  last_heartbeat: orNull(time),
  events: listOf(
    having({ time, kind: { enum: ['lost', 'fenced', 'rebooted', 'returning', 'member'] }, text }),
  ),
  instances: listOf(instance),
  instances_omitted: whole,
  timeline: listOf(having({ time, kind: text, title: text, detail: text_or_null, job: orNull(whole) })),
});

export const failure_resources: readonly Resource[] = [
  get(
    '/skein/v1/nodes/{name}/what-if',
    'Predicts where the instances of a node would restart if it failed, and which would stay down',
    ({ path, signal }, cluster) => cluster.call('ha.what-if', { node: path['name']! }, signal),
    { access: 'read', result: whatIf },
  ),
  get(
    '/skein/v1/failovers',
    'Lists recent node failures, newest first, with their evidence and the restart of each instance',
    ({ signal }, cluster) => cluster.call('ha.history', {}, signal),
    { access: 'read', result: () => having({ failovers: listOf(failover) }) },
  ),
];
