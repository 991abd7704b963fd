/**
 * The record guest: a boot sector that writes numbered records to its disk and reports each on its serial
 * port. It boots in a fifth of a second, and reports a record only after it is on stable storage.
 *
 * Record `n` is a sector whose 128 numbers are all derived from `n`. It is written first to sector 2 + n mod
 * 2^18, which for hours is a sector that was never written before. It is then written to sector 1, from which
 * the guest continues after a restart. The guest writes 18 records per second, and prints these lines:
 * - `F n`: the guest has booted and continues after record n.
 * - `A n`: record n is written.
 * - `E n`: writing the record after n has failed.
 */

const record_sectors = 1 << 18;
/** How many of the latest records are checked on a disk. */
const checked_records = 1_024;
/** The size of a sector. Each record is written to two sectors. */
export const sector_bytes = 512;
const first_sector = 2;
/** The size of the disk that the guest needs. */
export const record_disk_mib = 129;

/** Returns the byte offset of record `n` on the disk. */
export function recordOffset(n: number): number {
  return (first_sector + (n % record_sectors)) * sector_bytes;
}

/**
 * 16-bit code for address 0x7c00. The record number n is at 0x7e00, and the sector buffer (buf) is at 0x8000.
 */
const code = [
  'fa31c08ed88ec08ed0bc007c', // cli; xor ax,ax; mov ds,ax; mov es,ax; mov ss,ax; mov sp,0x7c00
  'fbfc8816d47cb442e86d0072fe', // sti; cld; mov [drv],dl; mov ah,0x42; call head; jc $$
  '66a1008066a3007eb046e87600', // mov eax,[buf]; mov [n],eax; mov al,'F'; call say
  '66a16c04', // next: mov eax,[0x46c]
  'f4663b066c0474f866a1007e6640', // .w: hlt; cmp eax,[0x46c]; je .w; mov eax,[n]; inc eax
  'bf0080b98000', // mov di,buf; mov cx,128
  '66ab6669c00d661900', // .f: stosd; imul eax,eax,1664525
  '66055ff36e3ce2ef66a10080', // add eax,1013904223; loop .f; mov eax,[buf]
  '6625ffff03006640664066a3dd7c', // and eax,0x3ffff; inc eax; inc eax; mov [lba],eax
  'b80043e826007214b80043e81500720c', // mov ax,0x4300; call disk; jc bad; mov ax,0x4300; call head; jc bad
  '66ff06007eb041e82100eba9', // inc dword [n]; mov al,'A'; call say; jmp next
  'b045e81a00eba2', // bad: mov al,'E'; call say; jmp next
  '66c706dd7c01000000', // head: mov dword [lba],1
  'c606d77c01', // disk: mov byte [dap+2],1 (a failed request leaves the sector count at 0)
  '8a16d47cbed57ccd13c3', // mov dl,[drv]; mov si,dap; int 0x13; ret
  'e82400b020e81f00668b1e007e', // say: call putc; mov al,' '; call putc; mov ebx,[n]
  'b90800', // mov cx,8
  '66c1c30488d8240f04303c39', // .h: rol ebx,4; mov al,bl; and al,15; add al,'0'; cmp al,'9'
  '76020427', // jbe .d; add al,39
  'e80400e2ebb00a', // .d: call putc; loop .h; mov al,10
  '5250bafd03', // putc: push dx; push ax; mov dx,0x3fd
  'eca82074fb58baf803', // .t: in al,dx; test al,0x20; jz .t; pop ax; mov dx,0x3f8
  'ee5ac3', // out dx,al; pop dx; ret
  '00', // drv: db 0
  '1000010000800000', // dap: db 16,0; dw 1; dw buf,0
  '01', // lba: dq 1
];

/**
 * How much memory a busy guest dirties. Between two records, it increments a counter in each page of that
 * memory.
 */
export const busy_mib = 32;

/**
 * The additional code of a busy guest, for address 0x7d00. A call to it replaces the instruction at `next`.
 */
const busy_code = [
  'fa0f0116377d0f20c0400f22c0', // cli; lgdt [gdt]; mov eax,cr0; inc ax; mov cr0,eax
  'bb08008ee3480f22c0', // mov bx,8; mov fs,bx; dec ax; mov cr0,eax (fs reaches 4 GiB now)
  '66bb00001000', // mov ebx,1 MiB
  '646766ff036681c300100000', // .p: inc dword [fs:ebx]; add ebx,4096
  '6681fb0000100272eb', // cmp ebx,33 MiB; jb .p
  'fb66a16c04c3', // sti; mov eax,[0x46c]; ret
  '0f00377d00000000', // gdt: dw 15; dd gdt; dw 0
  'ffff00000093cf00', // the data segment: base 0, limit 4 GiB
];
const busy_offset = 0x100;
const next_offset = 0x26;
const call_busy = 'e8d70090'; // call 0x7d00; nop

/**
 * Returns the guest's boot sector.
 * @param busy If true, the guest also keeps writing to {@link busy_mib} of memory.
 */
export function recordGuest(busy = false): Buffer {
  const sector = Buffer.alloc(sector_bytes);
  Buffer.from(code.join(''), 'hex').copy(sector);
  if (busy) {
    sector.write(busy_code.join(''), busy_offset, 'hex');
    sector.write(call_busy, next_offset, 'hex');
  }
  sector.writeUInt16LE(0xaa55, sector_bytes - 2);
  return sector;
}

/** Returns the contents of the sector of record `n`. */
export function record(n: number): Buffer {
  const sector = Buffer.alloc(sector_bytes);
  let value = n >>> 0;
  for (let at = 0; at < sector_bytes; at += 4) {
    sector.writeUInt32LE(value, at);
    value = (Math.imul(value, 1_664_525) + 1_013_904_223) >>> 0;
  }
  return sector;
}

/**
 * Checks the latest records up to `acknowledged`, and returns those that the disk lacks. A record that a
 * later one has overwritten does not count as missing.
 */
export function missingRecords(disk: Buffer, acknowledged: number): readonly number[] {
  const missing: number[] = [];
  const oldest = Math.max(1, acknowledged - checked_records + 1);
  for (let n = oldest; n <= acknowledged; n += 1) {
    const at = recordOffset(n);
    const sector = disk.subarray(at, at + sector_bytes);
    const found = sector.readUInt32LE(0);
    if (found < n || found % record_sectors !== n % record_sectors || !sector.equals(record(found)))
      missing.push(n);
  }
  return missing;
}
