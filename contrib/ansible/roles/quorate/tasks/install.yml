---
# With --check, the file may not be there yet: the task that would copy it has said so.
- name: Install the .deb file
  ansible.builtin.apt:
    deb: "{{ quorate_file }}"
    update_cache: true
    cache_valid_time: 86400
  any_errors_fatal: true # an upgrade must not continue with the next server
  when: not quorate_is_rpm and quorate_version_in_file.stdout is not match('skipped')

- name: Install the .rpm file
  ansible.builtin.dnf:
    name: "{{ quorate_file }}"
    disable_gpg_check: true # `make package` signs nothing
  any_errors_fatal: true
  when: quorate_is_rpm and quorate_version_in_file.stdout is not match('skipped')
