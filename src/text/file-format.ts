/** Recognises files that people mistake for text or for a raw disk image, by their first bytes. */

export interface FileFormat {
  /** The name with its article, such as `a qcow2 image`. */
  readonly name: string;
  /** What to do with such a file. */
  readonly advice: string;
  /** Present if the format is text. A file with a NUL byte is then not reported as this format. */
  readonly is_text?: true;
  /** The program with which Skein unpacks a disk image that is compressed in this format. */
  readonly decompressor?: string;
  /** Present if Skein can take a disk image out of it. */
  readonly archive?: 'tar' | 'zip';
  /** Present if Skein can read it as a disk image. */
  readonly disk_format?: 'qcow2' | 'vmdk' | 'vdi' | 'vhd' | 'vhdx';
}

/** The signatures are matched against the first bytes, read as Latin-1. */
type Entry = readonly [
  signature: RegExp,
  name: string,
  advice: string,
  use?: Omit<FileFormat, 'name' | 'advice'>,
];

const packed = (signature: RegExp, name: string, command: string, decompressor?: string): Entry => [
  signature,
  name,
  `unpack it first (${command})`,
  decompressor === undefined ? {} : { decompressor },
];
const image = (signature: RegExp, name: string, disk_format?: FileFormat['disk_format']): Entry => [
  signature,
  `${name} image`,
  'convert it first (qemu-img convert -O raw)',
  disk_format === undefined ? {} : { disk_format },
];

const formats: readonly Entry[] = [
  packed(/^\x1f\x8b\x08/, 'a gzip file', 'gunzip', 'gzip'),
  packed(/^\x1f\x9d[\x89-\x90]/, 'a .Z file', 'gunzip'),
  packed(/^\xfd7zXZ\0/, 'an xz file', 'unxz', 'xz'),
  packed(/^\x5d\0\0[^\0]\0|^\x5d\0\0\0[\x01-\x04]/, 'an lzma file', 'unlzma'),
  packed(/^\x28\xb5\x2f\xfd|^[\x50-\x5f]\x2a\x4d\x18/, 'a zstd file', 'unzstd', 'zstd'),
  packed(/^BZh[1-9]1AY&SY/, 'a bzip2 file', 'bunzip2', 'bzip2'),
  packed(/^\x04\x22\x4d\x18|^\x02\x21\x4c\x18/, 'an lz4 file', 'unlz4'),
  packed(/^LZIP\x01/, 'an lzip file', 'lzip -d'),
  packed(/^\x89LZO\0/, 'an lzop file', 'lzop -d'),
  [/^PK(\x03\x04|\x07\x08)/, 'a zip archive', 'unpack it first (unzip)', { archive: 'zip' }],
  packed(/^7z\xbc\xaf\x27\x1c/, 'a 7z archive', '7z x'),
  packed(/^Rar!\x1a\x07/, 'a RAR archive', 'unrar x'),
  [/^.{257}ustar[\0 ]/s, 'a tar archive', 'unpack it first (tar -xf)', { archive: 'tar' }],
  packed(/^07070[127][\dA-Fa-f]{16}/, 'a cpio archive', 'cpio -i'),
  packed(/^VMA\0/, 'a Proxmox VMA archive', 'vma extract'),
  packed(/^\x3a\xff\x26\xed/, 'an Android sparse image', 'simg2img'),
  image(/^QFI\xfb\0\0\0\x01/, 'a qcow'),
  image(/^QFI\xfb/, 'a qcow2', 'qcow2'),
  image(/^QED\0/, 'a QED'),
  image(/^KDMV|^COWD|^# Disk DescriptorFile/, 'a VMDK', 'vmdk'),
  image(/^.{64}\x7f\x10\xda\xbe/s, 'a VDI', 'vdi'),
  image(/^conectix/, 'a VHD', 'vhd'),
  image(/^vhdxfile/, 'a VHDX', 'vhdx'),
  image(/^WithoutFreeSpace|^WithouFreSpacExt/, 'a Parallels'),
  [
    /^(\xef\xbb\xbf)?\s*<(!doctype|!--|\?xml|html|head|body|title|meta|script|h1)[^\0]*$/i,
    'a web page (HTML or XML)',
    'check the address that it was downloaded from, and whether that needs a login',
    { is_text: true },
  ],
  [
    /^version https:\/\/git-lfs\./,
    'a Git LFS pointer',
    'fetch the real file first (git lfs pull)',
    { is_text: true },
  ],
];

/** Returns the format of the bytes, or null if it is none of the known formats. */
export function fileFormatOf(bytes: Uint8Array): FileFormat | null {
  const head = String.fromCharCode(...bytes.subarray(0, 512));
  const found = formats.find(([signature]) => signature.test(head));
  return found === undefined ? null : { name: found[1], advice: found[2], ...found[3] };
}
