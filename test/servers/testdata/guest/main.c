// A guest without an operating system, in real mode. It appends numbered records to its disk, and answers
// queries on the network with the number of the last record that the disk has acknowledged.
// guest_test.go has the other side of both formats.
#include "guest.h"

// Record n is in sector FIRST_RECORD + n, from n = 1 on.
#define FIRST_RECORD 2048
#define MAX_RECORDS 65536
#define TICKS_PER_RECORD 2 // of the BIOS timer, which has 18.2 Hz
#define TICKS_PER_CALL 8

#define ETHERTYPE 0xb588 // 0x88b5, "local experimental" in IEEE Std 802, in network byte order
enum { HELLO = 'H', QUERY = 'Q', QUERY_TPM = 'T', REPLY = 'R' };

struct frame {
	u8 to[6], from[6];
	u16 type, kind;
	u32 boot, acknowledged, errors;
	u32 hypervisor[3];
	u8 pcr[32];
	u32 rtc, tsc;
};

extern u8 boot_drive;
static union {
	struct { u32 number, boot; };
	u8 bytes[512];
} record;
static struct frame state;

static void print(const char *text) {
	while (*text)
		outb(0x3f8, *text++);
}

// transfer reads (0x42) or writes (0x43) a record. The BIOS's virtio driver does not negotiate a write
// cache, so QEMU flushes each write before it completes.
static int transfer(u8 function, u32 n) {
	struct { u16 size, sectors, offset, segment; u32 lba[2]; } packet = {16, 1, (u32)&record, 0, {FIRST_RECORD + n, 0}};
	u16 ax = function << 8;
	u8 failed;
	asm volatile("int $0x13; setc %1" : "+a"(ax), "=qm"(failed) : "d"(boot_drive), "S"(&packet) : "memory", "cc");
	state.errors += failed;
	return !failed;
}

static u32 last_record(void) {
	u32 written = 0, blank = MAX_RECORDS;
	while (blank - written > 1) {
		u32 n = (written + blank) / 2;
		if (transfer(0x42, n) && record.number == n)
			written = n;
		else
			blank = n;
	}
	return written;
}

// read_pcr reads the SHA-256 value of PCR 4, into which the BIOS has measured the boot sector: TPM2_PCR_Read
// (TPM 2.0 Library, part 3, 22.4) through TCG_PassThroughToTPM (TCG PC Client Implementation for BIOS).
static void read_pcr(u8 *digest) {
	static u8 in[] = {28, 0, 0, 0, 80, 0, 0, 0, 0x80, 1, 0, 0, 0, 20, 0, 0, 1, 0x7e, 0, 0, 0, 1, 0, 0x0b, 3, 1 << 4, 0, 0};
	static u8 out[80];
	u32 result = 0xbb02;
	asm volatile("int $0x1a" : "+a"(result) : "b"(0x41504354), "c"(0), "d"(0), "D"(in), "S"(out) : "memory", "cc");
	if (result == 0)
		copy(digest, out + 4 + 30, 32);
}

// read_clocks reads the time of day from the BIOS (int 1Ah, function 2), and the time stamp counter.
static void read_clocks(struct frame *f) {
	u16 ax = 0x0200, hours_minutes = 0, seconds = 0;
	u32 low, high;
	asm volatile("int $0x1a" : "+a"(ax), "+c"(hours_minutes), "+d"(seconds) : : "cc");
	asm volatile("rdtsc" : "=a"(low), "=d"(high));
	f->rtc = (u32)hours_minutes << 8 | seconds >> 8;
	f->tsc = high << 12 | low >> 20;
}

static void send(const u8 *to, u16 kind, int with_pcr) {
	struct frame f;
	copy(&f, &state, sizeof f);
	copy(f.to, to, 6);
	f.kind = kind;
	read_clocks(&f);
	if (with_pcr)
		read_pcr(f.pcr);
	nic_send(&f, sizeof f);
}

static void print_reached(const u8 *mac) {
	print("reached");
	for (int i = 0; i < 6; i++) {
		char text[] = {i ? ':' : ' ', "0123456789abcdef"[mac[i] >> 4], "0123456789abcdef"[mac[i] & 15], 0};
		print(text);
	}
	print("\n");
}

static int addressed_to_me(const struct frame *f) {
	for (int i = 0; i < 6; i++)
		if (f->to[i] != state.from[i])
			return f->to[0] == 0xff;
	return 1;
}

static void serve(void) {
	for (struct frame f; nic_receive(&f, sizeof f);) {
		if (f.type != ETHERTYPE || !addressed_to_me(&f))
			continue;
		if (f.kind == REPLY)
			print_reached(f.from);
		else if (f.kind != HELLO)
			send(f.from, REPLY, f.kind == QUERY_TPM);
	}
}

void main(void) {
	static const u8 broadcast[] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
	u32 leaf = 0x40000000;
	asm volatile("cpuid" : "+a"(leaf), "=b"(state.hypervisor[0]), "=c"(state.hypervisor[1]), "=d"(state.hypervisor[2]));
	asm volatile("rdtsc" : "=a"(state.boot) : : "edx");
	state.type = ETHERTYPE;
	state.acknowledged = last_record();
	int has_nic = nic_start(state.from);
	if (has_nic)
		send(broadcast, HELLO, 0); // like the ARP or DHCP of an operating system, this tells the switches where it is
	print("booted\n");
	for (u32 tick = 0;; tick++) {
		asm volatile("hlt");
		if (tick % TICKS_PER_RECORD == 0 && state.acknowledged < MAX_RECORDS - 1) {
			record.number = state.acknowledged + 1;
			record.boot = state.boot;
			state.acknowledged += transfer(0x43, record.number);
		}
		if (!has_nic)
			continue;
		serve();
		// A guest that calls others teaches the switches where it is, which would hide a migration that
		// announces nothing. So only some do.
		if (CALLS_OTHERS && tick % TICKS_PER_CALL == 0)
			send(broadcast, QUERY, 0);
	}
}
