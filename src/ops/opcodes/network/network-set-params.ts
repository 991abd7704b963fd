/**
 * Changes a network's gateways, IPv6 prefix, MAC prefix and reserved addresses, and its packet filters, DHCP,
 * DNS, NAT and port forwards. The IPv4 prefix cannot be changed.
 */

import type { Command } from '../../../config/commands.ts';
import { limits } from '../../../config/limits.ts';
import type { Network } from '../../../config/model.ts';
import { canonical, contains, parseRange, rangeFrom, united } from '../../../config/networks/addresses.ts';
import { type GatewayKey, gateway_keys } from '../../../config/networks/network-schemas.ts';
import { checkNetwork, checkRanges } from '../../../config/networks/pool.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { networkHooks } from '../../hooks/declare-hooks.ts';
import { networkEnvironment } from '../../hooks/hook-environment.ts';
import type { Scene, Subject } from '../../hooks/hook-spec.ts';
import { network as hookedNetwork } from '../../hooks/hook-subjects.ts';
import { listOf, name, nullable, parser, text, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared, clusterOf, needNetwork, networkLock } from '../common/lookup.ts';
import { refuseEarly } from '../common/refusals.ts';
import { awaitEnforcement, networkEnforcers } from '../firewall/enforcement.ts';
import { networkWarnings, runningGuestWarnings } from '../firewall/filter-warnings.ts';
import { gatewayWarnings } from '../image/cloud-init-warnings.ts';
import { planRoutes } from './default-routes.ts';
import { type ForwardChange, forward_params, planForwards, readForwards } from './forward-params.ts';
import { none, readMacPrefix } from './network-spec.ts';
import { checkServiceHosts, serviceQuestions } from './service-check.ts';
import { readServices, service_params } from './service-params.ts';

/**
 * A gateway value that works like `none`, but also makes a private network stop giving a default route.
 * `none` cannot mean that, because clients use it to reset the address of a private network's gateway.
 */
const off = 'off';
const ranges = nullable(listOf(text, limits.reserved_ranges));
const parse = parser({
  network_name: name,
  gateway: nullable(text),
  network6: nullable(text),
  gateway6: nullable(text),
  mac_prefix: nullable(text),
  add_reserved_ips: ranges,
  remove_reserved_ips: ranges,
  ...service_params,
  ...forward_params,
});

type Changes = Extract<Command, { type: 'network-set' }>['changes'];

interface SetNetwork {
  readonly network: string;
  readonly changes: Changes;
  readonly reserve: readonly string[];
  readonly release: readonly string[];
  readonly turned_off?: readonly GatewayKey[];
  readonly forwards?: ForwardChange;
}

export const networkSetParams: Opcode<SetNetwork> = {
  id: 'OP_NETWORK_SET_PARAMS',
  version: 1,
  hooks: networkHooks('network-modify', { subject: modifiedNetwork }),
  rights: {
    kind: 'network',
    verb: 'modify',
    params: ['gateway', 'network6', 'gateway6', 'mac_prefix', 'add_reserved_ips', 'remove_reserved_ips'],
    permit(check, op) {
      // An empty list usually counts as not given, but here it removes all items.
      for (const key of ['skein_firewall', 'skein_dns_servers', 'skein_forwards'])
        if (Array.isArray(op[key])) check.needAll('cluster', 'modify', `the parameter ${key}`);
      return op;
    },
  },
  parse(input) {
    const { network_name, add_reserved_ips, remove_reserved_ips, ...given } = parse(input);
    const changes: { -readonly [Key in keyof Changes]: Changes[Key] } = readServices(given);
    const forwards = readForwards(given);
    const turned_off = gateway_keys.filter((key) => given[key] === off);
    for (const key of ['gateway', 'network6', 'gateway6', 'mac_prefix'] as const) {
      const value = given[key];
      if (value === null) continue;
      changes[key] = value === none ? null : key === 'mac_prefix' ? readMacPrefix(value) : canonical(value);
    }
    for (const key of turned_off) changes[key] = null;
    const [reserve, release] = [add_reserved_ips ?? [], remove_reserved_ips ?? []];
    if (Object.keys(changes).length + reserve.length + release.length === 0 && forwards === null)
      throw wrongInput(
        'OP_NETWORK_SET_PARAMS: nothing to change: expected at least one of gateway, network6, gateway6, mac_prefix, add_reserved_ips, remove_reserved_ips, or a parameter that begins with skein_',
      );
    return {
      network: network_name,
      changes,
      reserve,
      release,
      ...(forwards && { forwards }),
      ...(turned_off.length > 0 && { turned_off }),
    };
  },
  summary: ({ network }) => summary('OP_NETWORK_SET_PARAMS', network),
  locks: ({ network }, state) => [cluster_shared, networkLock(state, network, true)],
  async run(ctx: RunContext, { network: ref, changes, reserve, release, forwards, turned_off = [] }) {
    const set = { type: 'network-set', changes, reserve, release } as const;
    const {
      warnings,
      questions = [],
      enforcers,
      ...planned
    } = await ctx.learn('plan', () => {
      const network = needNetwork(ctx.state, ref);
      const after = { ...network, ...changes };
      const wrong = checkRanges(after, [...reserve, ...release]) ?? checkNetwork(after);
      if (wrong !== null) throw wrongInput(`network ${network.name}: ${wrong}`);
      const routes = planRoutes(network, changes, turned_off, clusterOf(ctx.state).feature_level);
      const found = {
        uuid: network.uuid,
        ...(routes.no_route && { changes: { ...changes, no_route: routes.no_route } }),
        ...(forwards && { forwards: planForwards(ctx.state, network, forwards) }),
      };
      refuseEarly(ctx, { ...set, ...found, time: ctx.wall() });
      const asked = serviceQuestions(ctx.state, after);
      return {
        ...found,
        ...(asked.length > 0 && { questions: asked }),
        ...networkEnforcers(ctx.state, network, after),
        warnings: [
          ...withoutEffect(network, reserve, release),
          ...routes.warnings,
          ...gatewayWarnings(ctx.state, network, after),
          ...runningGuestWarnings(ctx.state, network, after),
          ...networkWarnings(ctx.state, after),
        ],
      };
    });
    await checkServiceHosts(ctx, questions);
    await ctx.commit('set', [{ ...set, ...planned, time: ctx.wall() }]);
    for (const warning of warnings) await ctx.log(warning, 'warning');
    if (enforcers) await awaitEnforcement(ctx, { enforcers });
    return null;
  },
};

function withoutEffect(
  { reserved }: Network,
  reserve: readonly string[],
  release: readonly string[],
): readonly string[] {
  const ranges = united(reserved.flatMap((text) => parseRange(text) ?? []));
  function coverageOf(text: string): 'all' | 'some' | 'none' {
    const range = parseRange(text);
    const near = range && rangeFrom(ranges, range.first);
    if (!range || !near || near.first > range.last) return 'none';
    return contains(near, range) ? 'all' : 'some';
  }
  return [
    ...reserve.filter((text) => coverageOf(text) === 'all').map((text) => `${text} was already reserved`),
    ...release.filter((text) => coverageOf(text) === 'none').map((text) => `${text} was not reserved`),
  ];
}

/** As in Ganeti, pre hooks see the new gateways and prefixes. */
function modifiedNetwork(scene: Scene): Subject | null {
  const subject = hookedNetwork(scene);
  const now = scene.state.get('networks', subject?.uuid ?? '');
  if (subject === null || now === undefined || scene.object !== null) return subject;
  return { ...subject, env: networkEnvironment({ ...now, ...networkSetParams.parse(scene.input).changes }) };
}
