/* The PC: PCI devices as the BIOS has configured them, interrupts, the timer and the power button. */
#include "guest.h"

enum { PCI_ID = 0, PCI_COMMAND = 4, PCI_CLASS = 8, PCI_BAR0 = 16, PCI_BUSES = 24, PCI_IRQ = 60, PCI_POWER = 64 };
enum { IO_AND_DMA = 5, NO_INTERRUPTS = 0x400, BRIDGE_CLASS = 0x0604 };
enum { VIRTIO_NET = 0x10001af4, VIRTIO_BLOCK = 0x10011af4, PIIX4_POWER = 0x71138086, ICH9_POWER = 0x29188086 };
enum { ROOT_PORT = 0x000c1b36, PLAIN_BRIDGE = 0x00011b36, QEMU_XHCI = 0x000d1b36 };
enum { PCI_CAPABILITIES = 52, SLOT_CAPABILITY = 4, PASSED_CHASSIS = 254, MOST_PASSED = 64 };
enum { XHCI_PORTS = 0x400, PORT_BYTES = 16, CONNECTED = 1 };
enum { POWER_ENABLE = 2, POWER_CONTROL = 4, POWER_BUTTON = 0x100, POWER_OFF = 0x2000 };
enum { TIMER_IRQ = 0, CASCADE_IRQ = 2, SERIAL_IRQ = 4, FIRST_VECTOR = 32, FIRST_HIGH_SLOT = 24 };

void halt(void), on_timer(void), on_device(void);

u32 ticks;
u16 disk_port, nic_ports[MOST_NICS];
static u16 power_port, device_irqs, passed[MOST_PASSED], passed_count;

static u32 pci_read(u32 device, u32 field) {
  out32(0xcf8, 1u << 31 | device << 8 | field);
  return in32(0xcfc);
}

static void pci_add_command(u32 device, u16 bits) { out16(0xcfc, pci_read(device, PCI_COMMAND) | bits); }

/* Enables a device and returns its first port. */
static u16 claim(u32 device) {
  pci_add_command(device, IO_AND_DMA);
  device_irqs |= 1 << (pci_read(device, PCI_IRQ) & 15);
  return pci_read(device, PCI_BAR0) & ~3;
}

/* Skein assigns slots to NICs from the last one down. Where it assigns none, QEMU counts from the first one up. */
static void add_nic(u32 device) {
  bool descending = (device >> 3 & 31) >= FIRST_HIGH_SLOT;
  if (descending) nic_ports[1] = nic_ports[0];
  nic_ports[descending || !nic_ports[0] ? 0 : 1] = claim(device);
}

/* Skein puts the host's devices behind root ports, or behind a bridge with a chassis number of its own. */
static bool leads_to_passed(u32 bridge) {
  u32 id = pci_read(bridge, PCI_ID);
  if (id != PLAIN_BRIDGE) return id == ROOT_PORT;
  for (u8 at = pci_read(bridge, PCI_CAPABILITIES); at; at = pci_read(bridge, at) >> 8)
    if ((u8)pci_read(bridge, at) == SLOT_CAPABILITY) return pci_read(bridge, at) >> 24 == PASSED_CHASSIS;
  return 0;
}

/* A passed device gets no driver, even if it is a virtio disk, because it may hold somebody's data. */
static void list_passed(u32 bus) {
  for (u32 device = bus << 8; device < (bus + 1) << 8 && passed_count < MOST_PASSED; device++) {
    if (pci_read(device, PCI_ID) == ~0u) continue;
    passed[passed_count++] = device;
    pci_add_command(device, NO_INTERRUPTS);
  }
}

u32 passed_id(u32 index) { return index < passed_count ? pci_read(passed[index], PCI_ID) : 0; }

