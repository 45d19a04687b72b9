//go:build cgo

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include <iscsi/iscsi.h>
#include <iscsi/scsi-lowlevel.h>

#include "conn.h"
#include "wire.h"

struct q_req {
	struct q_req *next, *prev; // in live
	struct q_req *after;       // in done or retired
	struct q_conn *c;
	struct scsi_task *task;
	struct scsi_iovec data; // the caller's memory, or own
	unsigned char *own;
	int direction;
	uint32_t transferred; // bytes of data in the PDUs that were sent or received
	struct q_result r;
};

struct q_conn {
	struct iscsi_context *i;
	struct q_req *live;
	struct q_req *done, **done_tail;
	struct q_req *retired; // sent data that libiscsi may still refer to
	int state, ending, logged_out;
	int login_status;
	struct wire wire;
	char error[256];
	char *found;
	size_t found_len, found_cap;
};

enum { MAX_PINGS = 3, MAX_FOUND = 1 << 20 };
// Directions of data, as in package scsi.
enum { DATA_IN = 1, DATA_OUT = 2 };
// The least sense data with a sense key, in descriptor format, and its two bytes of length (SPC-4 4.5.2).
enum { SHORTEST_SENSE = 2 + 8 };

static void lose_with(struct q_conn *c, const char *why, const char *e)
{
	if (c->state == Q_LOST)
		return;
	c->state = Q_LOST;
	if (e && *e)
		snprintf(c->error, sizeof c->error, "%s: %s", why, e);
	else
		snprintf(c->error, sizeof c->error, "%s", why);
	for (char *p = c->error; *p; p++)
		if ((unsigned char)*p < 0x20 || (unsigned char)*p > 0x7e)
			*p = ' ';
}

// lose adds libiscsi's last error, so it is for a call that has just failed: libiscsi keeps that text after later successes.
static void lose(struct q_conn *c, const char *why)
{
	lose_with(c, why, c->i ? iscsi_get_error(c->i) : NULL);
}

static struct q_req *find_by_tag(struct q_conn *c, uint32_t tag)
{
	struct q_req *q = c->live;
	while (q && !(q->task && q->task->itt == tag))
		q = q->next;
	return q;
}

// observe counts the data of each command. libiscsi trusts the target's residual count instead.
static void observe(void *owner, const unsigned char *header)
{
	struct q_conn *c = owner;
	int op = header_opcode(header);
	uint32_t length = header_data_length(header);
	if (op == OP_LOGIN_RESPONSE)
		c->login_status = header_word(header, AT_LOGIN_STATUS) >> 16;
	if (length == 0 || (op != OP_COMMAND && op != OP_DATA_OUT && op != OP_DATA_IN))
		return;
	struct q_req *q = find_by_tag(c, header_word(header, AT_TASK_TAG));
	// libiscsi negotiates DataPDUInOrder and DataSequenceInOrder, so data at another offset leaves a gap.
	if (q && (op != OP_DATA_IN || header_word(header, AT_BUFFER_OFFSET) == q->transferred))
		q->transferred += length;
}

struct q_conn *q_new(const char *initiator, const char *target, uint32_t isid, uint32_t qualifier,
		     const char *user, const char *password, const char *peer_user, const char *peer_password,
		     int timeout_ms)
{
	struct q_conn *c = calloc(1, sizeof *c);
	if (!c)
		return NULL;
	c->done_tail = &c->done;
	c->login_status = -1;
	c->wire = (struct wire){.observe = observe, .owner = c};
	c->i = iscsi_create_context(initiator);
	if (!c->i) {
		free(c);
		return NULL;
	}
	// Without reconnects, libiscsi meets its first error by cancelling all commands, and reports success and a
	// live session. Only later errors fail iscsi_service (iscsi_reconnect in lib/connect.c). This uses up the first.
	iscsi_set_noautoreconnect(c->i, 1);
	iscsi_reconnect(c->i);
	iscsi_set_tcp_user_timeout(c->i, timeout_ms);
	iscsi_set_isid_random(c->i, isid, qualifier);
	int bad = 0;
	if (target && *target) {
		bad |= iscsi_set_targetname(c->i, target);
		bad |= iscsi_set_session_type(c->i, ISCSI_SESSION_NORMAL);
	} else {
		bad |= iscsi_set_session_type(c->i, ISCSI_SESSION_DISCOVERY);
	}
	if (user && *user)
		bad |= iscsi_set_initiator_username_pwd(c->i, user, password);
	if (peer_user && *peer_user)
		bad |= iscsi_set_target_username_pwd(c->i, peer_user, peer_password);
	if (bad)
		lose(c, "a name or password is not acceptable");
	return c;
}

