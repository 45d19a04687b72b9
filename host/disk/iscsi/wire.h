// The wire carries the bytes between libiscsi and its socket.
//
// libiscsi has no hook for the PDUs that it receives, and ignores fields that decide whether a command has
// succeeded. So this program defines recv, readv, send and writev itself, and the linker binds libiscsi to
// them, whether it is a shared library or an archive. Between wire_enter and wire_leave, the calls of that
// thread for that socket go through a wire. All other calls go straight to the kernel.
//
// A wire shows each PDU's header to its owner, and buffers both directions, so that many small PDUs take one
// system call.
#ifndef QUORATE_ISCSI_WIRE_H
#define QUORATE_ISCSI_WIRE_H

#include <stddef.h>
#include <stdint.h>

// The Basic Header Segment (RFC 7143 section 11.2.1): its size, the offsets of its fields, and opcodes.
enum { HEADER_SIZE = 48 };
enum {
	AT_RESPONSE = 2,       // of a SCSI Response (11.4.3); the reason of a Reject (11.17.1)
	AT_TASK_TAG = 16,
	AT_EXPECTED_CMDSN = 28,
	AT_LOGIN_STATUS = 36,  // class and detail (11.13.5)
	AT_BUFFER_OFFSET = 40, // of a Data-In (11.7.6)
};
enum {
	OP_COMMAND = 0x01,
	OP_DATA_OUT = 0x05,
	OP_NOP_IN = 0x20,
	OP_RESPONSE = 0x21,
	OP_LOGIN_RESPONSE = 0x23,
	OP_DATA_IN = 0x25,
	OP_ASYNC = 0x32,
	OP_REJECT = 0x3f,
};

static inline int header_opcode(const unsigned char *h) { return h[0] & 0x3f; }

static inline uint32_t header_word(const unsigned char *h, int at)
{
	return (uint32_t)h[at] << 24 | (uint32_t)h[at + 1] << 16 | (uint32_t)h[at + 2] << 8 | h[at + 3];
}

// header_data_length is DataSegmentLength, without padding.
static inline uint32_t header_data_length(const unsigned char *h) { return header_word(h, 4) & 0xffffff; }

// bytes is a queue: those from start to end are in it.
struct bytes {
	unsigned char *data;
	size_t start, end, capacity;
};

// A zeroed wire with an observer is ready for use.
struct wire {
	// observe gets the header of each PDU in either direction, before libiscsi or the target acts on it.
	void (*observe)(void *owner, const unsigned char *header);
	void *owner;
	// received is the header of the PDU that libiscsi is processing, or has processed last.
	unsigned char received[HEADER_SIZE];
	// more is set if libiscsi's last read got bytes, so that another one may get more.
	int more;
	// held is set if the next PDU makes libiscsi queue an immediate PDU. The wire holds it back until the
	// owner sets released.
	int held, released;
	// While unbounded is set, the wire accepts all that libiscsi sends.
	int unbounded;

	int fd;
	struct bytes in, out;
	size_t data_left; // of the PDU that is being received, with padding
};

void wire_enter(struct wire *w, int fd);
void wire_leave(void);
// wire_flush sends as much as the socket accepts. It returns 0, or -1 with errno.
int wire_flush(struct wire *w);
static inline int wire_has_unsent(const struct wire *w) { return w->out.start < w->out.end; }
void wire_free(struct wire *w);

// no_memory aborts the process when memory runs out, as the Go runtime does.
void no_memory(void);

#endif
