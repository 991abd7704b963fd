/**
 * A guest of one boot sector that shows whether console input arrives. It copies each key from the keyboard
 * to the screen and to the serial port. It answers each letter from the serial port in the other case, so an
 * answer is never an echo. It writes @ to the serial port when it boots.
 */

const code = [
  'b040 baf803 ee', // write @ to the serial port
  'fb', //          sti
  'b401 cd16', //   loop:   is a key waiting?
  '740c', //        jz serial
  '30e4 cd16', //   read the key
  'baf803 ee', //   write it to the serial port
  'b40e cd10', //   write it to the screen
  'bafd03 ec', //   serial: read the line status
  'a801 7409', //   jz idle, unless a byte has arrived
  'baf803 ec', //   read the byte
  '3420 ee', //     change its case and send it back
  'ebdd', //        jmp loop
  'f4 ebda', //     idle:   hlt, jmp loop
];

export function keyboardGuestDisk(size_bytes: number): Buffer {
  const disk = Buffer.alloc(size_bytes);
  disk.write(code.join('').replaceAll(' ', ''), 'hex');
  disk.write('55aa', 510, 'hex');
  return disk;
}
