// Package smb tests host/mounts/smbshare and protection/store against Samba and the SMB client of Linux: logins, a server
// that hangs, a share that fills up, and a password that changes.
//
// It boots Debian's cloud kernel in QEMU, because the host may lack the client. The package's test binary and Samba run
// inside that VM, which has no NIC. Start it with `make soak SUITE=smb`.
//
// For `make soak SUITE=chores`, the VM also runs a node and an NFS server. Chromium adds backup targets through a forwarded port.
//
// Caveats: Samba is copied from the host, where it must be installed but need not run. Two mounts in the VM stand in for
// two nodes: each has its own connection and cache.
package smb
