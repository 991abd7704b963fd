/**
 * Routes that show what a drain, a rebalance, a rolling reboot or `ha protect` would do, and that pause a
 * rolling reboot.
 */
import { type LocalAction, local_actions } from '../../../../ops/planning/evacuation.ts';
import { max_given_moves } from '../../../../ops/planning/given-moves.ts';
import { HttpError, shortened } from '../../../base/api/http-error.ts';
import type { Plan } from '../../api/plan-types.ts';
import { having, listOf, text } from '../answer-schema.ts';
import { objectOf } from '../body-schema.ts';
import type { QueryArgs } from '../request.ts';
import { get, type Resource } from '../resource.ts';
import { balanceSteps, drainSteps, maintenanceSteps } from './plan-steps.ts';

const text_or_null = { type: ['string', 'null'] };
const result = () =>
  having({
    steps: listOf(
      having({
        kind: text,
        instance: text_or_null,
        node: text,
        to: text_or_null,
        batch: { type: 'integer' },
        note: text_or_null,
      }),
    ),
    stuck: listOf(
      objectOf({ instance: text, reason: text, needs_local_disks: { type: 'boolean' } }, [
        'instance',
        'reason',
      ]),
    ),
    warnings: listOf(text),
    refused: text_or_null,
    duration_s: { type: ['integer', 'null'] },
    op: { type: 'object', properties: { OP_ID: text }, required: ['OP_ID'] },
  });

function count(query: QueryArgs, name: string): number | null {
  const given = query.text(name);
  if (!given) return null;
  if (/^[1-9]\d{0,2}$/.test(given)) return Number(given);
  throw new HttpError(
    400,
    `Invalid value for the '${name}' parameter: ${shortened(given)}, expected 1 to 999`,
  );
}

function localDisks(query: QueryArgs): LocalAction | undefined {
  const given = query.text('local_disks');
  const action = local_actions.find((each) => each === given);
  if (!given || action) return action;
  throw new HttpError(
    400,
    `Invalid value for the 'local_disks' parameter: ${shortened(given)}, expected one of ${local_actions.join(', ')}`,
  );
}

/**
 * Returns the planned moves for the job's parameter `skein_moves`. The job would otherwise choose again, and
 * the choice among equally good destination nodes changes with each report of free memory.
 */
const movesOf = ({ steps }: Pick<Plan, 'steps'>) =>
  steps
    .filter(({ to }) => to !== null)
    .slice(0, max_given_moves)
    .map(({ instance, node, to }) => [instance, node, to]);

function withTrouble(plan: Omit<Plan, 'op'>, trouble: string | null | undefined): Omit<Plan, 'op'> {
  if (!trouble || plan.steps.length === 0) return plan;
  const warning = `The job proceeds only while the cluster is healthy, but ${trouble}.`;
  return { ...plan, warnings: [warning, ...plan.warnings] };
}

const drain: Resource['answer'] = async ({ query, signal }, cluster): Promise<Plan> => {
  const to = query.text('to');
  const options = { mode: 'primary-only', allow_restart: query.flag('allow_restart') } as const;
  const local_disks = localDisks(query);
  const params = {
    node: query.needText('node'),
    ...(local_disks && { local_disks }),
    ...(to && { to }),
    ...options,
  };
  const { plan, refused, needs_local_disks } = await cluster.call('evacuation.plan', params, signal);
  const op = {
    OP_ID: 'OP_NODE_EVACUATE',
    node_name: plan.node.name,
    ...options,
    skein_drain: true,
    ...(local_disks && { skein_local_disks: local_disks }),
  };
  const found = drainSteps(plan, refused, needs_local_disks);
  return { ...found, op: { ...op, ...(to && { remote_node: to }), skein_moves: movesOf(found) } };
};

