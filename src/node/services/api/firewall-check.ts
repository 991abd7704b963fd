/**
 * Parses the connection that `skein firewall check` asks about, and determines whether it is allowed. Pure.
 */
import type { StateView } from '../../../config/api.ts';
import { chooseEndpoints, type NamedEnd, nicEndpoints } from '../../../config/firewall/endpoints.ts';
import { explainConnection } from '../../../config/firewall/explain.ts';
import { icmpTypeNumber, opensConnection } from '../../../config/firewall/icmp-types.ts';
import { hasPorts, parseService, protocolNumbers } from '../../../config/firewall/rule.ts';
import { addressValue, canonical } from '../../../config/networks/addresses.ts';
import { shown } from '../../../config/store/refused.ts';
import { findNamedInstance } from '../../../ops/engine/full-names.ts';
import { nameServersOf } from '../../local/networks/name-servers.ts';
import type { FirewallCheck } from './firewall-types.ts';

interface Question {
  readonly from: string;
  readonly to: string;
  readonly protocol: string;
  readonly port?: number | undefined;
  /** A port or an ICMP type, as a rule would name it. */
  readonly service?: string | undefined;
}

function readEnd(state: StateView, text: string): NamedEnd {
  if (addressValue(text) !== null) return canonical(text);
  const [, name = '', which] = /^([^:]*)(?::(.*))?$/s.exec(text)!;
  const instance = findNamedInstance(state, name);
  if (!instance) throw new RangeError(`${shown(text)} is neither an instance nor an IP address`);
  const ends = nicEndpoints(state, instance).filter(
    ({ guest }, index) =>
      which === undefined || [String(index), guest?.nic.name, guest?.nic.uuid].includes(which),
  );
  if (ends.length > 0) return ends;
  throw new RangeError(
    `instance ${instance.name} has no NIC${which === undefined ? '' : ` ${shown(which)}`}`,
  );
}

/** @throws RangeError with a message for the user */
export function checkConnection(state: StateView, question: Question): FirewallCheck {
  if (!question.from || !question.to || !question.protocol)
    throw new RangeError('from, to and protocol are required');
  const { protocol, ports, icmp_types = [] } = parseService(question.protocol, question.service);
  if (new Set(ports.flat()).size + icmp_types.length > 1)
    throw new RangeError('a connection has one port or one ICMP type');
  const [port, icmp_type] = [question.port ?? ports[0]?.[0] ?? 0, icmp_types[0]];
  if (
    icmp_type &&
    !protocolNumbers(protocol).some((each) => opensConnection(each, icmpTypeNumber(each, icmp_type) ?? -1))
  )
    throw new RangeError(
      `the ICMP type ${icmp_type} opens no connection: expected a request such as echo-request`,
    );
  if (protocol === 'any') throw new RangeError('a connection has one protocol, such as tcp, udp or icmp');
  if (hasPorts(protocol) && (port < 1 || port > 65_535))
    throw new RangeError(`${protocol} needs a port from 1 to 65535`);
  if (!hasPorts(protocol) && question.port !== undefined)
    throw new RangeError('only tcp and udp can have a port');
  const [from, to] = chooseEndpoints(state, readEnd(state, question.from), readEnd(state, question.to));
  const paths = explainConnection(
    state,
    { from, to, protocol, port, icmp_type },
    nameServersOf(from.network),
  );
  if (paths.length === 0)
    throw new RangeError(`${from.label} and ${to.label} have no address family in common for this protocol`);
  return { allowed: paths.some(({ allowed }) => allowed), paths };
}
