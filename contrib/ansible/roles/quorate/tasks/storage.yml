---
- name: Ask for the witness and the volumes
  ansible.builtin.command:
    argv: [clusterctl, status, -o, json]
  register: quorate_status
  changed_when: false
  check_mode: false
  run_once: true
  delegate_to: "{{ quorate_member }}"

- name: Add the witness
  ansible.builtin.command:
    argv: "{{ ['clusterctl', 'quorum', 'set'] + (['--share', quorate_witness_share] if quorate_witness_share else ['--witness', quorate_witness]) }}"
    removes: / # makes --check report the change
  when:
    - quorate_witness ~ quorate_witness_share is search('.')
    - quorate_present.disk | length == 0 and quorate_present.share | length == 0
  run_once: true
  delegate_to: "{{ quorate_member }}"
  vars:
    quorate_present: "{{ (quorate_status.stdout | from_json).quorum.witness }}"

- name: Add the shared volumes
  when: quorate_lacks | length > 0
  vars:
    quorate_have: "{{ (quorate_status.stdout | from_json).volumes | map(attribute='name') | map('lower') | list }}"
    quorate_lacks: "{{ quorate_volumes | map(attribute='name') | map('lower') | difference(quorate_have) }}"
  block:
    - name: Enable shared volumes
      ansible.builtin.command:
        argv: [clusterctl, csv, enable]
      changed_when: false # the volumes are the change
      run_once: true
      delegate_to: "{{ quorate_member }}"

    - name: Take in new LUNs
      ansible.builtin.command:
        argv: [clusterctl, disk, add]
      changed_when: false # as above
      run_once: true
      delegate_to: "{{ quorate_member }}"

    - name: Make the volumes that are missing
      ansible.builtin.command:
        argv: >-
          {{ ['clusterctl', 'csv', 'add', '--name', item.name]
          + ([item.disk] if item.disk is defined else [])
          + (['--path', item.path] if item.path is defined else []) }}
        removes: / # makes --check report the change
      loop: "{{ quorate_volumes }}"
      loop_control:
        label: "{{ item.name }}"
      when: item.name | lower in quorate_lacks
      run_once: true
      delegate_to: "{{ quorate_member }}"