const balance: Resource['answer'] = async ({ query, signal }, cluster): Promise<Plan> => {
  const group = query.text('group');
  const allow_restart = query.flag('allow_restart');
  const limits = { max_moves: count(query, 'max_moves') ?? 50, min_gain: 0.01 };
  const params = { ...limits, gain_per_gib: 0, gain_per_down_s: 0, allow_restart, ...(group && { group }) };
  const { plan, trouble, out_of_sync } = await cluster.call('balance.plan', params, signal);
  const found = withTrouble(balanceSteps(plan, out_of_sync), trouble);
  const skein_moves = movesOf(found);
  const op = { OP_ID: 'OP_BALANCE_RUN', max_moves: Math.max(1, skein_moves.length), allow_restart };
  return { ...found, op: { ...op, ...(group && { group_name: group }), skein_moves } };
};

const maintenance: Resource['answer'] = async ({ query, signal }, cluster): Promise<Plan> => {
  const group = query.text('group');
  const at_once = count(query, 'parallel');
  const options = {
    nodes: query.list('nodes') ?? [],
    offline: query.flag('offline'),
    ...(at_once && { at_once }),
  };
  const { plan, trouble } = await cluster.call(
    'maintenance.plan',
    { ...options, ...(group && { group }) },
    signal,
  );
  const op = { OP_ID: 'OP_MAINTENANCE_RUN', ...options, ...(group && { group_name: group }) };
  return { ...withTrouble(maintenanceSteps(plan), trouble), op };
};

const protect: Resource['answer'] = ({ query, signal }, cluster) => {
  const timeout = query.text('shutdown_timeout');
  const params = {
    instances: query.list('instances') ?? [],
    all: query.flag('all'),
    allow_restart: query.flag('allow_restart'),
    ...(timeout && { shutdown_timeout_s: Number(timeout) }),
  };
  return cluster.call('ha.protect-plan', params, signal);
};

const flag = { type: 'boolean' };
const protectResult = () =>
  having({
    steps: listOf(
      having({
        instance: text,
        kind: text,
        text,
        migrates: flag,
        restarts: flag,
        deletes: flag,
        jobs: listOf(listOf({ type: 'object', properties: { OP_ID: text }, required: ['OP_ID'] })),
      }),
    ),
    guests: listOf(
      having({ name: text, uuid: text, cause: text, result: text, reason: text, restart_helps: flag }),
    ),
    space: listOf(having({ node: text_or_null, pool: text, size_mib: { type: 'integer' }, text })),
  });

const hold = (method: 'PUT' | 'DELETE', about: string): Resource => ({
  ...get(
    '/skein/v1/jobs/{#id}/pause',
    about,
    ({ path, query, signal }, cluster) => {
      const why = method === 'PUT' ? query.text('reason') || 'paused by an operator' : null;
      return cluster.call('job.hold', { job: Number(path['id']), why }, signal);
    },
    { access: 'write', query: method === 'PUT' ? ['reason'] : [], result: () => ({ type: 'null' }) },
  ),
  method,
});

export const plan_resources: readonly Resource[] = [
  get('/skein/v1/plans/drain', 'Plans the drain of a node, without running it', drain, {
    access: 'read',
    query: ['node', 'to', 'allow_restart', 'local_disks'],
    result,
  }),
  get('/skein/v1/plans/balance', 'Plans the moves that balance the cluster, without running them', balance, {
    access: 'read',
    query: ['group', 'max_moves', 'allow_restart'],
    result,
  }),
  get('/skein/v1/plans/maintenance', 'Plans a rolling reboot, without running it', maintenance, {
    access: 'read',
    query: ['nodes', 'group', 'parallel', 'offline'],
    result,
  }),
  get(
    '/skein/v1/plans/protect',
    'Plans the steps that make instances fail over, without running them',
    protect,
    {
      access: 'read',
      query: ['instances', 'all', 'allow_restart', 'shutdown_timeout'],
      result: protectResult,
    },
  ),
  hold('PUT', 'Pauses a rolling reboot after its current step'),
  hold('DELETE', 'Resumes a paused rolling reboot'),
];
