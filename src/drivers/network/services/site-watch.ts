/**
 * Notices when a guest network's namespace has lost a part that it had, such as a device, an address or a
 * route. It compares the present parts with an inventory that was taken after the setup. Calls for one
 * network must not overlap.
 */
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { host_network } from '../namespace.ts';
import { Listing } from '../restore/listing.ts';
import { type Inventory, innerInventory, outerInventory } from './inventory.ts';
import type { NetworkPlan, NetworkSite } from './types.ts';

interface Setup {
  readonly plan: NetworkPlan;
  readonly outer: Inventory;
  readonly inner: Inventory;
}

/**
 * Returns a key for the parts of the network's settings (its plan) that the inventory depends on. It excludes
 * the NICs in the network, which change too often to take a new inventory each time.
 */
const shapeOf = (plan: NetworkPlan): string => JSON.stringify({ ...plan, members: null });

const fileOf = ({ dir }: NetworkSite): string => join(dir, 'setup.json');

export class SiteWatch {
  /**
   * The setups by network UUID. A setup object is replaced whenever it changes, so a caller can tell whether
   * its listing is newer than the setup.
   */
  readonly #setups = new Map<string, Setup>();
  readonly #stored = new WeakSet<Setup>();

  setupOf(uuid: string): Setup | undefined {
    return this.#setups.get(uuid);
  }

  forget(uuid: string): void {
    this.#setups.delete(uuid);
  }

  /**
   * Records a new inventory, unless only the network's NICs have changed. Call it when the plan has been
   * applied.
   */
  async applied(site: NetworkSite, plan: NetworkPlan): Promise<void> {
    const before = this.#setups.get(site.uuid);
    this.#setups.delete(site.uuid);
    if (before !== undefined && shapeOf(before.plan) === shapeOf(plan)) {
      const is_same = isDeepStrictEqual(before.plan, plan);
      return void this.#setups.set(site.uuid, is_same ? before : { ...before, plan });
    }
    const outer = await outerInventory(site, plan, new Listing(host_network));
    this.#setups.set(site.uuid, { plan, outer, inner: await innerInventory(site, plan) });
  }

  /** Takes over what the previous agent stored. Releases up to 0.2.0 stored nothing. */
  async inherit(site: NetworkSite): Promise<void> {
    if (this.#setups.has(site.uuid)) return;
    const text = await readFile(fileOf(site), 'utf8').catch(() => null);
    if (text === null || !(await site.namespace.exists())) return;
    const { plan, outer, inner } = JSON.parse(text) as {
      plan: NetworkPlan;
      outer: string[];
      inner: string[];
    };
    const setup = { plan, outer: new Set(outer), inner: new Set(inner) };
    this.#setups.set(site.uuid, setup);
    this.#stored.add(setup);
  }

  /**
   * Resolves with a description of the first part that is missing, or with null.
   * @param host A listing of the host, which must be newer than the setup.
   * @param is_thorough Whether to also look inside the namespace.
   */
  async loss(site: NetworkSite, host: Listing, is_thorough: boolean): Promise<string | null> {
    let setup = this.#setups.get(site.uuid)!;
    const { plan } = setup;
    const outer = await outerInventory(site, plan, host);
    const inner = is_thorough ? await innerInventory(site, plan) : setup.inner;
    const [lost] = [...setup.inner.difference(inner), ...setup.outer.difference(outer)];
    if (lost !== undefined) return lost;
    // Adopt an inventory that has grown, because NAT may be set up later than the rest.
    if (outer.size > setup.outer.size || inner.size > setup.inner.size) setup = { plan, outer, inner };
    this.#setups.set(site.uuid, setup);
    if (!this.#stored.has(setup)) await this.#store(site, setup);
    return null;
  }

  async #store(site: NetworkSite, setup: Setup): Promise<void> {
    const path = fileOf(site);
    await writeFile(
      `${path}.new`,
      JSON.stringify({ ...setup, outer: [...setup.outer], inner: [...setup.inner] }),
    );
    await rename(`${path}.new`, path);
    this.#stored.add(setup);
  }
}
