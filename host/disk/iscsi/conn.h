// A thin layer over libiscsi's asynchronous API: one connection, requests whose data
// stays in the caller's memory, and a list of finished requests to collect. A connection is
// used by one thread at a time.
#ifndef QUORATE_ISCSI_CONN_H
#define QUORATE_ISCSI_CONN_H

#include <stdint.h>
#include <stdlib.h>

enum { Q_CONNECTING = 0, Q_UP = 1, Q_LOST = -1 };
// Outcomes of a request. With any but Q_ANSWERED, a command may or may not have been executed.
enum {
	Q_ANSWERED = 0,
	Q_GONE = 1,           // there was no response
	Q_TARGET_FAILURE = 2, // the response has no valid status
	Q_REJECTED = 3,       // the target sent a Reject
	Q_INCOMPLETE = 4,     // the status is GOOD, but the amount of data was not the command's
};
// Flags for the follow-up work after a call: Q_ROOM, data is waiting for a writable socket; Q_NEWS,
// requests have finished, or the connection was lost.
enum { Q_ROOM = 1, Q_NEWS = 2 };

struct q_conn;

struct q_result {
	uint64_t id;
	int outcome;
	int status; // SCSI status, task management response, Response code of a failure, or reason of a Reject
	int key, ascq;
	int moved;
};

struct q_conn *q_new(const char *initiator, const char *target, uint32_t isid, uint32_t qualifier,
		     const char *user, const char *password, const char *peer_user, const char *peer_password,
		     int timeout_ms);
int q_connect(struct q_conn *c, const char *portal);
// q_login_status returns the class and detail of the target's last Login Response, or -1 if there was none.
// After a redirection, q_redirection returns its TargetAddress.
int q_login_status(struct q_conn *c);
const char *q_redirection(struct q_conn *c);
int q_discover(struct q_conn *c);
const char *q_discovered(struct q_conn *c);
int q_state(struct q_conn *c);
const char *q_error(struct q_conn *c);

// q_poll polls the connection with a timeout, and services libiscsi once.
void q_poll(struct q_conn *c, int timeout_ms);
// The following functions return the flags for the follow-up work.
//
// q_serve does what can be done without waiting, beginning with the events (POLLIN, POLLOUT)
// that were seen.
int q_serve(struct q_conn *c, int events);
// q_send sends as much queued data as the socket accepts.
int q_send(struct q_conn *c);
int q_ping(struct q_conn *c);

// q_submit queues a command, which the next q_send or q_serve sends. buf is used until the request
// has finished, or until q_detach.
void q_submit(struct q_conn *c, uint64_t id, int lun, unsigned char *cdb, int cdb_len,
	      int direction, unsigned char *buf, int len);
// q_reset queues LOGICAL UNIT RESET, and q_abort ABORT TASK for the request with the number victim.
void q_reset(struct q_conn *c, uint64_t id, int lun);
void q_abort(struct q_conn *c, uint64_t id, uint64_t victim);
// q_detach lets a request that has not finished continue with memory of its own.
void q_detach(struct q_conn *c, uint64_t id);

int q_fd(struct q_conn *c);
int q_collect(struct q_conn *c, struct q_result *out, int max);
// q_forget marks a request that will never get a response as collectable, with the outcome Q_GONE.
void q_forget(struct q_conn *c, uint64_t id);
int q_logout(struct q_conn *c);
void q_end(struct q_conn *c);
void q_free(struct q_conn *c);

#endif