static void logged_in(struct iscsi_context *i, int status, void *data, void *priv)
{
	struct q_conn *c = priv;
	if (c->ending || c->state == Q_LOST)
		return;
	if (status != SCSI_STATUS_GOOD)
		lose(c, "connection or login");
	else if (c->login_status != 0)
		lose(c, "this build of libiscsi bypasses the checks of its responses: use Quorate's package");
	else
		c->state = Q_UP;
}

static void connected(struct iscsi_context *i, int status, void *data, void *priv)
{
	struct q_conn *c = priv;
	if (!c->ending && (status != SCSI_STATUS_GOOD || iscsi_login_async(i, logged_in, c) != 0))
		lose(c, "connection or login");
}

// q_connect does not use iscsi_full_connect_async, which follows only temporary redirections, looks up their
// names without a time limit, and continues there in the middle of CHAP (iscsi_login_cb in lib/connect.c).
int q_connect(struct q_conn *c, const char *portal)
{
	if (c->state == Q_LOST)
		return -1;
	if (iscsi_connect_async(c->i, portal, connected, c) != 0) {
		lose(c, "connect");
		return -1;
	}
	return 0;
}

int q_login_status(struct q_conn *c) { return c->login_status; }
const char *q_redirection(struct q_conn *c) { return iscsi_get_target_address(c->i); }

static void note(struct q_conn *c, const char *s)
{
	size_t n = strlen(s);
	if (c->found_len + n + 1 > MAX_FOUND)
		return;
	if (c->found_len + n + 1 > c->found_cap) {
		size_t cap = (c->found_len + n + 1) * 2;
		char *p = realloc(c->found, cap);
		if (!p)
			return;
		c->found = p;
		c->found_cap = cap;
	}
	memcpy(c->found + c->found_len, s, n + 1);
	c->found_len += n;
}

static void discovered(struct iscsi_context *i, int status, void *data, void *priv)
{
	struct q_conn *c = priv;
	if (c->ending)
		return;
	if (status != SCSI_STATUS_GOOD) {
		lose(c, "discovery");
		return;
	}
	note(c, "");
	for (struct iscsi_discovery_address *a = data; a; a = a->next) {
		note(c, a->target_name ? a->target_name : "");
		for (struct iscsi_target_portal *p = a->portals; p; p = p->next) {
			note(c, "\t");
			note(c, p->portal ? p->portal : "");
		}
		note(c, "\n");
	}
}

int q_discover(struct q_conn *c)
{
	if (iscsi_discovery_async(c->i, discovered, c) != 0) {
		lose(c, "discovery");
		return -1;
	}
	return 0;
}

const char *q_discovered(struct q_conn *c) { return c->found; }
int q_state(struct q_conn *c) { return c->state; }
const char *q_error(struct q_conn *c) { return c->error; }

// release frees the resources of a request.
static void release(struct q_req *q)
{
	if (q->task)
		scsi_free_scsi_task(q->task);
	free(q->own);
	free(q);
}

static void reap(struct q_conn *c)
{
	while (c->retired) {
		struct q_req *q = c->retired;
		c->retired = q->after;
		release(q);
	}
}

// turn passes the poll events to libiscsi, and updates the state of the connection.
static void turn(struct q_conn *c, int events)
{
	wire_enter(&c->wire, iscsi_get_fd(c->i));
	int failed = iscsi_service(c->i, events) < 0;
	wire_leave();
	if (failed)
		lose(c, "connection");
	else if (iscsi_get_fd(c->i) < 0)
		lose(c, "connection closed by the target");
	else if (c->state == Q_UP && !c->logged_out && !iscsi_is_logged_in(c->i))
		lose(c, "session ended by the target");
	if (c->state != Q_LOST && c->retired && !(iscsi_which_events(c->i) & POLLOUT) && iscsi_out_queue_length(c->i) == 0)
		reap(c);
}

