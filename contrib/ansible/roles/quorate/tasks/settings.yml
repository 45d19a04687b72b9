---
- name: Compare the settings with those of this server
  ansible.builtin.template:
    src: settings.yaml.j2
    dest: "/etc/quorate/{{ item }}.yaml"
    owner: root
    group: root
    mode: "0600"
  check_mode: true # apply.yml writes them
  loop: [clusterd, noded]
  when: lookup('vars', 'quorate_' + item) | length > 0
  register: quorate_compared

# If all servers did that at once, the cluster would have no leader, and the VMs would be stopped.
- name: Apply the settings on one server after the other
  ansible.builtin.include_tasks: apply.yml
  loop: "{{ ansible_play_hosts }}"
  loop_control:
    loop_var: quorate_turn
  when:
    - quorate_turn == inventory_hostname
    - quorate_compared is changed
  vars:
    quorate_changed: "{{ quorate_compared.results | selectattr('changed') | map(attribute='item') | list }}"

- name: Start the services, now and at each boot
  ansible.builtin.systemd:
    name: "{{ item }}"
    enabled: true
    state: started
  loop: [noded, clusterd, quorate-drain]
