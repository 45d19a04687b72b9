//go:build cgo

#undef _FORTIFY_SOURCE // the C library would define recv inline

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "wire.h"

enum {
	// BUFFERED is how many bytes are read ahead, or gathered before they are sent.
	BUFFERED = 128 << 10,
	// Data of LARGE bytes or more goes directly between the socket and the caller's memory, because a copy
	// would cost more than the system call that it saves.
	LARGE = 32 << 10,
	// After large data, more of it is likely, so only this many bytes are read ahead: ten headers.
	SHORT_READ_AHEAD = 10 * HEADER_SIZE,
};

// The default model calls __tls_get_addr, which would make the programs link against the dynamic loader.
static __thread struct wire *entered __attribute__((tls_model("initial-exec")));

void no_memory(void)
{
	fputs("out of memory for I/O\n", stderr);
	abort();
}

static size_t least(size_t a, size_t b) { return a < b ? a : b; }
static size_t length(const struct bytes *b) { return b->end - b->start; }

static void consume(struct bytes *b, size_t n)
{
	b->start += n;
	if (b->start == b->end)
		b->start = b->end = 0;
}

// reserve returns space for n more bytes at the end of a queue.
static unsigned char *reserve(struct bytes *b, size_t n)
{
	if (b->end + n > b->capacity && b->start > 0) {
		memmove(b->data, b->data + b->start, length(b));
		b->end -= b->start;
		b->start = 0;
	}
	if (b->end + n > b->capacity) {
		b->capacity = b->end + n > 2 * b->capacity ? b->end + n : 2 * b->capacity;
		if (!(b->data = realloc(b->data, b->capacity)))
			no_memory();
	}
	return b->data + b->end;
}

static void release(struct bytes *b)
{
	free(b->data);
	*b = (struct bytes){0};
}

static ssize_t would_block(void)
{
	errno = EAGAIN;
	return -1;
}

// read_socket reads up to n bytes into p, and those after them into the wire's buffer. It returns like read,
// with the total of both.
static ssize_t read_socket(struct wire *w, void *p, size_t n)
{
	size_t ahead = header_data_length(w->received) >= LARGE ? SHORT_READ_AHEAD : BUFFERED;
	struct iovec v[] = {{p, n}, {reserve(&w->in, ahead), ahead}};
	struct msghdr m = {.msg_iov = v, .msg_iovlen = 2};
	ssize_t got;
	do
		got = recvmsg(w->fd, &m, MSG_DONTWAIT);
	while (got < 0 && errno == EINTR);
	if (got > (ssize_t)n)
		w->in.end += got - n;
	return got;
}

// asks_for_immediate_pdu reports whether libiscsi may react to a PDU with a NOP-Out or a Logout Request
// (iscsi_process_pdu in lib/pdu.c).
static int asks_for_immediate_pdu(const unsigned char *h)
{
	int op = header_opcode(h);
	return op == OP_ASYNC || op == OP_REJECT || (op == OP_NOP_IN && header_word(h, AT_TASK_TAG) == 0xffffffff);
}

// receive_header delivers a header whole or not at all. libiscsi asks for exactly one, with its digest if one
// was negotiated (iscsi_read_from_socket in lib/socket.c).
static ssize_t receive_header(struct wire *w, void *p, size_t n)
{
	if (n < HEADER_SIZE) {
		errno = EPROTO;
		return -1;
	}
	while (length(&w->in) < n) {
		ssize_t got = read_socket(w, NULL, 0);
		if (got <= 0)
			return got;
	}
	const unsigned char *h = w->in.data + w->in.start;
	w->held = asks_for_immediate_pdu(h) && !w->released;
	if (w->held)
		return would_block();
	w->released = 0;
	memcpy(w->received, h, HEADER_SIZE);
	memcpy(p, h, n);
	consume(&w->in, n);
	w->data_left = (header_data_length(w->received) + 3) & ~3u;
	w->observe(w->owner, w->received);
	return n;
}

