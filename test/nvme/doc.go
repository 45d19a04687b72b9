// Package nvme tests NVMe over Fabrics against the Linux target, in the QEMU VM of test/lab/nvmevm: `make soak SUITE=nvme`.
package nvme