static int has_queued(struct q_conn *c) { return iscsi_which_events(c->i) & POLLOUT; }

static int left(struct q_conn *c)
{
	int news = c->done || c->state == Q_LOST ? Q_NEWS : 0;
	return c->state != Q_LOST && (has_queued(c) || wire_has_unsent(&c->wire)) ? news | Q_ROOM : news;
}

// prepare_immediate must precede each immediate PDU. libiscsi 1.19 gives that PDU the CmdSN of the first one in
// its queue. If that is a Data-Out, the number is stale, and libiscsi fails the connection (corrected by its
// commit 7e59b9b). So the wire first takes all PDUs that can be sent, which includes every Data-Out.
static void prepare_immediate(struct q_conn *c)
{
	c->wire.unbounded = 1;
	if (c->state != Q_LOST && has_queued(c))
		turn(c, POLLOUT);
	c->wire.unbounded = 0;
}

static void flush(struct q_conn *c)
{
	if (c->state == Q_LOST || wire_flush(&c->wire) == 0)
		return;
	c->state = Q_LOST;
	snprintf(c->error, sizeof c->error, "connection: %m");
}

int q_send(struct q_conn *c)
{
	if (c->state != Q_LOST && has_queued(c))
		turn(c, POLLOUT);
	flush(c);
	return left(c);
}

// receive processes PDUs until the socket is empty: its caller is woken only by new data.
static void receive(struct q_conn *c, int events)
{
	do {
		if (c->wire.held) {
			prepare_immediate(c);
			c->wire.held = 0;
			c->wire.released = 1;
		}
		c->wire.more = 0;
		if (c->state != Q_LOST)
			turn(c, events);
	} while (c->state != Q_LOST && (c->wire.more || c->wire.held));
}

int q_serve(struct q_conn *c, int events)
{
	if (events & ~POLLOUT)
		receive(c, events & ~POLLOUT);
	return q_send(c);
}

void q_poll(struct q_conn *c, int timeout_ms)
{
	if (c->state == Q_LOST)
		return;
	struct pollfd p = {.fd = iscsi_get_fd(c->i), .events = iscsi_which_events(c->i) | (wire_has_unsent(&c->wire) ? POLLOUT : 0)};
	int n = poll(&p, 1, timeout_ms);
	if (n < 0 && errno != EINTR)
		lose(c, "poll");
	if (n > 0)
		q_serve(c, p.revents);
}

int q_fd(struct q_conn *c) { return iscsi_get_fd(c->i); }

static struct q_req *take(struct q_conn *c, uint64_t id)
{
	struct q_req *q = calloc(1, sizeof *q);
	if (!q)
		no_memory();
	q->c = c;
	q->r.id = id;
	q->next = c->live;
	if (c->live)
		c->live->prev = q;
	c->live = q;
	return q;
}

// detach gives a request its own buffer, with a copy of the data to send.
static void detach(struct q_req *q)
{
	if (q->own || !q->data.iov_len)
		return;
	if (!(q->own = malloc(q->data.iov_len)))
		no_memory();
	if (q->direction == DATA_OUT)
		memcpy(q->own, q->data.iov_base, q->data.iov_len);
	q->data.iov_base = q->own;
}

// give_back ends the use of the caller's memory. A write that failed may still have data in the
// queue of libiscsi. A target that reports success in the middle of the last PDU loses its
// connection: libiscsi fails without a vector (iscsi_write_to_socket in lib/socket.c).
static void give_back(struct q_req *q, int outcome)
{
	if (!q->task)
		return;
	if (q->direction == DATA_OUT && !q->c->ending && (outcome != Q_ANSWERED || q->r.status != SCSI_STATUS_GOOD)) {
		detach(q);
		return;
	}
	scsi_task_set_iov_in(q->task, NULL, 0);
	scsi_task_set_iov_out(q->task, NULL, 0);
}

static void finish(struct q_req *q, int outcome)
{
	struct q_conn *c = q->c;
	give_back(q, outcome);
	q->r.outcome = outcome;
	if (q->prev)
		q->prev->next = q->next;
	else
		c->live = q->next;
	if (q->next)
		q->next->prev = q->prev;
	q->after = NULL;
	*c->done_tail = q;
	c->done_tail = &q->after;
}

