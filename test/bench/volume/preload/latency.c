// Preloaded into tgtd, this library delays each read and write of a LUN's file by LATENCY_NS nanoseconds. tgtd makes
// these calls in its worker threads (usr/bs_rdwr.c), so the delays of concurrent commands overlap, as in an array.
#define _GNU_SOURCE
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static void delay(void)
{
	static __thread int exact;
	if (!exact) // by default a timer may be 50 us late (prctl(2), PR_SET_TIMERSLACK)
		exact = prctl(PR_SET_TIMERSLACK, 1) == 0;
	nanosleep(&(struct timespec){.tv_nsec = LATENCY_NS}, NULL);
}

ssize_t pread64(int fd, void *p, size_t n, off64_t at)
{
	delay();
	return syscall(SYS_pread64, fd, p, n, at);
}

ssize_t pwrite64(int fd, const void *p, size_t n, off64_t at)
{
	delay();
	return syscall(SYS_pwrite64, fd, p, n, at);
}
