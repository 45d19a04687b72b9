---
- name: Ask each server for its cluster
  ansible.builtin.command:
    argv: [clusterctl, node, show, -o, json]
    removes: /usr/bin/clusterctl
  register: quorate_answer
  until: quorate_answer.rc == 0
  retries: 10
  delay: 1
  changed_when: false
  check_mode: false

- name: Look for a cluster whose creation was interrupted
  ansible.builtin.stat:
    path: "{{ quorate_clusterd.state | default('/var/lib/quorate') }}/creating"
    get_checksum: false
  register: quorate_creating

- name: Note what this server is
  ansible.builtin.set_fact:
    quorate_self: "{{ quorate_answer.stdout | from_json if quorate_answer.stdout is match('{') else {'joined': false} }}"

- name: Refuse a server of another cluster
  ansible.builtin.fail:
    msg: >-
      {{ inventory_hostname }} is in the cluster {{ quorate_self.cluster_name }}, and quorate_cluster is {{ quorate_cluster }}.
      Correct the inventory, or take the server out of that cluster with `clusterctl node leave`.
  when: quorate_self.joined and quorate_self.cluster_name | lower != quorate_cluster | lower
  any_errors_fatal: true

- name: See which servers are in the cluster
  ansible.builtin.set_fact:
    quorate_new: "{{ quorate_asked | rejectattr('joined') | map(attribute='host') | list }}"
    quorate_member: "{{ quorate_asked | selectattr('joined') | map(attribute='host') | first | default('') }}"
    quorate_creator: "{{ (quorate_asked | selectattr('creating') | list + quorate_asked) | map(attribute='host') | first }}"
    quorate_is_complete: "{{ quorate_asked | selectattr('joined') | list | length > 0 and quorate_asked | selectattr('creating') | list | length == 0 }}"
  vars:
    quorate_asked: >-
      {%- set all = [] -%}
      {%- for host in ansible_play_hosts -%}
      {%- set _ = all.append({'host': host, 'joined': hostvars[host].quorate_self.joined, 'creating': hostvars[host].quorate_creating.stat.exists}) -%}
      {%- endfor -%}
      {{ all }}

# Neither --limit nor an unreachable server may lead to a second cluster.
- name: Ask for all servers of a new cluster
  ansible.builtin.fail:
    msg: >-
      None of {{ ansible_play_hosts | join(', ') }} is in the cluster {{ quorate_cluster }}. To create it, run the playbook
      for all of its servers, without --limit, when Ansible reaches them all. Missing: {{ quorate_absent | join(', ') or 'not known' }}.
  vars:
    quorate_hosts: "{{ groups.all | map('extract', hostvars) | selectattr('quorate_cluster', 'defined') }}"
    quorate_servers: "{{ quorate_hosts | selectattr('quorate_cluster', 'equalto', quorate_cluster) | map(attribute='inventory_hostname') | list }}"
    quorate_absent: "{{ (ansible_play_hosts_all + quorate_servers) | unique | difference(ansible_play_hosts) }}"
  when:
    - quorate_member | length == 0
    - quorate_absent | length > 0 or ansible_limit is defined and inventory_hostname not in quorate_servers
  run_once: true

- name: Enrol new servers
  ansible.builtin.command:
    argv: [clusterctl, node, enroll]
  register: quorate_enrolment
  changed_when: false
  no_log: true # the line contains a secret
  when: inventory_hostname in quorate_new

- name: Create the cluster, or add servers to it
  ansible.builtin.command:
    argv: "{{ ['clusterctl'] + (quorate_adds if quorate_is_complete else quorate_creates) + quorate_nodes }}"
    removes: / # makes --check report the change
  register: quorate_done
  failed_when: false
  no_log: true # as above; the next task shows the command's output
  run_once: true
  delegate_to: "{{ quorate_member if quorate_is_complete else quorate_creator }}"
  when: not quorate_is_complete or quorate_new | length > 0
  vars:
    quorate_lines: "{{ quorate_new | map('extract', hostvars, 'quorate_enrolment') | map(attribute='stdout', default='') }}"
    quorate_nodes: "{{ quorate_lines | map('regex_replace', '^', '--node=') | list }}"
    quorate_adds: [node, add]
    quorate_creates: >-
      {{ ['create', '--name', quorate_cluster]
      + (['--node', hostvars[quorate_creator].quorate_self.name] if hostvars[quorate_creator].quorate_self.joined else [])
      + (['--ip', quorate_address] if quorate_address else [])
      + (['--quorum', quorate_quorum] if quorate_quorum else [])
      + (['--witness', quorate_witness] if quorate_witness else [])
      + (['--share', quorate_witness_share] if quorate_witness_share else [])
      + quorate_portals | map('regex_replace', '^', '--portal=') | list }}

- name: Show what was done
  ansible.builtin.debug:
    msg: "{{ quorate_done.stdout_lines + quorate_done.stderr_lines }}"
  failed_when: quorate_done.rc != 0
  run_once: true
  when: quorate_done is not skipped and not ansible_check_mode

- name: Note who can be asked about the cluster
  ansible.builtin.set_fact:
    quorate_member: "{{ quorate_member or ('' if ansible_check_mode else quorate_creator) }}"
