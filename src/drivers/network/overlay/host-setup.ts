/**
 * Applies and repairs the host-wide settings for private networks, through a {@link HostService}. The desired
 * settings are called the plan. A host that has never had a private network is not touched, and needs no
 * nftables.
 */
import { existsSync } from 'node:fs';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { createTurns } from '../../../runtime/turns.ts';
import { writeDurableJson } from '../../process/durable-file.ts';
import { DriverError } from '../../types.ts';
import type { NetworkProblems } from '../problems.ts';
import type { HostPlan, HostService } from './types.ts';

const key = 'host';

export interface HostSetupDeps {
  /**
   * The path of a file that holds the last plan. It exists as long as the host may have settings that an
   * agent must remove.
   */
  readonly marker: string;
  readonly service: HostService;
  readonly problems: NetworkProblems;
  plan(): HostPlan | null;
}

export class HostSetup {
  readonly #deps: HostSetupDeps;
  readonly #turns = createTurns();
  #is_marked: boolean;
  /** The plan in the marker file. It is undefined until this agent has read or written the file. */
  #stored: HostPlan | null | undefined;

  constructor(deps: HostSetupDeps) {
    this.#deps = deps;
    this.#is_marked = existsSync(deps.marker);
  }

  /** Applies the current plan. A failure is both reported as a problem and thrown. */
  update(): Promise<void> {
    return this.#turns.take(key, () =>
      this.#deps.problems.watch(key, 'cannot set up the host for private networks', () => this.#apply()),
    );
  }

  /**
   * Applies the plan before a tunnel is created, and rejects unless the host's rules will protect that
   * tunnel.
   */
  async prepareTunnel(): Promise<void> {
    await this.update();
    if (!this.#is_marked)
      throw new DriverError('invalid', 'a node with a loopback address cannot use private networks');
  }

  /**
   * Restores the host's rules. Until the first update, it keeps the previous agent's plan in force. It never
   * rejects.
   */
  async repair(): Promise<void> {
    const text = await this.#turns
      .take(key, () => this.#repair())
      .catch((error: Error) => `cannot repair the host's rules for private networks: ${error.message}`);
    if (text !== null) this.#deps.problems.notice(text);
  }

  async #repair(): Promise<string | null> {
    const { marker, service } = this.#deps;
    if (this.#is_marked && this.#stored === undefined) {
      this.#stored = JSON.parse(await readFile(marker, 'utf8')) as HostPlan;
      await service.apply(this.#stored);
    }
    return service.repair();
  }

  async #apply(): Promise<void> {
    const { marker, service } = this.#deps;
    const plan = this.#deps.plan();
    if (plan === null && !this.#is_marked) return;
    if (plan !== null && !isDeepStrictEqual(plan, this.#stored)) {
      await mkdir(dirname(marker), { recursive: true });
      await writeDurableJson(marker, plan);
      this.#is_marked = true;
    }
    this.#stored = plan;
    await service.apply(plan);
    if (plan !== null) return;
    await rm(marker, { force: true });
    this.#is_marked = false;
  }
}
