/**
 * Recipes (generators of random jobs) for projects, which are tenants with quotas. Quotas are set close to
 * the current usage, so that the jobs of other recipes run into them.
 */
import { countUsage, resources } from '../quotas/usage.ts';
import { recipe_templates, smallInstance } from './instances.ts';
import { type Frame, needing, onInstance, op, type Recipe, recipe, whileStopped } from './recipe.ts';

export const project = 'shop';
const shop = { project_name: project };
const units = { instances: 1, vcpus: 1, memory: 256, disk: 2, addresses: 1 };

const add_shop = recipe('PROJECT_ADD', shop, (_subject, main) => [
  op('CLUSTER_SET_PARAMS', { require_authentication: true }),
  main,
]);
const withShop = (frame?: Frame): Frame =>
  needing(({ state }) => state.count('projects') > 0, add_shop, frame);

/** Removes the instance's NICs first, because instances in a project may not use the default bridge. */
const withoutNics: Frame = (subject, main) => {
  const { instance_name, instance } = subject;
  const nics = instance.nics.map(() => ['remove', -1, {}]);
  return nics.length === 0
    ? [main]
    : [...whileStopped(subject, op('INSTANCE_SET_PARAMS', { instance_name, nics })), main];
};

const emptied: Frame = ({ state }, main) => [
  ...state
    .find('instances', `project ${project}`)
    .map(({ name }) => op('INSTANCE_SET_PROJECT', { instance_name: name, project: '' })),
  main,
];

export const join_project: Recipe = onInstance(
  'INSTANCE_SET_PROJECT',
  () => ({ project }),
  withShop(withoutNics),
);

export const create_in_project: Recipe = recipe(
  'INSTANCE_CREATE',
  ({ new_name, knobs }) => ({ ...smallInstance(new_name, knobs.pick(recipe_templates)), nics: [], project }),
  withShop(),
);

export const tight_quota: Recipe = recipe(
  'PROJECT_SET_PARAMS',
  ({ state, knobs }) => {
    const used = countUsage(state, project);
    const limits = resources.map((each) => [
      each,
      Math.max(0, used[each] + units[each] * knobs.pick([-2, 0, 1, 1, 1, 4])),
    ]);
    return { ...shop, quota: Object.fromEntries(limits) };
  },
  withShop(),
);

export const project_recipes: readonly Recipe[] = [
  add_shop,
  join_project,
  create_in_project,
  tight_quota,
  recipe('PROJECT_REMOVE', shop, withShop(emptied)),
];
