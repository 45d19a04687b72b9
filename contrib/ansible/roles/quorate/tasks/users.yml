---
- name: Ask for the users
  ansible.builtin.command:
    argv: [clusterctl, user, list, -o, json]
  register: quorate_listed
  changed_when: false
  check_mode: false
  run_once: true
  delegate_to: "{{ quorate_member }}"

- name: Refuse another role for a user
  ansible.builtin.fail:
    msg: >-
      {{ item.name }} has the role {{ quorate_roles[item.name | lower] }}, and quorate_users says {{ item.role }}.
      To change it, run `clusterctl user revoke` for this user as root on a node, and then this playbook again.
  loop: "{{ quorate_users }}"
  when: quorate_roles[item.name | lower] | default(item.role) != item.role
  run_once: true
  vars: &current
    quorate_current: "{{ (quorate_listed.stdout | from_json).users | selectattr('revoked_ms', 'equalto', 0) | list }}"
    quorate_roles: "{{ dict(quorate_current | map(attribute='user') | map('lower') | zip(quorate_current | map(attribute='role'))) }}"

# The access file is kept on the node until it is fetched, so that it is not lost if the play is interrupted.
- name: Add the users who are missing
  ansible.builtin.command:
    argv: [clusterctl, user, add, "{{ item.name }}", --role, "{{ item.role }}", --out, "/var/lib/quorate/users/{{ item.name }}.yaml"]
    removes: / # makes --check report the change
  loop: "{{ quorate_users }}"
  when: item.name | lower not in quorate_roles
  run_once: true
  delegate_to: "{{ quorate_member }}"
  vars: *current

- name: Look for access files
  ansible.builtin.find:
    paths: /var/lib/quorate/users
    patterns: "*.yaml"
  register: quorate_access
  run_once: true
  delegate_to: "{{ quorate_member }}"

- name: Read the access files
  ansible.builtin.slurp:
    src: "{{ item.path }}"
  loop: "{{ quorate_access.files }}"
  loop_control:
    label: "{{ item.path }}"
  register: quorate_read
  no_log: true # they contain private keys
  run_once: true
  delegate_to: "{{ quorate_member }}"

- name: Save the access files on this computer
  when: quorate_access.files | length > 0
  run_once: true
  delegate_to: localhost
  become: false
  block:
    - name: Make the directory for access files
      ansible.builtin.file:
        path: "{{ quorate_users_dir }}"
        state: directory
        mode: "0700"

    - name: Write the access files
      ansible.builtin.copy:
        content: "{{ item.content | b64decode }}"
        dest: "{{ quorate_users_dir }}/{{ item.source | basename }}"
        mode: "0600"
      loop: "{{ quorate_read.results }}"
      no_log: true # as above

- name: Remove the access files from the server
  ansible.builtin.file:
    path: "{{ item.path }}"
    state: absent
  loop: "{{ quorate_access.files }}"
  loop_control:
    label: "{{ item.path }}"
  run_once: true
  delegate_to: "{{ quorate_member }}"
