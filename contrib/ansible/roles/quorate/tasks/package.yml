---
- name: Refuse a package of another distribution
  ansible.builtin.fail:
    msg: >-
      quorate_package is {{ quorate_package }}, and {{ inventory_hostname }} runs {{ ansible_facts.distribution }}:
      use the {{ '.deb' if ansible_facts.os_family == 'Debian' else '.rpm' }} file there.
  when: quorate_is_rpm == (ansible_facts.os_family == 'Debian') or quorate_file is not search('[.](deb|rpm)$')

- name: Make the directory for packages
  ansible.builtin.file:
    path: "{{ quorate_file | dirname }}"
    state: directory
    owner: root
    group: root
    mode: "0755"

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ quorate_package }}"
    dest: "{{ quorate_file }}"
    owner: root
    group: root
    mode: "0644"
  when: not quorate_is_url

- name: Download the package
  ansible.builtin.get_url:
    url: "{{ quorate_package }}"
    checksum: "{{ quorate_package_checksum }}"
    dest: "{{ quorate_file }}"
    owner: root
    group: root
    mode: "0644"
  when: quorate_is_url

- name: See which version the package has
  ansible.builtin.command:
    argv: "{{ quorate_version_queries['rpm' if quorate_is_rpm else 'deb'].in_file }}"
    removes: "{{ quorate_file }}"
  register: quorate_version_in_file
  changed_when: false
  check_mode: false

- name: See which version is installed
  ansible.builtin.command:
    argv: "{{ quorate_version_queries['rpm' if quorate_is_rpm else 'deb'].installed }}"
  register: quorate_version_installed
  changed_when: false
  failed_when: false
  check_mode: false

- name: Install the package on new servers
  ansible.builtin.include_tasks: install.yml
  when: quorate_version_installed.stdout is not match('installed ')

# An upgrade restarts clusterd. If all did that at once, the cluster would have no leader, and the VMs would be stopped.
- name: Upgrade one server after the other
  ansible.builtin.include_tasks: upgrade.yml
  loop: "{{ ansible_play_hosts }}"
  loop_control:
    loop_var: quorate_turn
  when:
    - quorate_turn == inventory_hostname
    - quorate_version_installed.stdout is match('installed ')
    - quorate_version_installed.stdout != 'installed ' + quorate_version_in_file.stdout