// rejected handles the Reject of a command. A command that the target has not counted leaves a gap in CmdSN,
// behind which it executes nothing (RFC 7143 section 7.3), so the session must end.
static void rejected(struct q_req *q, const unsigned char *header)
{
	q->r.status = header[AT_RESPONSE];
	if ((int32_t)(header_word(header, AT_EXPECTED_CMDSN) - q->task->cmdsn) <= 0)
		lose(q->c, "the target rejected a command");
	finish(q, Q_REJECTED);
}

// read_status fills in the result of a command that has a valid status.
static void read_status(struct q_req *q, int status, const unsigned char *header)
{
	struct scsi_task *t = q->task;
	q->r.status = status;
	// libiscsi parses the sense data even if there is none.
	if (status == SCSI_STATUS_CHECK_CONDITION && header_data_length(header) >= SHORTEST_SENSE) {
		q->r.key = t->sense.key;
		q->r.ascq = t->sense.ascq;
		// RECOVERED ERROR means success, unless it is deferred: then it is about an earlier command (SPC-4 4.5.6, 4.5.7).
		int current = t->sense.error_type == SCSI_SENSE_FIXED_CURRENT || t->sense.error_type == SCSI_SENSE_DESCRIPTOR_CURRENT;
		if (current && q->r.key == SCSI_SENSE_RECOVERED_ERROR)
			q->r.status = SCSI_STATUS_GOOD;
	}
	q->r.moved = t->expxferlen;
	if (t->residual_status == SCSI_RESIDUAL_UNDERFLOW)
		q->r.moved = t->residual <= (size_t)t->expxferlen ? t->expxferlen - (int)t->residual : 0;
	if (q->transferred < (uint32_t)q->r.moved)
		q->r.moved = q->transferred;
}

// incomplete reports whether a command with the status GOOD has moved other data than it should (RFC 7143
// section 11.4.5). A command that asks for a description may get less than it has space for, or a part. For
// a parameter list the residual count says nothing: tgt reports the whole list of an UNMAP as unused.
static int incomplete(const struct q_req *q)
{
	const struct scsi_task *t = q->task;
	if (q->r.status != SCSI_STATUS_GOOD)
		return 0;
	if (t->cdb[0] != SCSI_OPCODE_READ16 && t->cdb[0] != SCSI_OPCODE_WRITE16)
		return q->direction == DATA_OUT && q->transferred < (uint32_t)t->expxferlen;
	return q->r.moved != t->expxferlen || (t->residual_status == SCSI_RESIDUAL_OVERFLOW && t->residual > 0);
}

static void answered(struct iscsi_context *i, int status, void *data, void *priv)
{
	struct q_req *q = priv;
	const unsigned char *header = q->c->wire.received;
	int op = header_opcode(header);
	if (q->c->ending || status == SCSI_STATUS_CANCELLED) {
		finish(q, Q_GONE);
	} else if (op == OP_REJECT) {
		rejected(q, header);
	} else if (op == OP_RESPONSE && header[AT_RESPONSE] != 0) {
		// The status is valid only if the Response is 0, which libiscsi does not check (RFC 7143 section 11.4.2).
		q->r.status = header[AT_RESPONSE];
		finish(q, Q_TARGET_FAILURE);
	} else if (status >= SCSI_STATUS_REDIRECT || header_word(header, AT_TASK_TAG) != q->task->itt) {
		finish(q, Q_GONE);
	} else {
		read_status(q, status, header);
		finish(q, incomplete(q) ? Q_INCOMPLETE : Q_ANSWERED);
	}
}

void q_submit(struct q_conn *c, uint64_t id, int lun, unsigned char *cdb, int cdb_len,
	      int direction, unsigned char *buf, int len)
{
	static const int dirs[] = {SCSI_XFER_NONE, SCSI_XFER_READ, SCSI_XFER_WRITE};
	struct q_req *q = take(c, id);
	q->data = (struct scsi_iovec){.iov_base = buf, .iov_len = len};
	q->direction = direction;
	q->task = scsi_create_task(cdb_len, cdb, dirs[direction], len);
	if (q->task && direction == DATA_IN)
		scsi_task_set_iov_in(q->task, &q->data, 1);
	if (q->task && direction == DATA_OUT)
		scsi_task_set_iov_out(q->task, &q->data, 1);
	if (!q->task || iscsi_scsi_command_async(c->i, lun, q->task, answered, NULL, q) != 0)
		finish(q, Q_GONE);
}

