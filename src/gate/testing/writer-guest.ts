/**
 * A 512-byte guest for tests that reports which of its writes were acknowledged. On every timer interrupt (18
 * per second), it writes an increasing number to the second sector of its disk. It then sends `+` to the
 * first serial port if the firmware reported success, and `!` otherwise. The number of `+` characters
 * therefore never exceeds the number of acknowledged writes.
 */

const load_address = 0x7c00;
const buffer_address = 0x8000;

export function writerGuest(image_bytes: number): Buffer {
  const word = (value: number): readonly number[] => [value & 0xff, value >> 8];
  const at = { drive: 0x100, packet: 0x110 };
  const code = [
    ...[0x31, 0xc0, 0x8e, 0xd8, 0x8e, 0xd0], // xor ax,ax; mov ds,ax; mov ss,ax
    ...[0xbc, ...word(load_address)], // mov sp,load_address
    ...[0x88, 0x16, ...word(load_address + at.drive)], // mov [drive],dl
    ...[0xa3, ...word(buffer_address)], // mov [buffer],ax
    ...[0xa3, ...word(buffer_address + 2)], // mov [buffer+2],ax
    0xfb, // sti
  ];
  const loop = code.length;
  code.push(
    0xf4, // hlt
    ...[0x83, 0x06, ...word(buffer_address), 0x01], // add word [buffer],1
    ...[0x83, 0x16, ...word(buffer_address + 2), 0x00], // adc word [buffer+2],0
    ...[0xbe, ...word(load_address + at.packet)], // mov si,packet
    ...[0xc6, 0x44, 0x02, 0x01], // mov byte [si+2],1: a failed write leaves the sector count at 0
    ...[0x8a, 0x16, ...word(load_address + at.drive)], // mov dl,[drive]
    ...[0xb8, 0x00, 0x43], // mov ax,0x4300: extended write
    ...[0xcd, 0x13], // int 0x13
    ...[0xb0, 0x2b], // mov al,'+'
    ...[0x73, 0x02], // jnc told
    ...[0xb0, 0x21], // mov al,'!'
    ...[0xba, 0xf8, 0x03], // told: mov dx,0x3f8
    0xee, // out dx,al
  );
  code.push(0xeb, 0x100 + loop - (code.length + 2)); // jmp loop
  const image = Buffer.alloc(image_bytes);
  Buffer.from(code).copy(image);
  // Disk address packet: 16 bytes long, one sector, from the buffer, to sector 1.
  Buffer.from([16, 0, 1, 0, ...word(buffer_address), 0, 0, 1]).copy(image, at.packet);
  image.writeUInt16LE(0xaa55, 510);
  return image;
}

/** The number that the guest wrote last to this image. */
export const writtenNumber = (image: Buffer): number => image.readUInt32LE(512);
