# Three web servers from a cloud image, which restart on another host if theirs fails.
# Set SKEIN_ENDPOINTS, SKEIN_API_TOKEN and SKEIN_CA_FILE, then run "tofu init" and "tofu apply".

terraform {
  required_providers {
    skein = { source = "skein.internal/skein/skein" }
  }
}

variable "image_source" {
  description = "The URL of a cloud image, or its path on image_node"
  type        = string
}

variable "ssh_key" {
  description = "Your public SSH key"
  type        = string
}

variable "image_node" { default = null }
variable "bridge" { default = "br0" }
variable "memory_mib" { default = 1024 }
variable "disk_mib" { default = 10240 }

resource "skein_image" "base" {
  name   = "web-base"
  source = var.image_source
  node   = var.image_node
}

resource "skein_network" "web" {
  name     = "web"
  network  = "192.0.2.0/24"
  gateway  = "192.0.2.1"
  reserved = ["192.0.2.2-192.0.2.9"]

  group {
    name = "default"
    link = var.bridge
  }
}

resource "skein_instance" "web" {
  for_each = toset(["web1", "web2", "web3"])

  name            = each.key
  image           = skein_image.base.name
  memory_mib      = var.memory_mib
  disk_template   = "mirror"
  ssh_keys        = [var.ssh_key]
  tags            = ["role:web"]
  placement_rules = ["anti-affinity:should:web"]

  disk {
    name     = "root"
    size_mib = var.disk_mib
  }

  nic {
    name    = "eth0"
    network = skein_network.web.name
  }
}

output "addresses" {
  value = { for name, instance in skein_instance.web : name => instance.addresses[0] }
}
