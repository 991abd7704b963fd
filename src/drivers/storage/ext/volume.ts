/**
 * One volume of an external storage provider. This class calls the provider's scripts in the combinations
 * that Ganeti uses.
 */

import type { Params } from '../../../config/model.ts';
import { DriverError } from '../../types.ts';
import { deviceNode } from '../block-device.ts';
import { deviceBytes } from '../blockdev/device-size.ts';
import { deactivateGuestVolumes, hasActiveVolumes } from '../guest-volume-groups.ts';
import { isOpenInProcess } from '../open-devices.ts';
import type { DiskSpec } from '../types.ts';
import type { Device } from './new-space.ts';
import type { Provider, Script } from './provider.ts';
import type { Records } from './records.ts';
import { type Environment, runScript } from './scripts.ts';

export interface Attachment extends Device {
  /** The device's path as the `attach` script printed it. */
  readonly path: string;
  /** The URI that QEMU opens with `access=userspace`, if the script printed one. */
  readonly uri: string | undefined;
}

export class Volume {
  readonly name: string;
  readonly provider: Provider;
  readonly params: Params;
  readonly #disk: DiskSpec;
  readonly #records: Records;

  constructor(provider: Provider, disk: DiskSpec, params: Params, records: Records) {
    this.name = String(disk.logical_id[1]);
    this.provider = provider;
    this.params = params;
    this.#disk = disk;
    this.#records = records;
  }

  run(script: Script, env: Environment = {}): Promise<string> {
    const { uuid, name } = this.#disk;
    const own = { VOL_NAME: this.name, VOL_UUID: uuid, ...(name !== undefined && { VOL_CNAME: name }) };
    return runScript(this.provider, script, this.params, { ...own, ...env });
  }

  async isAttached(): Promise<boolean> {
    return (await this.#records.get(this.name, 'attached')) !== null;
  }

  /**
   * Rejects with `not-found` if the script fails, which is the only way in which a provider reports a missing
   * volume.
   */
  async attach(): Promise<Attachment> {
    const was_attached = await this.isAttached();
    if (!was_attached) await this.#records.set(this.name, 'attached');
    const output = await this.run('attach').catch(async (error: unknown) => {
      if (!(error instanceof DriverError) || error.code !== 'failed') throw error;
      if (!was_attached) await this.#records.delete(this.name, 'attached');
      throw new DriverError('not-found', error.message);
    });
    const [path = '', ...uris] = output.split('\n').map((line) => line.trim());
    const refuse = (code: DriverError['code'], problem: string): never => {
      throw new DriverError(code, `storage provider ${this.provider.name}: script "attach": ${problem}`);
    };
    if (!path.startsWith('/'))
      refuse(
        'invalid',
        `it printed ${JSON.stringify(path.slice(0, 80))}: expected the path of a block device`,
      );
    const node = await deviceNode(path).catch((error: unknown) => {
      if (error instanceof DriverError) return refuse(error.code, error.message);
      throw error;
    });
    await this.#records.set(this.name, 'attached', node);
    const uri = uris.find((line) => /^kvm:/i.test(line))?.slice('kvm:'.length);
    return { path, node, size_bytes: await deviceBytes(node), uri };
  }

  /** Like {@link attach}, but resolves to the reason if the volume seems to be missing. */
  find(): Promise<Attachment | string> {
    return this.attach().catch((error: unknown) => {
      if (error instanceof DriverError && error.code === 'not-found') return error.message;
      throw error;
    });
  }

  async isOpen(): Promise<boolean> {
    const node = await this.#records.get(this.name, 'attached');
    return node !== null && node !== '' && (await isOpenInProcess(node));
  }

  async detach(): Promise<void> {
    const node = await this.#records.get(this.name, 'attached');
    if (node === null) return;
    // Ask the `attach` script for the current device, because after a reboot the recorded name may belong to
    // another device.
    const found = (await hasActiveVolumes(node)) ? await this.find() : '';
    if (typeof found !== 'string') await deactivateGuestVolumes(found.node);
    await this.run('close');
    await this.run('detach');
    await this.#records.delete(this.name, 'attached');
  }

  /** Ganeti runs `setinfo` and `snapshot` only on an attached volume. */
  async whileAttached(act: () => Promise<unknown>): Promise<void> {
    if (await this.isAttached()) return void (await act());
    await this.attach();
    await act().finally(() => this.detach());
  }

  async label(): Promise<void> {
    const tag = `originstname+${this.#disk.instance_name}`.replace(/[^-\w+.]/g, '_').slice(0, 128);
    await this.run('setinfo', { VOL_METADATA: tag });
  }

  async remove(): Promise<void> {
    const is_missing = await this.find().then(
      (found) => typeof found === 'string',
      // A volume that cannot be used must still be removable.
      (error: unknown) =>
        error instanceof DriverError && error.code === 'invalid' ? false : Promise.reject(error),
    );
    // Many scripts fail for a volume that is gone already.
    const unlessMissing = (error: unknown): void => {
      if (!is_missing || !(error instanceof DriverError) || error.code !== 'failed') throw error;
    };
    await this.detach().catch(unlessMissing);
    await this.run('remove').catch(unlessMissing);
    for (const kind of ['attached', 'new'] as const) await this.#records.delete(this.name, kind);
  }
}
