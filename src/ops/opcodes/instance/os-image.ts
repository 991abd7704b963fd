/** An instance's own OS parameter `os-image`: an image that is written to its first disk. */
import { changesRoot } from '../../../config/hypervisors/kvm-values.ts';
import { os_image_param, own_os_params } from '../../../config/instances/os-parameters.ts';
import type { Params } from '../../../config/model.ts';
import { checkDirectory, checkImageName } from '../../../config/validate.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { type Param, shorten, wrongInput } from '../../params.ts';
import type { NodeVerbs } from '../../verbs/node-verbs.ts';

/** Without a password: whoever may read the configuration reads it. */
const isUrl = (text: string): boolean => /^https?:\/\/[^\s/@]+(\/\S*)?$/.test(text) && URL.canParse(text);

/** Whether an image is given by a path or a URL, and not by its name in the catalog. */
export const isImageLocation = (text: string): boolean =>
  isUrl(text) || (text !== '' && checkDirectory(text) === null);

/** Where a raw disk image is, for the node that needs it. */
export const image_source: Param<string> = {
  expected:
    'the absolute path of a raw disk image on the node, an http or https URL without credentials, or "" for none',
  required: true,
  read: (value) =>
    typeof value === 'string' && (isUrl(value) || checkDirectory(value) === null) ? value : undefined,
};

/**
 * @throws OpError for a URL that QEMU could not read: each new connection needs the host's resolver and
 * authorities
 */
export function checkHelperImage(setting: string, image: string, instance: string, hvparams: Params): void {
  if (isUrl(image) && changesRoot(hvparams))
    throw wrongInput(`instance ${instance} has use_chroot set, so ${setting} must be a path, not a URL`);
}

/**
 * The image that OS parameters name; '': none.
 * @throws OpError for what is no image, and for one among the `sealed`
 */
export function osImageIn(open: Params | null, ...sealed: readonly (Params | null | undefined)[]): string {
  if (sealed.some((set) => (set?.[os_image_param] ?? null) !== null))
    throw wrongInput(`${os_image_param} cannot be a private or secret OS parameter; pass it with -O`);
  const value = open?.[os_image_param] ?? '';
  if (typeof value === 'string' && (value === '' || isImageLocation(value) || checkImageName(value) === null))
    return value;
  throw wrongInput(
    `OS parameter ${os_image_param} is ${shorten(value)}: expected the name of an image in the catalog, the absolute path of an image on the node, an http or https URL without credentials, or "" for none`,
  );
}

/** Does nothing for the image ''. */
export async function writeOsImage(
  ctx: RunContext,
  node: string,
  args: NodeVerbs['os.image']['args'],
): Promise<void> {
  const index = args.disk?.spec.index ?? 0;
  if (args.image === '') return;
  await ctx.log(`writing image ${args.image} to disk ${index}`);
  await ctx.step(index === 0 ? 'image' : `image-${index}`, node, 'os.image', args);
}

/**
 * No script runs over the image of a new instance, so a parameter such as an SSH key does not reach its disk.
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
