/**
 * Sets up and maintains the parts of private networks that are in the host's own namespace: the rules that
 * protect the tunnels, and the host's half of NAT.
 */
import { isDeepStrictEqual } from 'node:util';
import { host_network, type NetworkCommands } from '../namespace.ts';
import { setForwarding } from './host-forwarding.ts';
import { guard_tables, guardRules, host_nat_table, hostNatRules } from './host-rules.ts';
import { max_output_bytes } from './listing.ts';
import { deleteTable } from './nft-text.ts';
import { createProbeDevice, removeProbeDevice } from './probe-device.ts';
import { readIfPresent } from './storage-servers.ts';
import { default_survey_ms } from './survey.ts';
import { forgetConnections, missingFrom } from './translation.ts';
import type { HostPlan, HostService, HostTranslation } from './types.ts';

const own_tables = [...guard_tables, host_nat_table];

interface Ruleset {
  /**
   * The text of Skein's tables. It includes their handles, so an older copy that was restored is recognized
   * as different.
   */
  readonly own: readonly string[];
  readonly has_firewall: boolean;
}

async function readRuleset(host: NetworkCommands): Promise<Ruleset> {
  const text = await host.run(['nft', '--terse', '--handle', 'list', 'ruleset'], { max_output_bytes });
  const tables: readonly string[] = text.match(/^table .*?^}/gms) ?? [];
  const own = tables.filter((table) => own_tables.some((name) => table.startsWith(`table ${name} `)));
  // Debian's default configuration has chains without rules, which are no firewall.
  const has_rules = tables.some((table) => !own.includes(table) && /^\t\t.* # handle \d+$/m.test(table));
  return { own, has_firewall: has_rules || (await readIfPresent('/proc/net/ip_tables_names')) !== '' };
}

export class OverlayHostService implements HostService {
  readonly #host: NetworkCommands;
  readonly #survey_ms: number;
  readonly #onRestored: (text: string) => void;
  #plan: HostPlan | null = null;
  #guarded: readonly string[] = [];
  /** The host's rules as they were after the plan was loaded. It is undefined until loading has succeeded. */
  #loaded: Ruleset | undefined;
  #forwards: HostTranslation['forwards'] | undefined;
  #nat_problem: string | null = null;
  #probe_endpoint: string | undefined;
  #was_changed = false;
  #next_survey_ms = 0;

  /** @param survey_ms how often a failed setup of NAT is retried */
  constructor(
    host: NetworkCommands = host_network,
    survey_ms: number = default_survey_ms,
    onRestored: (text: string) => void = () => undefined,
  ) {
    this.#onRestored = onRestored;
    this.#host = host;
    this.#survey_ms = survey_ms;
  }

  async apply(plan: HostPlan | null): Promise<void> {
    if (this.#loaded !== undefined && isDeepStrictEqual(plan, this.#plan)) return;
    this.#plan = plan;
    const loaded = this.#loaded;
    this.#loaded = undefined;
    if (plan !== null) return this.#load(plan, await this.#compare(loaded));
    await this.#forward(false);
    this.#probe_endpoint = undefined;
    await removeProbeDevice(this.#host);
    await this.#host.nft(own_tables.map(deleteTable).join(''));
    this.#loaded = { own: [], has_firewall: false };
  }

  async repair(): Promise<string | null> {
    const plan = this.#plan;
    if (plan === null) return null;
    const present = await this.#compare(this.#loaded);
    const is_due = performance.now() >= this.#next_survey_ms;
    if (!isDeepStrictEqual(present, this.#loaded) || (is_due && this.#nat_problem !== null))
      await this.#load(plan, present);
    else if (this.#nat_problem === null && plan.translation !== null)
      await this.#tryNat(() => this.#keepForwarding());
    if (!this.#was_changed) return this.#nat_problem;
    this.#was_changed = false;
    return "another program removed or changed the host's nftables rules for private networks, so they were restored";
  }

  /** Reads the host's rules, and notes for the next report whether Skein's tables were changed. */
  async #compare(loaded: Ruleset | undefined): Promise<Ruleset> {
    const present = await readRuleset(this.#host);
    if (loaded !== undefined && !isDeepStrictEqual(present.own, loaded.own)) this.#was_changed = true;
    return present;
  }

  async #load(plan: HostPlan, { has_firewall }: Ruleset): Promise<void> {
    this.#loaded = undefined;
    await this.#host.nft(guardRules(plan));
    await this.#prepareProbes(plan);
    await this.#tryNat(() => this.#loadNat(plan.translation, has_firewall));
    const { own } = await readRuleset(this.#host);
    // The rules may have been flushed again in the meantime. The next repair then loads them once more.
    if (own.length >= guard_tables.length) this.#loaded = { own, has_firewall };
    else this.#was_changed = true;
  }

  async #prepareProbes({ endpoint }: HostPlan): Promise<void> {
    if (this.#probe_endpoint === endpoint) return;
    // The device only counts the test packets with which other hosts check the tunnel. No guest needs it, so
    // a failure must not keep the networks from being set up.
    this.#probe_endpoint = await createProbeDevice(this.#host, endpoint).then(
      () => endpoint,
      () => undefined,
    );
  }

  async #loadNat(translation: HostTranslation | null, has_firewall: boolean): Promise<void> {
    await this.#host.nft(
      translation === null ? deleteTable(host_nat_table) : hostNatRules(translation, has_firewall),
    );
    await this.#forward(translation !== null);
    const forwards = translation?.forwards ?? [];
    const added = missingFrom(this.#forwards ?? forwards, forwards).filter(
      ({ protocol }) => protocol === 'udp',
    );
    if (translation?.master_ip) await forgetConnections(this.#host, translation.master_ip, added);
    this.#forwards = forwards;
  }

  /** Turns forwarding on or off, and resolves with the interfaces that had to be changed. */
  async #forward(is_wanted: boolean): Promise<readonly string[]> {
    const { guarded, changed } = await setForwarding(this.#host, is_wanted, this.#guarded);
    this.#guarded = guarded;
    return changed;
  }

  /**
   * Turns forwarding on again where it was lost. A restart of the host's networking re-creates its interfaces
   * without forwarding.
   */
  async #keepForwarding(): Promise<void> {
    // Retry once at once, because during such a restart an interface may disappear between two commands.
    const changed = await this.#forward(true).catch(() => this.#forward(true));
    if (changed.length > 0) this.#onRestored(`set up forwarding for NAT on ${changed.join(', ')}`);
  }

  async #tryNat(work: () => Promise<void>): Promise<void> {
    this.#next_survey_ms = performance.now() + this.#survey_ms;
    this.#nat_problem = await work().then(
      () => null,
      (error: Error) => `the host could not be set up for NAT and port forwards: ${error.message}`,
    );
  }
}
