---
argument_specs:
  main:
    short_description: Makes a cluster of servers for virtual machines, and adds servers to it
    description:
      - Installs Quorate on all hosts of the play, creates a cluster from them, and adds hosts that were added
        to the inventory later.
      - It can be run again at any time. It evicts no server, removes nothing, and never uses C(--force).
      - Put the variables into the inventory, since the role finds the servers of a cluster by I(quorate_cluster).
    options:
      quorate_cluster:
        description: The name of the cluster.
        type: str
        required: true
      quorate_package:
        description:
          - The C(.deb) or C(.rpm) file, as a path on the computer that runs Ansible, or as a URL.
          - Without it, Quorate must be installed. A file with a newer version upgrades the servers, one after the other.
        type: str
      quorate_package_checksum:
        description: The checksum of a package with a URL, as in C(sha256:8c3f...).
        type: str
      quorate_clusterd:
        description: The settings in C(/etc/quorate/clusterd.yaml). Without them, the file stays as it is.
        type: dict
      quorate_noded:
        description: The settings in C(/etc/quorate/noded.yaml). Without them, the file stays as it is.
        type: dict
      quorate_address:
        description: The address of the cluster itself.
        type: str
      quorate_portals:
        description: The iSCSI portals of the SAN, for a new cluster.
        type: list
        elements: str
      quorate_quorum:
        description: The quorum mode of a new cluster. Without it, the mode depends on the number of servers.
        type: str
        choices: ["", node-majority, node-and-disk-majority, node-and-share-majority, disk-only]
      quorate_witness:
        description:
          - The LUN for the witness, by its identity, serial number or URL. Without it, the smallest suitable one is used.
          - A cluster that has a witness keeps it.
        type: str
      quorate_witness_share:
        description: A directory for the witness, which all servers have mounted with NFS version 4, instead of a LUN.
        type: str
      quorate_volumes:
        description: The shared volumes. Those that do not exist are made.
        type: list
        elements: dict
        options:
          name:
            description: The name of the volume, which is then in C(/ClusterStorage).
            type: str
            required: true
          disk:
            description:
              - The LUN, by its name in the cluster, identity, serial number or URL. Without it, the largest available one is used.
              - A LUN that contains data is refused.
            type: str
          path:
            description: A directory that all servers have mounted, instead of a LUN.
            type: str
      quorate_sensitivity:
        description: How soon a silent server counts as failed.
        type: str
        choices: ["", fast, normal, wan]
      quorate_placement:
        description: How much machines may use, as C(clusterctl placement set) takes it.
        type: dict
        options:
          memory:
            description: The percentage of a server's memory, as in C(90%), or C(auto).
            type: str
          processors:
            description: Virtual processors as a percentage of a server's own, as in C(400%), or C(unlimited).
            type: str
          reserve:
            description: The number of servers that may fail at once without a lack of capacity.
            type: int
          refuse_starts:
            description: Whether machines that would use the reserve are not started.
            type: bool
      quorate_balance:
        description: When machines move because of load, as C(clusterctl balance set) takes it.
        type: dict
        options:
          level:
            description: How much load it takes.
            type: str
            choices: ["off", rules, low, medium, high]
          hours:
            description: The hours (UTC) in which machines may move, as in C(22-6), or C(any).
            type: str
      quorate_users:
        description: Users who use the cluster from other computers. Those that do not exist are added.
        type: list
        elements: dict
        options:
          name:
            description: The name of the user.
            type: str
            required: true
          role:
            description: What the user may do.
            type: str
            required: true
            choices: [reader, operator, admin]
      quorate_users_dir:
        description:
          - The directory for the users' access files, on the computer that runs Ansible.
          - They contain private keys.
        type: str
