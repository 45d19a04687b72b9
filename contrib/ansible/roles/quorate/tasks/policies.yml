---
- name: Ask for the settings of the cluster
  ansible.builtin.command:
    argv: [clusterctl, "{{ item }}", show, -o, json]
  loop: [cluster, placement, balance]
  register: quorate_shown
  changed_when: false
  check_mode: false
  run_once: true
  delegate_to: "{{ quorate_member }}"

- name: Change the settings of the cluster
  ansible.builtin.command:
    argv: [clusterctl, "{{ item.of }}", set, "--{{ item.flag }}={{ item.to }}"]
    removes: / # makes --check report the change
  loop:
    - {of: cluster, flag: ip, to: "{{ quorate_address }}", now: "{{ quorate_now[0].address }}"}
    - {of: cluster, flag: sensitivity, to: "{{ quorate_sensitivity }}", now: "{{ quorate_now[0].sensitivity }}"}
    - {of: placement, flag: memory, to: "{{ quorate_limits[0] }}", now: "{{ quorate_memory }}"}
    - {of: placement, flag: processors, to: "{{ quorate_limits[1] }}", now: "{{ quorate_cpus }}"}
    - {of: placement, flag: reserve, to: "{{ quorate_placement.reserve | default('') }}", now: "{{ quorate_now[1].reserve }}"}
    - {of: placement, flag: refuse-starts, to: "{{ quorate_refuse | lower }}", now: "{{ quorate_now[1].refuse_starts | string | lower }}"}
    - {of: balance, flag: level, to: "{{ quorate_level }}", now: "{{ quorate_now[2].level }}"}
    - {of: balance, flag: hours, to: "{{ quorate_balance.hours | default('') }}", now: "{{ quorate_now[2].hours }}"}
  loop_control:
    label: "{{ item.of }} {{ item.flag }}"
  when: item.to | string | length > 0 and item.to | string != item.now | string
  run_once: true
  delegate_to: "{{ quorate_member }}"
  vars:
    quorate_now: "{{ quorate_shown.results | map(attribute='stdout') | map('from_json') | list }}"
    quorate_memory: "{{ 'auto' if quorate_now[1].memory_is_auto | default(false) else quorate_now[1].memory_percent ~ '%' }}"
    quorate_cpus: "{{ quorate_now[1].cpu_percent ~ '%' if quorate_now[1].cpu_percent else 'unlimited' }}"
    quorate_refuse: "{{ quorate_placement.refuse_starts | default('') }}"
    # A number without % is a percentage too.
    quorate_limits: "{{ [quorate_placement.memory | default(''), quorate_placement.processors | default('')] | map('regex_replace', '^(\\d+)$', '\\1%') }}"
    # YAML reads `off` as false.
    quorate_level: "{{ 'off' if quorate_balance.level | default('') is sameas false else quorate_balance.level | default('') }}"
