/** A guest of one boot sector that allocates space on its disk, and says on its console how that ended. */

export const filled_sign = '~ok';
export const failed_sign = '~no';
/** The guest writes one sector at each multiple of this offset. */
export const stride_bytes = 32 << 10;
export const filling_disk_bytes = 32 << 20;

export function fillingSector(): Buffer {
  const sector = Buffer.alloc(512);
  sector.set([
    ...[0x31, 0xc0, 0x8e, 0xd8], // xor ax,ax; mov ds,ax
    ...[0xbe, 0x00, 0x7d], // mov si,0x7d00
    ...[0xb8, 0x00, 0x43, 0xb2, 0x80, 0xcd, 0x13], // W: mov ax,0x4300; mov dl,0x80; int 0x13
    ...[0xbb, 0x20, 0x7d, 0x72, 0x09], // mov bx,0x7d20; jc P
    ...[0x83, 0x44, 0x08, 0x40, 0x73, 0xee], // add word [si+8],64; jnc W
    ...[0xbb, 0x10, 0x7d], // mov bx,0x7d10
    ...[0x89, 0xde, 0xba, 0xf8, 0x03], // P: mov si,bx; mov dx,0x3f8
    ...[0xb9, 0x04, 0x00, 0xf3, 0x6e], // mov cx,4; rep outsb
    ...[0xf4, 0xeb, 0xfd], // H: hlt; jmp H
  ]);
  // The request to the BIOS: one sector from the address 0x7c00 to the sector 64.
  sector.set([16, 0, 1, 0, 0x00, 0x7c, 0, 0, 64], 0x100);
  sector.write(`${filled_sign}\n`, 0x110);
  sector.write(`${failed_sign}\n`, 0x120);
  sector.writeUInt16LE(0xaa55, 510);
  return sector;
}
