/**
 * The fields that Ganeti 3.0.2 lists (`GET /2/query/KIND/fields`), in its order, each as `NAME:TITLE:KIND`.
 */
export const recorded_fields = {
  export: `
    export:Export:text node:Node:text`,
  filter: `
    action:Action:other predicates:Predicates:other priority:Priority:other reason_trail:ReasonTrail:other
    uuid:UUID:other watermark:Watermark:other`,
  group: `
    alloc_policy:AllocPolicy:text ctime:CTime:timestamp custom_diskparams:CustomDiskParameters:other
    custom_ipolicy:CustomInstancePolicy:other custom_ndparams:CustomNDParams:other
    diskparams:DiskParameters:other ipolicy:InstancePolicy:other mtime:MTime:timestamp name:Group:text
    ndp/cpu_speed:ndp/cpu_speed:float ndp/exclusive_storage:ExclusiveStorage:bool
    ndp/oob_program:OutOfBandProgram:other ndp/ovs:OpenvSwitch:bool ndp/ovs_link:OpenvSwitchLink:other
    ndp/ovs_name:OpenvSwitchName:other ndp/spindle_count:SpindleCount:number
    ndp/ssh_port:ndp/ssh_port:number ndparams:NDParams:other node_cnt:Nodes:number node_list:NodeList:other
    pinst_cnt:Instances:number pinst_list:InstanceList:other serial_no:SerialNo:number tags:Tags:other
    uuid:UUID:text`,
  instance: `
    admin_state:InstanceState:text admin_state_source:InstanceStateSource:text admin_up:Autostart:bool
    be/always_failover:be/always_failover:bool be/auto_balance:Auto_balance:bool be/maxmem:ConfigMaxMem:unit
    be/memory:ConfigMaxMem:unit be/minmem:ConfigMinMem:unit be/spindle_use:be/spindle_use:number
    be/vcpus:ConfigVCPUs:number beparams:BackendParameters:other bridge:NicBridge/0:text
    console:Console:other ctime:CTime:timestamp custom_beparams:CustomBackendParameters:other
    custom_hvparams:CustomHypervisorParameters:other custom_nicparams:CustomNicParameters:other
    custom_osparams:CustomOpSysParameters:other disk.count:Disks:number disk.name/0:DiskName/0:text
    disk.name/1:DiskName/1:text disk.name/2:DiskName/2:text disk.name/3:DiskName/3:text
    disk.name/4:DiskName/4:text disk.name/5:DiskName/5:text disk.name/6:DiskName/6:text
    disk.name/7:DiskName/7:text disk.name/8:DiskName/8:text disk.name/9:DiskName/9:text
    disk.name/10:DiskName/10:text disk.name/11:DiskName/11:text disk.name/12:DiskName/12:text
    disk.name/13:DiskName/13:text disk.name/14:DiskName/14:text disk.name/15:DiskName/15:text
    disk.names:Disk_names:other disk.size/0:Disk/0:unit disk.size/1:Disk/1:unit disk.size/2:Disk/2:unit
    disk.size/3:Disk/3:unit disk.size/4:Disk/4:unit disk.size/5:Disk/5:unit disk.size/6:Disk/6:unit
    disk.size/7:Disk/7:unit disk.size/8:Disk/8:unit disk.size/9:Disk/9:unit disk.size/10:Disk/10:unit
    disk.size/11:Disk/11:unit disk.size/12:Disk/12:unit disk.size/13:Disk/13:unit disk.size/14:Disk/14:unit
    disk.size/15:Disk/15:unit disk.sizes:Disk_sizes:other disk.spindles:Disk_spindles:other
    disk.spindles/0:DiskSpindles/0:number disk.spindles/1:DiskSpindles/1:number
    disk.spindles/2:DiskSpindles/2:number disk.spindles/3:DiskSpindles/3:number
    disk.spindles/4:DiskSpindles/4:number disk.spindles/5:DiskSpindles/5:number
    disk.spindles/6:DiskSpindles/6:number disk.spindles/7:DiskSpindles/7:number
    disk.spindles/8:DiskSpindles/8:number disk.spindles/9:DiskSpindles/9:number
    disk.spindles/10:DiskSpindles/10:number disk.spindles/11:DiskSpindles/11:number
    disk.spindles/12:DiskSpindles/12:number disk.spindles/13:DiskSpindles/13:number
    disk.spindles/14:DiskSpindles/14:number disk.spindles/15:DiskSpindles/15:number
    disk.uuid/0:DiskUUID/0:text disk.uuid/1:DiskUUID/1:text disk.uuid/2:DiskUUID/2:text
    disk.uuid/3:DiskUUID/3:text disk.uuid/4:DiskUUID/4:text disk.uuid/5:DiskUUID/5:text
    disk.uuid/6:DiskUUID/6:text disk.uuid/7:DiskUUID/7:text disk.uuid/8:DiskUUID/8:text
    disk.uuid/9:DiskUUID/9:text disk.uuid/10:DiskUUID/10:text disk.uuid/11:DiskUUID/11:text
    disk.uuid/12:DiskUUID/12:text disk.uuid/13:DiskUUID/13:text disk.uuid/14:DiskUUID/14:text
    disk.uuid/15:DiskUUID/15:text disk.uuids:Disk_UUIDs:other disk_template:Disk_template:text
    disk_usage:DiskUsage:unit disks_active:DisksActive:bool forthcoming:Forthcoming:bool hv/acpi:ACPI:bool
    hv/blockdev_prefix:hv/blockdev_prefix:other hv/boot_order:Boot_order:other
    hv/bootloader_args:hv/bootloader_args:other hv/bootloader_path:hv/bootloader_path:other
    hv/cdrom2_image_path:hv/cdrom2_image_path:other hv/cdrom_disk_type:hv/cdrom_disk_type:other
    hv/cdrom_image_path:CDROM_image_path:other hv/cpu_cap:hv/cpu_cap:number hv/cpu_cores:hv/cpu_cores:number
    hv/cpu_mask:hv/cpu_mask:other hv/cpu_sockets:hv/cpu_sockets:number hv/cpu_threads:hv/cpu_threads:number
    hv/cpu_type:cpu_type:other hv/cpu_weight:hv/cpu_weight:number hv/cpuid:hv/cpuid:other
    hv/device_model:hv/device_model:other hv/devices:hv/devices:other hv/disk_aio:hv/disk_aio:other
    hv/disk_cache:hv/disk_cache:other hv/disk_discard:hv/disk_discard:other hv/disk_type:Disk_type:other
    hv/drop_capabilities:hv/drop_capabilities:other hv/extra_cgroups:hv/extra_cgroups:other
    hv/extra_config:hv/extra_config:other hv/floppy_image_path:hv/floppy_image_path:other
    hv/init_script:hv/init_script:other hv/initrd_path:Initrd_path:other hv/kernel_args:hv/kernel_args:other
    hv/kernel_path:Kernel_path:other hv/keymap:hv/keymap:other hv/kvm_extra:hv/kvm_extra:other
    hv/kvm_flag:hv/kvm_flag:other hv/kvm_path:hv/kvm_path:other
    hv/kvm_pci_reservations:hv/kvm_pci_reservations:number hv/machine_version:hv/machine_version:other
    hv/mem_path:hv/mem_path:other hv/migration_caps:hv/migration_caps:other
    hv/migration_downtime:hv/migration_downtime:number hv/nic_type:NIC_type:other
    hv/num_ttys:hv/num_ttys:number hv/pae:PAE:bool hv/pci_pass:pci_pass:other
    hv/reboot_behavior:hv/reboot_behavior:other hv/root_path:hv/root_path:other
    hv/scsi_controller_type:hv/scsi_controller_type:other hv/security_domain:hv/security_domain:other
    hv/security_model:hv/security_model:other hv/serial_console:hv/serial_console:bool
    hv/serial_speed:hv/serial_speed:number hv/soundhw:hv/soundhw:other hv/spice_bind:hv/spice_bind:other
    hv/spice_image_compression:hv/spice_image_compression:other
    hv/spice_ip_version:hv/spice_ip_version:number
    hv/spice_jpeg_wan_compression:hv/spice_jpeg_wan_compression:other
    hv/spice_password_file:hv/spice_password_file:other
    hv/spice_playback_compression:hv/spice_playback_compression:bool
    hv/spice_streaming_video:hv/spice_streaming_video:other hv/spice_tls_ciphers:hv/spice_tls_ciphers:other
    hv/spice_use_tls:hv/spice_use_tls:bool hv/spice_use_vdagent:hv/spice_use_vdagent:bool
    hv/spice_zlib_glz_wan_compression:hv/spice_zlib_glz_wan_compression:other
    hv/startup_timeout:hv/startup_timeout:number hv/usb_devices:hv/usb_devices:other
    hv/usb_mouse:hv/usb_mouse:other hv/use_bootloader:hv/use_bootloader:bool
    hv/use_chroot:hv/use_chroot:bool hv/use_guest_agent:hv/use_guest_agent:bool
    hv/use_localtime:hv/use_localtime:bool hv/user_shutdown:hv/user_shutdown:bool hv/vga:hv/vga:other
    hv/vhost_net:hv/vhost_net:bool hv/vif_script:hv/vif_script:other hv/vif_type:hv/vif_type:other
    hv/viridian:hv/viridian:bool hv/virtio_net_queues:hv/virtio_net_queues:number
    hv/vnc_bind_address:VNC_bind_address:other hv/vnc_password_file:hv/vnc_password_file:other
    hv/vnc_tls:hv/vnc_tls:bool hv/vnc_x509_path:hv/vnc_x509_path:other
    hv/vnc_x509_verify:hv/vnc_x509_verify:bool hv/vnet_hdr:hv/vnet_hdr:bool
    hvparams:HypervisorParameters:other hypervisor:Hypervisor:text ip:NicIP/0:text mac:NicMAC/0:text
    mtime:MTime:timestamp name:Instance:text network_port:Network_port:other nic.bridge/0:NicBridge/0:text
    nic.bridge/1:NicBridge/1:text nic.bridge/2:NicBridge/2:text nic.bridge/3:NicBridge/3:text
    nic.bridge/4:NicBridge/4:text nic.bridge/5:NicBridge/5:text nic.bridge/6:NicBridge/6:text
    nic.bridge/7:NicBridge/7:text nic.bridges:NIC_bridges:other nic.count:NICs:number nic.ip/0:NicIP/0:text
    nic.ip/1:NicIP/1:text nic.ip/2:NicIP/2:text nic.ip/3:NicIP/3:text nic.ip/4:NicIP/4:text
    nic.ip/5:NicIP/5:text nic.ip/6:NicIP/6:text nic.ip/7:NicIP/7:text nic.ips:NIC_IPs:other
    nic.link/0:NicLink/0:text nic.link/1:NicLink/1:text nic.link/2:NicLink/2:text nic.link/3:NicLink/3:text
    nic.link/4:NicLink/4:text nic.link/5:NicLink/5:text nic.link/6:NicLink/6:text nic.link/7:NicLink/7:text
    nic.links:NIC_links:other nic.mac/0:NicMAC/0:text nic.mac/1:NicMAC/1:text nic.mac/2:NicMAC/2:text
    nic.mac/3:NicMAC/3:text nic.mac/4:NicMAC/4:text nic.mac/5:NicMAC/5:text nic.mac/6:NicMAC/6:text
    nic.mac/7:NicMAC/7:text nic.macs:NIC_MACs:other nic.mode/0:NicMode/0:text nic.mode/1:NicMode/1:text
    nic.mode/2:NicMode/2:text nic.mode/3:NicMode/3:text nic.mode/4:NicMode/4:text nic.mode/5:NicMode/5:text
    nic.mode/6:NicMode/6:text nic.mode/7:NicMode/7:text nic.modes:NIC_modes:other nic.name/0:NicName/0:text
    nic.name/1:NicName/1:text nic.name/2:NicName/2:text nic.name/3:NicName/3:text nic.name/4:NicName/4:text
    nic.name/5:NicName/5:text nic.name/6:NicName/6:text nic.name/7:NicName/7:text nic.names:NIC_Names:other
    nic.network.name/0:NicNetworkName/0:text nic.network.name/1:NicNetworkName/1:text
    nic.network.name/2:NicNetworkName/2:text nic.network.name/3:NicNetworkName/3:text
    nic.network.name/4:NicNetworkName/4:text nic.network.name/5:NicNetworkName/5:text
    nic.network.name/6:NicNetworkName/6:text nic.network.name/7:NicNetworkName/7:text
    nic.network/0:NicNetwork/0:text nic.network/1:NicNetwork/1:text nic.network/2:NicNetwork/2:text
    nic.network/3:NicNetwork/3:text nic.network/4:NicNetwork/4:text nic.network/5:NicNetwork/5:text
    nic.network/6:NicNetwork/6:text nic.network/7:NicNetwork/7:text nic.networks:NIC_networks:other
    nic.networks.names:NIC_networks_names:other nic.uuid/0:NicUUID/0:text nic.uuid/1:NicUUID/1:text
    nic.uuid/2:NicUUID/2:text nic.uuid/3:NicUUID/3:text nic.uuid/4:NicUUID/4:text nic.uuid/5:NicUUID/5:text
    nic.uuid/6:NicUUID/6:text nic.uuid/7:NicUUID/7:text nic.uuids:NIC_UUIDs:other nic.vlan/0:NicVLAN/0:text
    nic.vlan/1:NicVLAN/1:text nic.vlan/2:NicVLAN/2:text nic.vlan/3:NicVLAN/3:text nic.vlan/4:NicVLAN/4:text
    nic.vlan/5:NicVLAN/5:text nic.vlan/6:NicVLAN/6:text nic.vlan/7:NicVLAN/7:text nic.vlans:NIC_VLANs:other
    nic_link:NicLink/0:text nic_mode:NicMode/0:text nic_network:NicNetwork/0:text oper_ram:Memory:unit
    oper_state:Running:bool oper_vcpus:VCPUs:number os:OS:text osparams:OpSysParameters:other
    pnode:Primary_node:text pnode.group:PrimaryNodeGroup:text pnode.group.uuid:PrimaryNodeGroupUUID:text
    sda_size:Disk/0:unit sdb_size:Disk/1:unit serial_no:SerialNo:number snodes:Secondary_Nodes:other
    snodes.group:SecondaryNodesGroups:other snodes.group.uuid:SecondaryNodesGroupsUUID:other
    status:Status:text tags:Tags:other uuid:UUID:text vcpus:ConfigVCPUs:number`,
  job: `
    archived:Archived:bool end_ts:End:other id:ID:number opend:OpCode_end:other opexec:OpCode_exec:other
    oplog:OpCode_log:other oppriority:OpCode_prio:other opresult:OpCode_result:other ops:OpCodes:other
    opstart:OpCode_start:other opstatus:OpCode_status:other priority:Priority:number
    received_ts:Received:other start_ts:Start:other status:Status:text summary:Summary:other`,
  lock: `
    mode:Mode:other name:Name:other owner:Owner:other pending:Pending:other`,
  network: `
    ctime:CTime:timestamp external_reservations:ExternalReservations:text free_count:FreeCount:number
    gateway:Gateway:other gateway6:IPv6Gateway:other group_cnt:NodeGroups:number group_list:GroupList:other
    inst_cnt:Instances:number inst_list:InstanceList:other mac_prefix:MacPrefix:other map:Map:text
    mtime:MTime:timestamp name:Network:text network:Subnet:text network6:IPv6Subnet:other
    reserved_count:ReservedCount:number serial_no:SerialNo:number tags:Tags:other uuid:UUID:text`,
  node: `
    bootid:BootID:text cnodes:CNodes:number cnos:CNOs:number csockets:CSockets:number ctime:CTime:timestamp
    ctotal:CTotal:number custom_ndparams:CustomNodeParameters:other dfree:DFree:unit
    disk_state:DiskState:other drained:Drained:bool dtotal:DTotal:unit group:Group:text
    group.uuid:GroupUUID:text hv_state:HypervisorState:other master:IsMaster:bool
    master_candidate:MasterC:bool master_capable:MasterCapable:bool mfree:MFree:unit mnode:MNode:unit
    mtime:MTime:timestamp mtotal:MTotal:unit name:Node:text ndp/cpu_speed:ndp/cpu_speed:float
    ndp/exclusive_storage:ExclusiveStorage:bool ndp/oob_program:OutOfBandProgram:other
    ndp/ovs:OpenvSwitch:bool ndp/ovs_link:OpenvSwitchLink:other ndp/ovs_name:OpenvSwitchName:other
    ndp/spindle_count:SpindleCount:number ndp/ssh_port:ndp/ssh_port:number ndparams:NodeParameters:other
    offline:Offline:bool pinst_cnt:Pinst:number pinst_list:PriInstances:other pip:PrimaryIP:text
    powered:Powered:bool role:Role:text serial_no:SerialNo:number sinst_cnt:Sinst:number
    sinst_list:SecInstances:other sip:SecondaryIP:text spfree:SpFree:number sptotal:SpTotal:number
    tags:Tags:other uuid:UUID:text vm_capable:VMCapable:bool`,
} as const;
