/** The image of a CD-ROM: a file, or a URL that QEMU reads piece by piece, as the guest asks. Pure. */

/** The parameters that name one. */
export const cdrom_images = ['cdrom_image_path', 'cdrom2_image_path'] as const;

/** Without a user or a password: parameters are shown to whoever may read. */
export const isUrl = (value: unknown): boolean =>
  /^(http|ftp)s?:\/\/[^\s\0/@]+\/[^\s\0]+$/.test(String(value));

/** QEMU's block driver for it, and where that finds it. */
export const imageSource = (image: string): object =>
  isUrl(image) ? { driver: image.split(':')[0], url: image } : { driver: 'file', filename: image };