/* Counts the ports with a device on the controllers of passed USB devices. The BIOS has mapped them. */
u32 passed_usb_devices(void) {
  u32 count = 0;
  for (u32 i = 0; i < passed_count; i++) {
    if (passed_id(i) != QEMU_XHCI) continue;
    volatile u32 *registers = (void *)(pci_read(passed[i], PCI_BAR0) & ~15);
    u32 first_port = (registers[0] & 0xff) + XHCI_PORTS, ports = registers[1] >> 24;
    for (u32 port = 0; port < ports; port++) count += registers[(first_port + port * PORT_BYTES) / 4] & CONNECTED;
  }
  return count;
}

static void scan_bus(u32 bus) {
  for (u32 device = bus << 8; device < (bus + 1) << 8; device++) {
    u32 id = pci_read(device, PCI_ID);
    if (id == ~0u) continue;
    if (id == VIRTIO_BLOCK && !disk_port) disk_port = claim(device);
    else if (id == VIRTIO_NET && !nic_ports[1]) add_nic(device);
    else if (id == PIIX4_POWER || id == ICH9_POWER) power_port = pci_read(device, PCI_POWER) & 0xffc0;
    /* A device without a driver could hold a shared interrupt line for ever. */
    else pci_add_command(device, NO_INTERRUPTS);
    if (pci_read(device, PCI_CLASS) >> 16 != BRIDGE_CLASS) continue;
    pci_add_command(device, IO_AND_DMA);
    u8 secondary = pci_read(device, PCI_BUSES) >> 8;
    if (secondary <= bus) continue;
    if (leads_to_passed(device)) list_passed(secondary);
    else scan_bus(secondary);
  }
}

/* Initializes an 8259 interrupt controller. */
static void start_controller(u16 port, u8 first_vector, u8 cascade, u8 enabled) {
  out8(port, 0x11);
  out8(port + 1, first_vector);
  out8(port + 1, cascade);
  out8(port + 1, 1);
  out8(port + 1, ~enabled);
}

/* Exceptions have no handler. They reset the machine, which the client notices because its mark is lost. */
static void start_interrupts(void) {
  static struct gate { u16 low, segment, type, high; } gates[FIRST_VECTOR + 16];
  for (u32 irq = 0; irq < 16; irq++) {
    u32 handler = (u32)(irq == TIMER_IRQ ? on_timer : on_device);
    gates[FIRST_VECTOR + irq] = (struct gate){handler, 8, 0x8e00, handler >> 16};
  }
  struct __attribute__((packed)) { u16 limit; void *base; } table = {sizeof gates - 1, gates};
  __asm__ volatile("lidt %0" : : "m"(table) : "memory");
  u16 enabled = device_irqs | 1 << TIMER_IRQ | 1 << CASCADE_IRQ | 1 << SERIAL_IRQ;
  start_controller(0x20, FIRST_VECTOR, 1 << CASCADE_IRQ, enabled);
  start_controller(0xa0, FIRST_VECTOR + 8, CASCADE_IRQ, enabled >> 8);
}

/* Makes channel 0 of the 8254 timer periodic. */
static void start_timer(void) {
  u16 divisor = 1193182 / TICKS_PER_SECOND;
  out8(0x43, 0x34);
  out8(0x40, divisor);
  out8(0x40, divisor >> 8);
}

void machine_start(void) {
  scan_bus(0);
  start_interrupts();
  start_timer();
  if (power_port) out16(power_port + POWER_ENABLE, POWER_BUTTON);
}

void machine_sleep(void) {
  halt();
  /* A device lowers its interrupt line when its status is read. */
  if (disk_port) in8(disk_port + VIRTIO_INTERRUPT_STATUS);
  for (u32 i = 0; i < MOST_NICS && nic_ports[i]; i++) in8(nic_ports[i] + VIRTIO_INTERRUPT_STATUS);
}

void obey_power_button(void) {
  if (!power_port || !(in16(power_port) & POWER_BUTTON)) return;
  out16(power_port + POWER_CONTROL, POWER_OFF);
  for (;;) machine_sleep();
}
