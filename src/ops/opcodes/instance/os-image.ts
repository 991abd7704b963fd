/** Handles an instance's OS parameter `os-image`, which names an image that is written to its first disk. */

import { changesRoot } from '../../../config/hypervisors/kvm-values.ts';
import { findNamedImage, namedImages } from '../../../config/images/named-images.ts';
import { os_image_param, own_os_params } from '../../../config/instances/os-parameters.ts';
import type { Params } from '../../../config/model.ts';
import { checkDirectory, checkImageName } from '../../../config/validate.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { type Param, shorten, wrongInput } from '../../params.ts';
import type { NodeVerbs } from '../../verbs/node-verbs.ts';

/** URLs with credentials are not accepted, because anyone who may read the configuration would see them. */
const isUrl = (text: string): boolean => /^https?:\/\/[^\s/@]+(\/\S*)?$/.test(text) && URL.canParse(text);

/** Whether an image is given by a path or a URL, and not by its name in the catalog. */
export const isImageLocation = (text: string): boolean =>
  isUrl(text) || (text !== '' && checkDirectory(text) === null);

/** The opcode parameter for the location of a raw disk image, as seen from the node that needs it. */
export const image_source: Param<string> = {
  expected:
    'the absolute path of a raw disk image on the node, an http or https URL without credentials, or "" for none',
  required: true,
  read: (value) =>
    typeof value === 'string' && (isUrl(value) || checkDirectory(value) === null) ? value : undefined,
};

/**
 * Checks the image from which a temporary helper guest boots.
 * @throws OpError if the image is a URL and QEMU runs in a chroot. Each new connection needs the host's DNS
 * configuration and CA certificates.
 */
export function checkHelperImage(setting: string, image: string, instance: string, hvparams: Params): void {
  if (isUrl(image) && changesRoot(hvparams))
    throw wrongInput(`instance ${instance} has use_chroot set, so ${setting} must be a path, not a URL`);
}

/**
 * Returns the image that the OS parameters name, or '' if there is none.
 * @throws OpError if the value is not a valid image, or if it is among the `sealed` (private or secret)
 * parameters.
 */
export function osImageIn(open: Params | null, ...sealed: readonly (Params | null | undefined)[]): string {
  if (sealed.some((set) => (set?.[os_image_param] ?? null) !== null))
    throw wrongInput(`${os_image_param} cannot be a private or secret OS parameter; pass it with -O`);
  const value = open?.[os_image_param] ?? '';
  if (typeof value === 'string' && (value === '' || isImageLocation(value) || checkImageName(value) === null))
    return value;
  if (typeof value === 'string' && findNamedImage(namedImages(), value))
    throw wrongInput(
      `${os_image_param} needs a name of the catalog: run skein image add ${value}, and use the name that it prints`,
    );
  throw wrongInput(
    `OS parameter ${os_image_param} is ${shorten(value)}: expected the name of an image in the catalog, the absolute path of an image on the node, an http or https URL without credentials, or "" for none`,
  );
}

/**
 * Writes an image to a disk. It does nothing if the image is ''.
 * @param shown The name of the image in the job's log.
 */
export async function writeOsImage(
  ctx: RunContext,
  node: string,
  args: NodeVerbs['os.image']['args'],
  shown: string = args.image,
): Promise<void> {
  const index = args.disk?.spec.index ?? 0;
  if (args.image === '') return;
  await ctx.log(`writing image ${shown} to disk ${index}`);
  await ctx.step(index === 0 ? 'image' : `image-${index}`, node, 'os.image', args);
}

/**
 * Warns of OS parameters that have no effect. No script runs when an instance is created from an image, so a
 * parameter such as an SSH key does not reach its disk.
 */
export async function warnOfUnreadParams(
  ctx: RunContext,
  ...sets: readonly (Params | null)[]
): Promise<void> {
  const keys = sets.flatMap((set) => Object.keys(set ?? {})).filter((key) => !own_os_params.includes(key));
  if (keys.length === 0) return;
  await ctx.log(
    `these OS parameters had no effect, because no OS script runs when an instance is created from an image: ${keys.join(', ')}`,
    'warning',
  );
}
