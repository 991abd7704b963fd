/* Variables lie far from the code, because an emulator is slow to write to a page that holds code. */
OUTPUT_FORMAT(binary)
SECTIONS {
  .text 0x7c00 : { *(.boot) *(.text*) *(.rodata*) *(.data*) }
  program_sectors = (SIZEOF(.text) - 1) / 512;
  ASSERT(. <= 0x10000, "The boot sector cannot load a program of this size.")
  .bss 0x100000 (NOLOAD) : { bss_start = .; *(.bss*) . = ALIGN(4); }
  bss_words = SIZEOF(.bss) / 4;
  ASSERT(. <= 0x800000, "The variables overlap the pages of the memory load.")
  /DISCARD/ : { *(*) }
}
