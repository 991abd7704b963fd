/* Messages on the first serial port. protocol.ts describes their format. */
#include "guest.h"

enum { DATA = 0x3f8, INTERRUPTS, FIFO_CONTROL, LINE_CONTROL, MODEM_CONTROL, LINE_STATUS };
enum { HAS_INPUT = 1, CAN_SEND = 0x20, WORDS = sizeof(struct message) / 4 };

void serial_start(void) {
  out8(LINE_CONTROL, 0x80); /* The next two writes set the divisor for 115200 baud. */
  out8(DATA, 1);
  out8(DATA + 1, 0);
  out8(LINE_CONTROL, 3);    /* A character has 8 bits. */
  out8(FIFO_CONTROL, 0xc7); /* The FIFO takes 14 bytes at a time. */
  out8(MODEM_CONTROL, 0xb); /* This connects the interrupt line. */
  out8(INTERRUPTS, HAS_INPUT);
}

/* A console that nobody reads must not stop the guest. The client asks again if an answer is lost. */
static void put(char character) {
  for (u32 attempt = 0; attempt < 1000; attempt++) {
    if (!(in8(LINE_STATUS) & CAN_SEND)) continue;
    out8(DATA, character);
    return;
  }
}

static void put_hex(u32 value) {
  if (value >= 16) put_hex(value / 16);
  put("0123456789abcdef"[value % 16]);
}

void serial_send(const struct message *message) {
  put('!');
  for (u32 i = 0; i < WORDS; i++) {
    put_hex(((const u32 *)message)[i]);
    put(' ');
  }
  put_hex(checksum(message, sizeof *message));
  put('\r');
  put('\n');
}

/* Returns false when the input is used up before a request is complete. */
bool serial_receive(struct message *message) {
  static u32 words[WORDS + 1], at;
  while (in8(LINE_STATUS) & HAS_INPUT) {
    char character = in8(DATA);
    if (character == '?') words[at = 0] = 0;
    else if (character == ' ' && at < WORDS) words[++at] = 0;
    else if (character >= '0' && character <= '9') words[at] = words[at] * 16 + character - '0';
    else if (character >= 'a' && character <= 'f') words[at] = words[at] * 16 + character - 'a' + 10;
    else if (character == '\n' && at == WORDS && words[WORDS] == checksum(words, sizeof *message)) {
      *message = *(struct message *)words;
      at = 0;
      return 1;
    }
  }
  return 0;
}
