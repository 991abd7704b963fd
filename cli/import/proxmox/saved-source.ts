/** A saved `VMID.conf`, with volumes that were copied or are mounted. */

import { posix } from 'node:path';
import { isWithin } from '../image-chain.ts';
import { type GuestSource, ImportError, type SourceRequest } from '../types.ts';
import { type GuestConfig, isOn, numberedKeys, optionsOf, parseGuestConfig } from './config.ts';
import { type Drive, ownVolume } from './drives.ts';
import { guestOf, imageAt, type Located, passedThrough } from './guest.ts';
import { lost_firewall } from './left-out.ts';
import { lockObstacles } from './state.ts';
import { translate } from './translate.ts';

async function locate(request: SourceRequest, dir: string, vmid: string, drive: Drive): Promise<Located> {
  if (drive.file.startsWith('/')) return passedThrough(request, drive, drive.file);
  const { name, base } = ownVolume(drive, vmid);
  const places = [dir, ...request.allowed].flatMap((top) => [top, posix.join(top, 'images', vmid)]);
  const found = new Map<string, string>();
  for (const path of places.map((place) => posix.join(place, name))) {
    const file = await request.host.file(path);
    if (file !== null) found.set(file.path, path);
  }
  const [path, second] = found.values();
  if (path === undefined)
    throw new ImportError(
      `its volume ${name} is in none of ${places.join(', ')}`,
      `--allow-path with the directory that has images/${vmid}`,
    );
  // Moving a disk to another storage leaves an old volume with the same name.
  if (second !== undefined) throw new ImportError(`both ${path} and ${second} could be its volume`);
  const own = [name, `images/${vmid}`, `images/${base ?? vmid}`].map((each) => posix.join(dir, each));
  // The directory may also hold the volumes of other guests.
  const own_name = new RegExp(`(^|[-_])(vm|base)-${vmid}-`);
  return imageAt(
    request,
    drive,
    path,
    (file) => isWithin(file, own) || (posix.dirname(file) === dir && own_name.test(posix.basename(file))),
  );
}

/** A file does not show from which storage it came. */
function refuseNamesake({ settings }: GuestConfig, drive: Drive): void {
  const nameOf = (volume = ''): string | undefined => volume.split(/[:/]/).at(-1);
  const key = numberedKeys(settings, 'unused').find(
    (each) => nameOf(settings.get(each)) === nameOf(drive.file),
  );
  if (key !== undefined)
    throw new ImportError(
      `the old volume ${key} has the same name, so it could be mistaken for this one`,
      `make sure that you have the file of ${drive.file}, and remove ${key} from the saved configuration`,
    );
}

/** @param path The resolved path of the configuration. */
export function openSaved(request: SourceRequest, path: string, vmid: string): GuestSource {
  const read = async (): Promise<GuestConfig> => parseGuestConfig(await request.host.text(path));
  return {
    is_single: true,
    list: async () => [vmid],
    async describe(id) {
      const config = await read();
      const { settings } = config;
      if (id !== vmid && id !== settings.get('name'))
        throw new ImportError(`${path} describes only the guest ${vmid}`);
      const is_filtered = numberedKeys(settings, 'net').some((key) =>
        isOn(optionsOf(settings, key, 'model'), 'firewall'),
      );
      return guestOf(
        translate(config, vmid),
        async (drive) => {
          refuseNamesake(config, drive);
          return await locate(request, posix.dirname(path), vmid, drive);
        },
        is_filtered ? [`${lost_firewall}, if it has any`] : [],
      );
    },
    async state() {
      const config = await read();
      const onboot = isOn(config.settings, 'onboot') ? ', and this one starts it with its host' : '';
      return {
        obstacles: lockObstacles(config, vmid),
        unknown: `a saved configuration does not tell whether the guest runs${onboot}`,
      };
    },
  };
}
