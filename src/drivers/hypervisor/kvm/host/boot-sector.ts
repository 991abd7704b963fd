/**
 * The smallest guest there is: 512 bytes of 16-bit code, assembled here by hand, that write a text to the
 * first serial port. Used to find out by trying whether an accelerator works, and by tests that need a guest
 * in a fifth of a second.
 */

/**
 * What the boot sector does after it has printed its text:
 * - `exit` ends QEMU through its `isa-debug-exit` device at port 0xf4.
 * - `tick` prints a dot at every timer interrupt (18 times a second).
 * - `churn` also prints dots. Between two dots it increments a counter in each page of half a MiB of memory,
 *   and prints an X for a page whose counter is wrong.
 * - `write` writes 31 KiB to its disk again and again, and prints a dot after each write.
 */
export type BootSectorThen = 'exit' | 'tick' | 'churn' | 'write';

const load_address = 0x7c00;
const max_text_bytes = 400;

const next_page = [
  ...[0x81, 0xc3, 0x00, 0x01], // add bx,0x100
  ...[0x81, 0xfb, 0x00, 0x90], // cmp bx,0x9000
];

const tails: Readonly<Record<BootSectorThen, readonly number[]>> = {
  // mov dx,0xf4; mov al,0; out dx,al; L: hlt; jmp L
  exit: [0xba, 0xf4, 0x00, 0xb0, 0x00, 0xee, 0xf4, 0xeb, 0xfd],
  tick: [0xfb, 0xf4, 0xb0, 0x2e, 0xee, 0xeb, 0xfa], // sti; L: hlt; mov al,'.'; out dx,al; jmp L
  write: [
    ...[0xfb, 0x31, 0xdb, 0x8e, 0xc3], // L: sti; xor bx,bx; mov es,bx
    ...[0xb8, 0x3e, 0x03, 0xb9, 0x02, 0x00], // mov ax,0x033e (write 62 sectors); mov cx,2
    ...[0xba, 0x80, 0x00, 0xcd, 0x13], // mov dx,0x80; int 0x13
    ...[0xba, 0xf8, 0x03, 0xb0, 0x2e, 0xee, 0xeb, 0xe8], // mov dx,0x3f8; mov al,'.'; out dx,al; jmp L
  ],
  churn: [
    ...[0xfb, 0x31, 0xc9], // sti; xor cx,cx
    ...[0xbb, 0x00, 0x10], // mov bx,0x1000
    ...[0x8e, 0xc3, 0x26, 0x89, 0x0e, 0x00, 0x00], // clear: mov es,bx; mov [es:0],cx
    ...next_page,
    ...[0x72, 0xef], // jb clear
    ...[0xbb, 0x00, 0x10], // round: mov bx,0x1000
    ...[0x8e, 0xc3, 0x26, 0x39, 0x0e, 0x00, 0x00], // page: mov es,bx; cmp [es:0],cx
    ...[0x74, 0x03, 0xb0, 0x58, 0xee], // je same; mov al,'X'; out dx,al
    ...[0x26, 0xff, 0x06, 0x00, 0x00], // same: inc word [es:0]
    ...next_page,
    ...[0x72, 0xe5], // jb page
    ...[0x41, 0xf4, 0xb0, 0x2e, 0xee, 0xeb, 0xdb], // inc cx; hlt; mov al,'.'; out dx,al; jmp round
  ],
};

/** A boot sector that prints `text` (ASCII) on COM1. */
export function bootSector(text: string, then: BootSectorThen): Buffer {
  const message = Buffer.from(`${text}\0`, 'latin1');
  if (message.length > max_text_bytes)
    throw new RangeError(`text of ${message.length} bytes: expected at most ${max_text_bytes}`);
  const tail = tails[then];
  const head = [
    ...[0x31, 0xc0], // xor ax,ax
    ...[0x8e, 0xd8], // mov ds,ax
    0xfc, // cld
    ...[0xbe, 0x00, 0x00], // mov si,message (filled in below)
    ...[0xba, 0xf8, 0x03], // mov dx,0x3f8
    0xac, // next: lodsb
    ...[0x84, 0xc0], // test al,al
    ...[0x74, 0x03], // jz done
    0xee, // out dx,al
    ...[0xeb, 0xf8], // jmp next; done:
  ];
  const sector = Buffer.alloc(512);
  const code = Buffer.from([...head, ...tail]);
  code.writeUInt16LE(load_address + code.length, 6);
  code.copy(sector);
  message.copy(sector, code.length);
  sector.writeUInt16LE(0xaa55, 510);
  return sector;
}
