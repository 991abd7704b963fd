/**
 * The guest of the random walk: a boot sector that writes numbered records all over each of its disks.
 *
 * In each round it visits every disk. It first writes the disk's head to sector 1, and then the record that
 * the head announces. The head lists every boot with a random salt, and a record is derived from its number
 * and that salt. So the head determines the whole disk, and two instances that come from the same copy differ
 * from their first write on.
 */

export const sector_bytes = 512;

export interface Boot {
  /** The first record of this boot. */
  readonly first: number;
  readonly salt: number;
  /** The size of the disk at this boot. */
  readonly sectors: number;
}

export interface Head {
  /** The number of the last record. It may not have been written yet, but all earlier ones have. */
  readonly n: number;
  /** At any instant, the rounds of the disks that a guest writes differ by at most one. */
  readonly round: number;
  readonly boots: readonly Boot[];
}

/** The number of boots that fit into the head. A guest that boots more often keeps its last salt. */
const max_boots = 41;

/**
 * 16-bit code for address 0x7c00. It drives its disks itself (legacy virtio), because the BIOS uses a whole
 * processor while it waits for a disk. ebp is the round. bx is the address of a disk's head, and also the
 * segment of its queue. The disk's I/O port is stored at bx - 2.
 */
const code = [
  'fa31c08ed88ec08ed0bc007cfc', // cli; xor ax,ax; mov ds,ax; mov es,ax; mov ss,ax; mov sp,0x7c00; cld
  'bfc001b90800', // mov di,0x1c0; mov cx,8
  // Point interrupts 8 to 15 at `woken`, stop the timer, and set the rate of the real-time clock.
  '66b8c17c000066abe2f6b0fbe621', // vector: mov eax,woken; stosd; loop vector; mov al,0xfb; out 0x21,al
  'b020e643e64031c0e6a1b00a', // mov al,0x20; out 0x43,al; out 0x40,al; xor ax,ax; out 0xa1,al; mov al,0x0a
  'e670a0fd7de671b00be670', // out 0x70,al; mov al,[0x7dfd]; out 0x71,al; mov al,0x0b; out 0x70,al
  'b042e671881600066631edbb0010', // mov al,0x42; out 0x71,al; mov [0x600],dl; xor ebp,ebp; mov bx,0x1000
  '66be00000080', // mov esi,0x80000000
  // Open each virtio disk on PCI bus 0, and continue in the latest round that any of them has.
  'e85d00663df41a0110751f83ce10', // scan: call config; cmp eax,0x10011af4; jne skip; or si,0x10
  'e84f0024fc8947fe6660e86b006661', // call config; and al,0xfc; mov [bx-2],ax; pushad; call open; popad
  '663b6f047304668b6f04', // cmp ebp,[bx+4]; jae older; mov ebp,[bx+4]
  '80c708', // older: add bh,8
  '81e600f881c6000875cc891e0206', // skip: and si,0xf800; add si,0x800; jnz scan; mov [0x602],bx
  // Skip a disk that already has this round, so that an interrupted round is completed.
  'bb0010', // round: mov bx,0x1000
  '66396f04730f66896f0466ff07', // disk: cmp [bx+4],ebp; jae done; mov [bx+4],ebp; inc dword [bx]
  'b101e89e00e8a300', // mov cl,1; call head; call record
  '80c7083b1e020672e26645e80f00', // done: add bh,8; cmp bx,[0x602]; jb disk; inc ebp; call sleep
  'ebd8', // jmp round
  '6689f0baf80c66efb2fc66ed', // config: mov eax,esi; mov dx,0xcf8; out dx,eax; mov dl,0xfc; in eax,dx
  'c3', // ret
  // Wait for an interrupt from the clock or from the disk. Interrupts are off at all other times.
  'b00ce670e471fbf4', // sleep: mov al,0x0c; out 0x70,al; in al,0x71; sti; hlt
  '83c4068b57fe83c213ecb020', // woken: add sp,6; mov dx,[bx-2]; add dx,19; in al,dx; mov al,0x20
  'e6a0e620c3', // out 0xa0,al; out 0x20,al; ret
  // Clear the queue and give it to the device.
  '928ec331ff6631c0b90040', // open: xchg ax,dx; mov es,bx; xor di,di; xor eax,eax; mov cx,0x4000
  'f3ab8ec083c212ee83ea0a88f8', // rep stosw; mov es,ax; add dx,18; out dx,al; sub dx,10; mov al,bh
  '66ef83c20ab007ee', // out dx,eax; add dx,10; mov al,7; out dx,al
  // If booted from a CD-ROM, write this boot sector to the first disk.
  'b080860600063c80740831c0', // mov al,0x80; xchg al,[0x600]; cmp al,0x80; je installed; xor ax,ax
  'bf007ce88300', // mov di,0x7c00; call write
  // Read the head, write the last record again because it may be missing, and add this boot.
  '31c9e82e00837f08007403', // installed: xor cx,cx; call head; cmp word [bx+8],0; je blank
  'e82d00', // call record
  '837f0829731eff47086b7f080c', // blank: cmp word [bx+8],41; jae full; inc word [bx+8]; imul di,[bx+8],12
  '01df668b07664066ab0f3166ab', // add di,bx; mov eax,[bx]; inc eax; stosd; rdtsc; stosd
  '8b57fe83c21466ed66ab', // mov dx,[bx-2]; add dx,20; in eax,dx; stosd
  'c3', // full: ret
  '6631c04089dfeb4a', // head: xor eax,eax; inc ax; mov di,bx; jmp io
  '6b77080cbf007e668b0766ab', // record: imul si,[bx+8],12; mov di,0x7e00; mov eax,[bx]; stosd
  '660340046669c06d3c1b2c6689c1', // add eax,[bx+si+4]; imul eax,eax,0x2c1b3c6d; mov ecx,eax
  '66c1e90f6631c8b97f00', // shr ecx,15; xor eax,ecx; mov cx,127
  '6669c00d66190066055ff36e3c66abe2ef', // fill: imul eax,eax,1664525; add eax,1013904223; stosd; loop fill
  '668b48086683e90266f7e167668d4202', // mov ecx,[bx+si+8]; sub ecx,2; mul ecx; lea eax,[edx+2]
  'bf007e', // mov di,0x7e00
  'b101', // write: mov cl,1
  // Read (cl = 0) or write (cl = 1) sector eax at address di. A failed request is repeated.
  '880e100666a318068edb31f6', // io: mov [0x610],cl; mov [0x618],eax; mov ds,bx; xor si,si
  'c7041006c644081066c7440c01000100', // mov word [si],0x610; mov byte [si+8],16; mov dword [si+12],0x10001
  '897c10c6441902b00328c828c8', // mov [si+16],di; mov byte [si+25],2; mov al,3; sub al,cl; sub al,cl
  '88441cc6441e02c744202006', // mov [si+28],al; mov byte [si+30],2; mov word [si+32],0x620
  'c6442801c6442c028ede8ee3', // mov byte [si+40],1; mov byte [si+44],2; mov ds,si; mov fs,bx
  '8b57fe83c20ced6bf010', // again: mov dx,[bx-2]; add dx,12; in ax,dx; imul si,ax,16
  '64ff440283c20431c0ef', // inc word fs:[si+2]; add dx,4; xor ax,ax; out dx,ax
  'e8d8fe648b4402643b84021075f2', // poll: call sleep; mov ax,fs:[si+2]; cmp ax,fs:[si+0x1002]; jne poll
  '803e20060075d7c3', // cmp byte [0x620],0; jne again; ret
];

