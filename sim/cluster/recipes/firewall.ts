/**
 * Recipes (generators of random jobs) for security groups, the packet filters of NICs, and private networks.
 */
import { type Frame, needing, onInstance, op, type Recipe, recipe, whileStopped } from './recipe.ts';

const web = { firewall_name: 'web' };
const inner = { network_name: 'inner' };

const add_web = recipe('FIREWALL_ADD', { ...web, allow: ['in tcp 80 from group:web'] });
const add_inner = recipe('NETWORK_ADD', { ...inner, network: '10.10.0.0/24', skein_overlay: true });
const withWeb = (frame?: Frame): Frame =>
  needing(({ state }) => state.count('security_groups') > 0, add_web, frame);
const withInner = (frame?: Frame): Frame =>
  needing(
    ({ state }) => state.list('networks').some(({ name }) => name === inner.network_name),
    add_inner,
    frame,
  );

/** Changes the filter of the new NIC while its guest runs, and removes the NIC again. */
const useNic: Frame = (subject, main) => {
  const change = (verb: string, fields: object) =>
    op('INSTANCE_SET_PARAMS', { instance_name: subject.instance_name, nics: [[verb, -1, fields]] });
  return [
    ...whileStopped(subject, main),
    change('modify', { source_check: false, max_connections: 1024 }),
    ...whileStopped(subject, change('remove', {})),
  ];
};

export const firewall_recipes: readonly Recipe[] = [
  add_web,
  recipe(
    'FIREWALL_SET_PARAMS',
    ({ knobs }) => ({ ...web, drop: [`out tcp ${knobs.pick([25, 445])}`] }),
    withWeb(),
  ),
  add_inner,
  recipe(
    'NETWORK_SET_PARAMS',
    ({ knobs }) => ({
      ...inner,
      skein_dhcp: knobs.pick([true, false]),
      skein_firewall: knobs.pick([['web'], []]),
    }),
    withWeb(withInner()),
  ),
  onInstance(
    'INSTANCE_SET_PARAMS',
    () => ({ nics: [['add', -1, { network: inner.network_name, firewall: 'web' }]] }),
    withWeb(withInner(useNic)),
  ),
  recipe('NETWORK_REMOVE', inner, withInner()),
  recipe('FIREWALL_REMOVE', web, withWeb()),
];
