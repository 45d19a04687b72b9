// Package year lives through a company's year on one lab cluster, with a second site and two guests that write. `make soak SUITE=year`
// runs it, and year_test.go has the calendar. The clock jumps from each night's backup to the next. After each step the verdict must be
// healthy, and is then tried: a restore point is restored, the replica is started, and a node loses its power. With -short, most nights
// and the trials are left out.
//
// The host's clock is never set, and the product has no hook for this test. Its unchanged source, and that of the third release, is built
// with an overlay of Go's standard library: time.Now and the modification times of package os get an offset from a shared file, and
// tickers of ten minutes or more tick every two seconds.
//
// The method does not cover:
//   - What a monotonic clock measures. That clock does not jump, or each lease would expire. So the record of changes and unfinished
//     uploads do not age, and the test adds the skipped days to the stored ages of the trash.
//   - What grows with each heartbeat or minute. The daemons do a year's backups, but run only for minutes.
//   - The clocks of the kernel, QEMU, the SAN and the guests, file times that are read by a system call, and clocks that differ.
//   - Renewals by ACME, and a forced site failover, which loses writes by design. Other suites have them.
package year
