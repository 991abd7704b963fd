/**
 * Finds host firewalls that drop all forwarded traffic of guests, as Docker, ufw and firewalld do by default.
 * If any rule might accept some of that traffic, the firewall is assumed to be what the administrator
 * intends. Rules of iptables are seen only if it uses nftables, as on Debian.
 */
import { readFile } from 'node:fs/promises';
import { findProgram } from '../process/program-path.ts';
import { listed, run } from './host-commands.ts';
import { host_transit_prefix } from './overlay/names.ts';

/** Rules that are about replies, port forwards or ICMP let no new connection of a guest through. */
const opens_nothing = /ct state (?!!=|.*\bnew\b)|ct status dnat|icmp/;
/** Matches the statements that do not affect a rule's verdict: counters, logging and comments. */
const side_effects =
  /\b(counter( packets \d+ bytes \d+| name "[^"]*")?|log( (prefix "[^"]*"|(level|flags|group) \S+))*|comment "[^"]*")/g;
const refuses_all = /^(drop|reject( with icmpx? .*)?|xt target "?REJECT"?)$/;

type Chains = ReadonlyMap<string, readonly string[]>;

/** The device of the guests, and those through which their packets may leave the host. */
interface Path {
  /** Null if a rule about any interface may concern the guests. */
  readonly device: string | null;
  readonly exits: readonly string[];
}

function mayConcern(rule: string, { device, exits }: Path): boolean {
  if (device === null) return !opens_nothing.test(rule);
  const named = [...rule.matchAll(/\b([io])if(?:name)? "([^"]+)"/g)];
  const matches = (pattern: string, name: string): boolean =>
    pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : pattern === name;
  const leaves = named.every(
    ([, side, pattern]) => side === 'o' && exits.some((name) => matches(pattern!, name)),
  );
  return !opens_nothing.test(rule) && (leaves || named.some(([, , pattern]) => matches(pattern!, device)));
}

/**
 * Returns what a chain does with the packets of a path. `accepts` means that it may accept some, and `drops`
 * that it drops all. Otherwise it `returns` some to its caller.
 */
function outcome(
  chains: Chains,
  name: string,
  path: Path,
  callers: readonly string[],
): 'accepts' | 'drops' | 'returns' {
  // Guard against endless recursion. The kernel refuses loops of chains, but a chain's name in a comment
  // could look like a loop.
  if (callers.includes(name)) return 'returns';
  let may_return = false;
  for (const line of chains.get(name) ?? []) {
    const rule = line.replace(side_effects, '').trim();
    if (refuses_all.test(rule)) return may_return ? 'returns' : 'drops';
    if (rule.startsWith('type ') || !mayConcern(rule, path)) continue;
    if (/\b(accept|queue)\b|vmap @/.test(rule)) return 'accepts';
    may_return ||= /\breturn\b/.test(rule);
    for (const [whole, verb, next] of rule.matchAll(/\b(jump|goto) ([^\s,]+)/g)) {
      const inner = outcome(chains, next!, path, [...callers, name]);
      if (inner === 'accepts') return inner;
      if (inner === 'drops' && whole === rule) return may_return ? 'returns' : 'drops';
      may_return ||= verb === 'goto' && inner === 'returns';
    }
  }
  return 'returns';
}

/**
 * The name of a chain in the output of `nft list ruleset` that drops whatever is forwarded through `device`,
 * or null.
 * @param exits a rule that names only these as the outgoing interface concerns the device too
 */
export function droppingChain(ruleset: string, device: string, exits: readonly string[] = []): string | null {
  return findChain(ruleset, ['ip', 'inet'], { device, exits });
}

/**
 * Like {@link droppingChain}, for the tables of the family `bridge`. Their rules name ports, and they apply
 * to every bridge.
 */
export const droppingBridgeChain = (ruleset: string): string | null =>
  findChain(ruleset, ['bridge'], { device: null, exits: [] });

function findChain(ruleset: string, families: readonly string[], path: Path): string | null {
  for (const [, table, family, body] of ruleset.matchAll(/^table ((\S+) \S+) \{(.*?)^\}/gms)) {
    if (!families.includes(family!)) continue;
    const found = [...body!.matchAll(/^\tchain (\S+) \{(.*?)^\t\}/gms)];
    const chains = new Map(found.map(([, name, rules]) => [name!, rules!.split('\n')]));
    for (const [name, lines] of chains) {
      const hook = lines.find((line) => /^\s*type .* hook forward /.test(line));
      if (hook === undefined) continue;
      const result = outcome(chains, name, path, []);
      if (result === 'drops' || (result === 'returns' && hook.includes('policy drop')))
        return `${name} of the table ${table}`;
    }
  }
  return null;
}

/** NAT sends the packets of guests along the host's default routes. */
async function defaultExits(): Promise<readonly string[]> {
  return (await listed<{ dev?: string }>('ip', '-4', 'route', 'show', 'default')).flatMap(
    ({ dev }) => dev ?? [],
  );
}

export interface HostFirewall {
  /**
   * Reads the rules, and resolves with a function that names a chain which drops all that passes a device or
   * a bridge.
   */
  read(): Promise<(device: string, is_bridge: boolean) => string | null>;
}

/** Whether br_netfilter shows bridged packets to the forward chains of IP. */
const seesBridges = async (): Promise<boolean> =>
  (await readFile('/proc/sys/net/bridge/bridge-nf-call-iptables', 'latin1').catch(() => '')).trim() === '1';

export const host_firewall: HostFirewall = {
  async read() {
    // Without nft, there are no rules to read. The checks before a guest's start report the missing program
    // if the guest needs it.
    const ruleset = (await findProgram('nft')) ? await run('nft', '--terse', 'list', 'ruleset') : '';
    const exits = ruleset === '' ? [] : await defaultExits();
    const sees_bridges = await seesBridges();
    return (device, is_bridge) =>
      is_bridge
        ? (droppingBridgeChain(ruleset) ?? (sees_bridges ? droppingChain(ruleset, device) : null))
        : droppingChain(ruleset, device, device.startsWith(host_transit_prefix) ? exits : []);
  },
};
