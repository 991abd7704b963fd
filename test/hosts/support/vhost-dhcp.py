"""Asks for an address at a tap, reads the answer as vhost-net does, and prints whether its UDP checksum is complete."""
import fcntl, os, select, struct, sys

TUNSETIFF, TUNSETOFFLOAD, TUN_F_CSUM = 0x400454CA, 0x400454D0, 1
IFF_TAP, IFF_NO_PI, IFF_VNET_HDR = 0x2, 0x1000, 0x4000
VIRTIO_HEADER, ETHERNET_HEADER = 10, 14


def checksum(data):
    return -int.from_bytes(data + bytes(len(data) % 2), 'big') % 0xFFFF


name, mac = sys.argv[1].encode(), bytes.fromhex(sys.argv[2].replace(':', ''))
tap = os.open('/dev/net/tun', os.O_RDWR)
fcntl.ioctl(tap, TUNSETIFF, struct.pack('16sH22x', name, IFF_TAP | IFF_NO_PI | IFF_VNET_HDR))
fcntl.ioctl(tap, TUNSETOFFLOAD, TUN_F_CSUM)
discover = struct.pack('!4BI20x208sI4B56x', 1, 1, 6, 0, 7, mac, 0x63825363, 53, 1, 1, 255)
udp = struct.pack('!4H', 68, 67, 8 + len(discover), 0) + discover
ip = bytearray(struct.pack('!BxH4xBB6xI', 0x45, 20 + len(udp), 64, 17, 0xFFFFFFFF))
struct.pack_into('!H', ip, 10, checksum(ip))
while True:
    os.write(tap, bytes(VIRTIO_HEADER) + b'\xff' * 6 + mac + b'\x08\x00' + ip + udp)
    while select.select([tap], [], [], 1)[0]:
        packet = os.read(tap, 65536)[VIRTIO_HEADER + ETHERNET_HEADER:]
        if packet[0] == 0x45 and packet[20:24] == struct.pack('!2H', 67, 68):
            pseudo_header = packet[12:20] + b'\x00\x11' + packet[24:26]
            print('incomplete' if checksum(pseudo_header + packet[20:]) else 'complete')
            sys.exit()
