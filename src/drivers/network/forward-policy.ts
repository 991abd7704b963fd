/**
 * Finds host firewalls that drop all forwarded traffic of guests, as Docker and ufw do by default. A rule that might accept
 * some of it is taken for the administrator's intent. Rules of iptables are seen if it uses nftables, as on Debian.
 */
import { readFile } from 'node:fs/promises';
import { findProgram } from '../process/program-path.ts';
import { run } from './host-commands.ts';

/** Rules that are about replies or ICMP let no new connection through. */
const opens_nothing = /ct state (?!!=|.*\bnew\b)|icmp/;

function mayConcern(rule: string, device: string): boolean {
  const names = [...rule.matchAll(/\b[io]if(?:name)? "([^"]+)"/g)].map(([, name]) => name!);
  const matches = (name: string): boolean =>
    name.endsWith('*') ? device.startsWith(name.slice(0, -1)) : name === device;
  return !opens_nothing.test(rule) && (names.length === 0 || names.some(matches));
}

/** The name of a chain in the output of `nft list ruleset` that drops whatever is forwarded through `device`, or null. */
export function droppingChain(ruleset: string, device: string): string | null {
  for (const [, table, body] of ruleset.matchAll(/^table ((?:ip|inet) \S+) \{(.*?)^\}/gms)) {
    const found = [...body!.matchAll(/^\tchain (\S+) \{(.*?)^\t\}/gms)];
    const chains = new Map(found.map(([, name, rules]) => [name!, rules!.split('\n')]));
    for (const [name, lines] of chains) {
      if (!lines.some((line) => /hook forward .*policy drop/.test(line))) continue;
      const reached = new Set([name]);
      let may_accept = false;
      for (const chain of reached)
        for (const rule of chains.get(chain)?.filter((line) => mayConcern(line, device)) ?? []) {
          may_accept ||= /\b(accept|queue)\b|vmap @/.test(rule);
          for (const [, next] of rule.matchAll(/\b(?:jump|goto) ([^\s,]+)/g)) reached.add(next!);
        }
      if (!may_accept) return `${name} of the table ${table}`;
    }
  }
  return null;
}

export interface HostFirewall {
  /** Whether br_netfilter shows bridged packets to the forward chains. */
  seesBridges(): Promise<boolean>;
  /** Reads the rules, and resolves with {@link droppingChain} for them. */
  read(): Promise<(device: string) => string | null>;
}

export const host_firewall: HostFirewall = {
  seesBridges: async () =>
    (await readFile('/proc/sys/net/bridge/bridge-nf-call-iptables', 'latin1').catch(() => '')).trim() === '1',
  async read() {
    // The start checks report a missing nft where guests need it.
    const ruleset = (await findProgram('nft')) ? await run('nft', '--terse', 'list', 'ruleset') : '';
    return (device) => droppingChain(ruleset, device);
  },
};