export function bootSector(rounds_per_s: 2 | 16): Buffer {
  const sector = Buffer.alloc(sector_bytes);
  sector.write(code.join(''), 'hex');
  // The value for register A of the real-time clock, which sets its interrupt rate.
  sector.writeUInt8(0x30 - Math.log2(rounds_per_s), sector_bytes - 3);
  sector.writeUInt16LE(0xaa55, sector_bytes - 2);
  return sector;
}

/**
 * Parses the head in sector 1.
 * @param disk At least the first two sectors of the disk.
 */
export function headOf(disk: Buffer): Head {
  const word = (index: number): number => disk.readUInt32LE(sector_bytes + 4 * index);
  const boots = Array.from({ length: Math.min(word(2), max_boots) }, (_, at) => ({
    first: word(3 * at + 3),
    salt: word(3 * at + 4),
    sectors: word(3 * at + 5),
  }));
  return { n: word(0), round: word(1), boots };
}

export function headSector({ n, round, boots }: Head): Buffer {
  const sector = Buffer.alloc(sector_bytes);
  const words = [n, round, boots.length, ...boots.flatMap((boot) => [boot.first, boot.salt, boot.sectors])];
  for (const [at, word] of words.entries()) sector.writeUInt32LE(word, 4 * at);
  return sector;
}

const scratch = new Uint32Array(sector_bytes / 4);

/** Writes record `n` as the guest does, and returns the number of its sector. */
export function writeRecord(disk: Buffer, { boots }: Head, n: number): number {
  const boot = boots.findLast(({ first }) => first <= n);
  if (boot === undefined) throw new Error(`the head lists no boot for record ${n}`);
  let value = Math.imul(n + boot.salt, 0x2c1b3c6d);
  value ^= value >>> 15;
  scratch[0] = n;
  for (let at = 1; at < scratch.length; at += 1) {
    value = (Math.imul(value, 1_664_525) + 1_013_904_223) >>> 0;
    scratch[at] = value;
  }
  const sector = 2 + Math.floor((value * (boot.sectors - 2)) / 2 ** 32);
  disk.set(new Uint8Array(scratch.buffer), sector * sector_bytes);
  return sector;
}
