# Settings of clusterd on this server, which takes part in cluster decisions and runs the VMs.
#
# Each commented-out setting shows the default, unless its description calls it an example.
# To change a setting, remove its #. Then run `systemctl restart clusterd`: VMs keep running.

# The name of this server in the cluster. The default is the host name; this is an example.
#name: s1

# The address and port for administrators and for the clusterd of the other nodes. An empty address
# means all of this server's addresses.
#listen: ":7400"

# The TCP port of noded on this server. It must be the port of `listen` in noded.yaml.
#keeper-port: 7401

# The TCP and UDP port for gossip, by which nodes report which other nodes they can reach.
#gossip-port: 7402

# How soon a cluster that is created on this server declares a silent node dead: fast, normal, or wan
# for nodes that are far apart. `clusterctl cluster set --sensitivity` changes it later.
#profile: normal

# The accelerator for VMs: kvm, tcg (emulation, many times slower), or auto, which is kvm
# where the server has it.
#accel: auto

# The program that runs VMs. By default it is detected; this is an example.
#qemu: /usr/libexec/qemu-kvm

# VM networks, each with its bridge on this server. This is only for networks that are not created
# with `clusterctl vnet`. There are none by default; this is an example.
#networks:
#  Clients: br0

# A directory with ISO images, such as a share that all servers have mounted there. By default, ISO images
# are only read from the volumes; this is an example.
#media: /srv/iso

# Whether LUNs of Fibre Channel, SAS arrays, the kernel's iSCSI and NVMe over Fabrics are offered to the
# cluster. With false, they are used only if you name them.
#kernel-luns: true

# The address and port where Prometheus reads metrics, and load balancers ask whether this server is healthy.
# It is off by default; this is an example. Without token-file and client-ca, anyone who can reach the port
# can read the metrics.
#metrics:
#  listen: ":7403"
#  # The server's certificate and its key (PEM). Without them, TLS is not used.
#  certificate: /etc/quorate/metrics.crt
#  key: /etc/quorate/metrics.key
#  # A file with the bearer token that Prometheus must send.
#  token-file: /etc/quorate/metrics.token
#  # The CA certificate (PEM) that must have signed the certificate of Prometheus.
#  client-ca: /etc/quorate/prometheus-ca.crt

# The web console of this server. By default it is served on all addresses, with a certificate that browsers do
# not trust. `listen: off` turns it off; this is an example.
#console:
#  listen: ":7443"
#  # A certificate that browsers trust, and its key (PEM).
#  certificate: /etc/quorate/console.crt
#  key: /etc/quorate/console.key

# The directory where the cluster's settings are backed up each day. A share survives the loss of this server.
#backups: /var/lib/quorate/backups

# The file with the passphrase with which backups are encrypted. Without one, backups contain no passwords;
# this is an example.
#backup-passphrase-file: /etc/quorate/backup.key

# The minimum log level: debug, info, warn or error.
#log-level: info

# Where this server keeps its identity and its copy of the cluster's database. It must be a local disk.
# This setting and the next two must be the same in noded.yaml.
#state: /var/lib/quorate

# The directory for the sockets of the daemons and the VMs.
#run: /run/quorate

# Where the shared volumes are mounted.
#storage: /ClusterStorage

# The directory that contains enroll.key and noded.yaml.
#etc: /etc/quorate
