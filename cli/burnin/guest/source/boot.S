/* The boot sector loads the program and enters 32-bit protected mode. The BIOS is never called after that. */
#define CODE_SEGMENT 8
#define DATA_SEGMENT 16

        .section .boot, "ax"
        .code16
        .globl boot
boot:   cli
        xor %ax, %ax
        mov %ax, %ds
        mov %ax, %ss
        mov $0x7c00, %sp
        sti
        mov $read_request, %si
        mov $0x42, %ah                  /* The BIOS has left the boot drive in DL. */
        int $0x13
        jnc 1f
        int $0x18                       /* The BIOS reports that the disk does not boot. */
1:      cli
        mov $2, %al                     /* Address line 20 is needed above 1 MiB. */
        out %al, $0x92
        lgdtl gdt_pointer
        mov $0x11, %eax                 /* This selects protected mode with caches and without paging. */
        mov %eax, %cr0
        ljmp $CODE_SEGMENT, $protected

        .code32
protected:
        mov $DATA_SEGMENT, %eax
        mov %eax, %ds
        mov %eax, %es
        mov %eax, %fs
        mov %eax, %gs
        mov %eax, %ss
        mov $0x70000, %esp
        cld
        mov $bss_start, %edi            /* A reset does not clear the memory. */
        mov $bss_words, %ecx
        xor %eax, %eax
        rep stosl
        call main

        .balign 8
gdt:    .quad 0, 0x00cf9b000000ffff, 0x00cf93000000ffff /* Both segments span 4 GiB. */
gdt_pointer:
        .word 23
        .long gdt
        .balign 4
read_request:
        .word 16, program_sectors, 0x7e00, 0
        .quad 1
        .org 510
        .word 0xaa55

/*
 * Interrupts are enabled only in halt(), and they only end it. The handlers drop the interrupt frame and return to
 * the caller of halt() with interrupts disabled, so the C code is never interrupted.
 */
        .text
        .globl halt, on_timer, on_device
halt:   sti
        hlt
        jmp halt
on_timer:
        incl ticks
on_device:
        mov $0x20, %al                  /* Both controllers get an "end of interrupt". */
        out %al, $0xa0
        out %al, $0x20
        add $12, %esp
        ret