static ssize_t receive_data(struct wire *w, void *p, size_t n)
{
	ssize_t got;
	n = least(n, w->data_left);
	if (length(&w->in) > 0) {
		got = least(n, length(&w->in));
		memcpy(p, w->in.data + w->in.start, got);
		consume(&w->in, got);
	} else if ((got = read_socket(w, p, n)) <= 0) {
		return got;
	}
	got = least(got, n);
	w->data_left -= got;
	return got;
}

static ssize_t receive(struct wire *w, void *p, size_t n)
{
	ssize_t got = w->data_left ? receive_data(w, p, n) : receive_header(w, p, n);
	w->more = got > 0;
	return got;
}

// write_socket sends the wire's buffer, and then up to n bytes from p. It returns how many of the latter
// were sent, or -1 with errno.
static ssize_t write_socket(struct wire *w, const void *p, size_t n)
{
	size_t buffered = length(&w->out);
	struct iovec v[] = {{w->out.data + w->out.start, buffered}, {(void *)p, n}};
	struct msghdr m = {.msg_iov = v, .msg_iovlen = 2};
	ssize_t sent;
	do
		sent = sendmsg(w->fd, &m, MSG_DONTWAIT | MSG_NOSIGNAL);
	while (sent < 0 && errno == EINTR);
	if (sent < 0)
		return errno == EAGAIN ? 0 : -1;
	consume(&w->out, least(sent, buffered));
	return sent - least(sent, buffered);
}

int wire_flush(struct wire *w)
{
	if (wire_has_unsent(w) && write_socket(w, NULL, 0) < 0)
		return -1;
	if (!wire_has_unsent(w) && w->out.capacity > 4 * BUFFERED)
		release(&w->out);
	return 0;
}

// gather accepts all n bytes or none.
static ssize_t gather(struct wire *w, const void *p, size_t n)
{
	if (!w->unbounded && length(&w->out) >= BUFFERED) {
		if (wire_flush(w) < 0)
			return -1;
		if (length(&w->out) >= BUFFERED)
			return would_block();
	}
	memcpy(reserve(&w->out, n), p, n);
	w->out.end += n;
	return n;
}

void wire_enter(struct wire *w, int fd)
{
	w->fd = fd;
	entered = w;
}

void wire_leave(void) { entered = NULL; }

void wire_free(struct wire *w)
{
	release(&w->in);
	release(&w->out);
}

static struct wire *wire_of(int fd) { return entered && entered->fd == fd ? entered : NULL; }

ssize_t recv(int fd, void *p, size_t n, int flags)
{
	struct wire *w = wire_of(fd);
	return w ? receive(w, p, n) : recvfrom(fd, p, n, flags, NULL, NULL);
}

// A libiscsi that was compiled with _FORTIFY_SOURCE may call this instead of recv.
ssize_t __recv_chk(int fd, void *p, size_t n, size_t size, int flags)
{
	if (n > size)
		abort();
	return recv(fd, p, n, flags);
}

// The commands of this package have one buffer, so readv and writev move only the first of a vector.
ssize_t readv(int fd, const struct iovec *v, int count)
{
	struct wire *w = wire_of(fd);
	return w && count > 0 ? receive(w, v->iov_base, v->iov_len) : syscall(SYS_readv, fd, v, count);
}

// libiscsi calls send for a PDU's header and for its padding, and writev for the data of a command
// (iscsi_write_to_socket in lib/socket.c).
ssize_t send(int fd, const void *p, size_t n, int flags)
{
	struct wire *w = wire_of(fd);
	if (!w)
		return sendto(fd, p, n, flags, NULL, 0);
	ssize_t accepted = gather(w, p, n);
	if (accepted >= HEADER_SIZE)
		w->observe(w->owner, p);
	return accepted;
}

ssize_t writev(int fd, const struct iovec *v, int count)
{
	struct wire *w = wire_of(fd);
	if (!w || count <= 0)
		return syscall(SYS_writev, fd, v, count);
	if (w->unbounded || v->iov_len < LARGE)
		return gather(w, v->iov_base, v->iov_len);
	ssize_t sent = write_socket(w, v->iov_base, v->iov_len);
	return sent ? sent : would_block();
}
