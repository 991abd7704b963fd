/** The checks of readiness that concern access, alerts and failover. Pure. */
import { namesAllowed } from '../../../../config/access/api-token.ts';
import { startChecksAge } from '../../../../ops/planning/obstacles.ts';
import { admissionOf } from '../../../../ops/planning/pick-node.ts';
import { named } from '../../../../text/names.ts';
import { counted } from '../../../../text/quantities.ts';
import type { ProtectionCause } from '../../../cluster/ha/protection.ts';
import { protectionText } from '../../../cluster/ha/protection-text.ts';
import { reportOf } from '../../problems/facts.ts';
import {
  type Check,
  done,
  missing,
  notNeeded,
  problemOfKind,
  type ReadinessFacts,
  unknown,
} from './check.ts';
import { guestHosts, unchecked } from './host-checks.ts';

export const checkAuthentication: Check = ({ cluster }) =>
  cluster.require_authentication === true
    ? done('The remote API needs credentials.')
    : missing(
        'The cluster does not require credentials for reading.',
        'skein cluster modify --require-authentication yes',
      );

export const checkAdministrator: Check = ({ state }) =>
  state.list('users').some(({ rights }) => namesAllowed(rights, 'cluster', 'modify').includes('*'))
    ? done('An administrator has a login.')
    : missing('No administrator has a login that the cluster itself stores.', 'skein user add NAME admin');

export const checkAlerts: Check = ({ state, failing_alert_targets }) => {
  const count = state.count('alert_targets');
  if (count === 0)
    return missing(
      'Nobody is told when something fails.',
      'skein alert target add oncall --webhook URL',
      'skein alert test',
    );
  if (failing_alert_targets === null)
    return unknown('The leader did not say whether alerts are delivered.', 'skein alert test');
  if (failing_alert_targets > 0)
    return missing(
      `Alerts cannot be delivered to ${counted(failing_alert_targets, 'target')}.`,
      'skein alert test',
    );
  return done(`Alerts go to ${counted(count, 'target')}, and no delivery is failing.`);
};

const guestsWith = (
  { guests }: ReadinessFacts,
  wanted: ProtectionCause,
): readonly { readonly name: string }[] =>
  guests.filter(({ cause }) => cause === wanted).map(({ instance }) => instance);

export const checkCapacity: Check = (facts) => {
  const hosts = guestHosts(facts);
  if (hosts.length < 2) return missing('No second host could take the guests.', 'skein node add');
  const short = guestsWith(facts, 'capacity');
  if (short.length > 0)
    return missing(`No other host has the capacity for ${named(short)}.`, 'skein cluster capacity');
  const open =
    unchecked(facts, hosts) ??
    (facts.stranded?.nodes.length ? problemOfKind(facts, 'redundancy-lost') : null);
  if (open !== null) return open;
  if (admissionOf(facts.cluster).admission !== 'refuse')
    return missing(
      'New guests may use up the capacity that a failover needs.',
      'skein cluster modify --admission refuse',
    );
  if (facts.stranded === null || guestsWith(facts, 'unknown').length > 0)
    return unknown('The capacity is still being computed.', 'skein cluster capacity');
  return done('Capacity is reserved for the failure of a host.');
};

const not_wanted: readonly ProtectionCause[] = ['stopped', 'standby', 'policy'];
const fixed_for_all: readonly ProtectionCause[] = ['not-managed', 'no-replica', 'replica'];

export const checkProtection: Check = (facts) => {
  const wanted = facts.guests.filter(({ cause }) => !not_wanted.includes(cause));
  const by_cause = Map.groupBy(
    wanted.filter(({ cause }) => cause !== 'protected'),
    ({ cause }) => cause,
  );
  const gaps = [...by_cause].map(([cause, guests]) => {
    const { name, owner } = guests[0]!.instance;
    const { reason, command } = protectionText(
      cause,
      name,
      facts.state.get('nodes', owner.node)?.name ?? 'NODE',
    );
    // `--all` would skip guests whose local disks were a choice, so the command names them.
    const further = cause === 'local-disks' ? guests.slice(1, 20).map(({ instance }) => instance.name) : [];
    const more =
      guests.length > 1
        ? ` The same holds for ${named(guests.slice(1).map(({ instance }) => instance))}.`
        : '';
    return {
      text: `${name} ${cause === 'unknown' ? 'might' : 'would'} not fail over. ${reason}.${more}`,
      command: fixed_for_all.includes(cause) ? 'skein ha protect --all' : [command, ...further].join(' '),
    };
  });
  if (gaps.length > 0) {
    const verdict = gaps.length === 1 && by_cause.has('unknown') ? unknown : missing;
    return verdict(gaps.map(({ text }) => text).join(' '), ...gaps.map(({ command }) => command));
  }
  const opted_out = guestsWith(facts, 'policy');
  const except = opted_out.length > 0 ? ` The repair policy leaves out ${named(opted_out)}.` : '';
  if (wanted.length === 0) return notNeeded(`No running guest is meant to fail over.${except}`);
  return (
    unchecked(facts, guestHosts(facts), (node) => startChecksAge(reportOf(facts, node)) !== null) ??
    done(`${counted(wanted.length, 'guest')} would restart on another host.${except}`)
  );
};
