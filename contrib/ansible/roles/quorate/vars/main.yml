---
# These are derived from the user's variables. Do not set them.
quorate_is_url: "{{ quorate_package is match('https?://') }}"
quorate_file: "/var/cache/quorate/{{ (quorate_package | urlsplit('path') if quorate_is_url else quorate_package) | basename }}"
quorate_is_rpm: "{{ quorate_file is search('[.]rpm$') }}"
quorate_version_queries:
  deb:
    in_file: [dpkg-deb, --field, "{{ quorate_file }}", Version]
    installed: [dpkg-query, --show, "--showformat=${db:Status-Status} ${Version}", quorate]
  rpm:
    in_file: [rpm, --query, --package, --queryformat, "%{VERSION}-%{RELEASE}", "{{ quorate_file }}"]
    installed: [rpm, --query, --queryformat, "installed %{VERSION}-%{RELEASE}", quorate]
quorate_drain_hint: >-
  On Linux before 6.9, noded cannot be replaced while volumes are mounted, so the old one runs on. On {{ inventory_hostname }}, run
  `systemctl restart noded`, which drains the node first.