static void managed(struct iscsi_context *i, int status, void *data, void *priv)
{
	struct q_req *q = priv;
	if (q->c->ending || status != SCSI_STATUS_GOOD || !data) {
		finish(q, Q_GONE);
		return;
	}
	q->r.status = (int)*(uint32_t *)data;
	finish(q, Q_ANSWERED);
}

// q_reset does not use iscsi_task_mgmt_lun_reset_async, which would first
// cancel every command of the context, those of other units too.
void q_reset(struct q_conn *c, uint64_t id, int lun)
{
	prepare_immediate(c);
	struct q_req *q = take(c, id);
	if (iscsi_task_mgmt_async(c->i, lun, ISCSI_TM_LUN_RESET, 0xffffffff, 0, managed, q) != 0)
		finish(q, Q_GONE);
}

static struct q_req *find(struct q_conn *c, uint64_t id)
{
	struct q_req *q = c->live;
	while (q && (q->r.id != id || !q->task))
		q = q->next;
	return q;
}

void q_detach(struct q_conn *c, uint64_t id)
{
	struct q_req *q = find(c, id);
	if (q)
		detach(q);
}

void q_abort(struct q_conn *c, uint64_t id, uint64_t victim)
{
	prepare_immediate(c);
	struct q_req *v = find(c, victim), *q = take(c, id);
	if (!v || iscsi_task_mgmt_async(c->i, v->task->lun, ISCSI_TM_ABORT_TASK, v->task->itt, v->task->cmdsn, managed, q) != 0)
		finish(q, Q_GONE);
}

void q_forget(struct q_conn *c, uint64_t id)
{
	struct q_req *q = find(c, id);
	if (q)
		iscsi_scsi_cancel_task(c->i, q->task); // which calls answered
}

// pinged ends the session if the target rejects a NOP-Out, which has a CmdSN like a command.
static void pinged(struct iscsi_context *i, int status, void *data, void *priv)
{
	if (status == SCSI_STATUS_ERROR)
		lose(priv, "NOP-OUT");
}

int q_ping(struct q_conn *c)
{
	if (iscsi_get_nops_in_flight(c->i) >= MAX_PINGS)
		lose_with(c, "the target answers no NOP-OUT", NULL);
	else if (iscsi_nop_out_async(c->i, pinged, NULL, 0, c) != 0)
		lose(c, "NOP-OUT");
	return q_send(c);
}

int q_collect(struct q_conn *c, struct q_result *out, int max)
{
	int n = 0;
	while (c->done && n < max) {
		struct q_req *q = c->done;
		c->done = q->after;
		if (!c->done)
			c->done_tail = &c->done;
		out[n] = q->r;
		n++;
		if (c->i && (q->direction == DATA_OUT || q->r.outcome != Q_ANSWERED)) {
			q->after = c->retired;
			c->retired = q;
		} else {
			release(q);
		}
	}
	return n;
}

static void parted(struct iscsi_context *i, int status, void *data, void *priv)
{
	struct q_conn *c = priv;
	if (!c->ending)
		c->state = Q_LOST;
}

int q_logout(struct q_conn *c)
{
	if (c->state != Q_UP)
		return -1;
	c->logged_out = 1;
	prepare_immediate(c);
	return iscsi_logout_async(c->i, parted, c);
}

// q_end ends the connection. Every request that is left becomes collectable as
// gone.
void q_end(struct q_conn *c)
{
	c->ending = 1;
	c->state = Q_LOST;
	if (iscsi_get_fd(c->i) >= 0)
		shutdown(iscsi_get_fd(c->i), SHUT_RDWR); // wakes the goroutines that wait on a duplicate descriptor
	iscsi_destroy_context(c->i);
	c->i = NULL;
	while (c->live)
		finish(c->live, Q_GONE);
	reap(c);
}

// q_free frees what q_end has left, collected or not.
void q_free(struct q_conn *c)
{
	while (c->done) {
		struct q_req *q = c->done;
		c->done = q->after;
		release(q);
	}
	reap(c);
	wire_free(&c->wire);
	free(c->found);
	free(c);
}
