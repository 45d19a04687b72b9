// Package ansible tests the role in contrib/ansible on the lab: it creates a cluster from an inventory, adds
// a server, upgrades, and checks idempotence.
//
// It has only tests, which `make soak SUITE=ansible` runs. Each lab server gets its own copies of the directories
// that the package changes, and the package is installed there. The servers have no systemd; the script
// server/systemctl replaces it. Instead of ssh, Ansible starts the test binary, which runs the command on a
// lab server.
package ansible
