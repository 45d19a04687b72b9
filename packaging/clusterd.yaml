# Settings of clusterd on this server, which decides and runs the machines.
#
# A line that begins with # and a setting shows the default, or an example where the text says so.
# To change a setting, remove its #. Then run `systemctl restart clusterd`: machines run on.

# The name of this server in the cluster. The default is the host name; this is an example.
#name: s1

# The address and port for administrators and for the clusterd of the other nodes. An empty address
# means all of this server's addresses.
#listen: ":7400"

# The TCP port of noded on this server. It must be the port of `listen` in noded.yaml.
#keeper-port: 7401

# The TCP and UDP port over which nodes tell each other which nodes they see.
#gossip-port: 7402

# How soon a cluster that is created on this server takes a silent node for dead: fast, normal, or wan
# for nodes that are far apart. `clusterctl cluster set --sensitivity` changes it later.
#profile: normal

# What runs the processors of machines: kvm, tcg (emulation, many times slower), or auto, which is kvm
# where the server has it.
#accel: auto

# The program that runs machines. By default it is searched for; this is an example.
#qemu: /usr/libexec/qemu-kvm

# Networks of machines, each with its bridge on this server. This is only for networks that are not made
# with `clusterctl vnet`. There are none by default; this is an example.
#networks:
#  Clients: br0

# A folder with installation media, such as a share that all servers have mounted there. By default, media
# are only on the volumes; this is an example.
#media: /srv/iso

# Whether LUNs of Fibre Channel, SAS arrays, the kernel's iSCSI and NVMe over Fabrics are offered to the
# cluster. With false, they are used only if you name them.
#kernel-luns: true

# The address and port where Prometheus reads metrics, and load balancers ask whether this server is healthy.
# It is off by default; this is an example. Without token-file and client-ca, everybody who reaches the port
# can read them.
#metrics:
#  listen: ":7403"
#  # The server's certificate and its key (PEM). Without them, TLS is not used.
#  certificate: /etc/quorate/metrics.crt
#  key: /etc/quorate/metrics.key
#  # A file with the bearer token that Prometheus must send.
#  token-file: /etc/quorate/metrics.token
#  # The authority (PEM) that must have signed the certificate of Prometheus.
#  client-ca: /etc/quorate/prometheus-ca.crt

# The web console of this server. By default it is served on all addresses, with a certificate that browsers do
# not know. `listen: off` turns it off; this is an example.
#console:
#  listen: ":7443"
#  # A certificate that browsers know, and its key (PEM).
#  certificate: /etc/quorate/console.crt
#  key: /etc/quorate/console.key

# The folder where the cluster's settings are backed up each day. A share survives the loss of this server.
#backups: /var/lib/quorate/backups

# The file with the passphrase by which backups are encrypted. Without one, backups contain no passwords;
# this is an example.
#backup-passphrase-file: /etc/quorate/backup.key

# What is logged: debug, info, warn or error, with all that is more severe.
#log-level: info

# Where this server keeps its identity and its copy of the cluster's database. It must be a local disk.
# This setting and the next two must be the same in noded.yaml.
#state: /var/lib/quorate

# Where the sockets of the daemons and of the machines are.
#run: /run/quorate

# Where the shared volumes are mounted.
#storage: /ClusterStorage

# Where enroll.key and noded.yaml are.
#etc: /etc/quorate
