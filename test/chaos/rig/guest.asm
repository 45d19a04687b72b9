# A guest of one boot sector. The layout of its disk and its output are described in guest.go.
# To rebuild guest.bin: as -o guest.o guest.asm && ld -Ttext=0x7c00 --oformat binary -o guest.bin guest.o
	.code16
	.globl _start

	.set SLOTS, 64
	.set HEAD, 0x7e00		# the newest record: number, nonce, nonce of its parent
	.set SECTOR, 0x8000		# the sector that was read or is written
	.set COM1, 0x3f8
	.set PM1_STATUS, 0x600		# where SeaBIOS puts the ACPI registers (ACPI 6.5, 4.8.3)
	.set PM1_ENABLE, 0x602
	.set PM1_CONTROL, 0x604
	.set POWER_BUTTON, 0x100
	.set SLEEP_S5, 0x2000
	.set READ, 0x4200		# functions of int 0x13
	.set WRITE, 0x4300

_start:	xor %ebx, %ebx
	mov %bx, %ds
	mov %bx, %es
	mov %bx, %ss
	mov $0x7c00, %sp
	cld
	sti
	mov %dl, drive
	mov $PM1_ENABLE, %dx
	mov $POWER_BUTTON, %ax
	out %ax, %dx
	mov %ebx, HEAD

find_head:
	inc %bx
	call read_block
	cmp HEAD, %eax
	jb 1f
	call take_head
1:	cmp $SLOTS, %bx
	jb find_head
	mov $'B', %al
	call report_head

check_ballast:
	inc %bx
	cmp blocks, %bx
	jae check_chain
	call read_block
	cmp %ebx, %eax
	call require_equal
	jmp check_ballast

check_chain:
	mov HEAD, %ebp
	mov HEAD+4, %edi
	mov $SLOTS, %cx
1:	call check_record
	mov SECTOR+8, %edi
	sub $1, %ebp
	jbe idle
	loop 1b

idle:	mov $3, %cx			# timer ticks of 55 ms
1:	hlt
	loop 1b
	mov $PM1_STATUS, %dx
	in %dx, %ax
	test $POWER_BUTTON, %ax
	jz append
	mov $PM1_CONTROL, %dx
	mov $SLEEP_S5, %ax
	out %ax, %dx
	jmp idle

append:	mov HEAD, %ebp
	mov HEAD+4, %edi
	call check_record
	inc %ebp
	call read_slot			# must hold the record of the previous lap, or nothing
	mov %ebp, %edx
	sub $SLOTS, %edx
	jae 1f
	xor %edx, %edx
1:	cmp %edx, %eax
	call require_equal
	rdtsc
	mov %ebp, SECTOR
	mov %eax, SECTOR+4
	mov %edi, SECTOR+8
	mov $WRITE, %ax
	call transfer
	call take_head
	mov $'W', %al
	call report_head
	jmp idle

take_head:
	mov $SECTOR, %si
	mov $HEAD, %di
	mov $12, %cx
	rep movsb
	ret

# Reads the slot of record %ebp, which must have the nonce %edi.
check_record:
	call read_slot
	cmp %ebp, %eax
	jne require_equal
	cmp SECTOR+4, %edi
require_equal:
	je 1f
	mov $'X', %al
	mov $SECTOR, %si
	call report
1:	ret

# Reads the slot of record %ebp, or block %bx. %bx is the block afterwards, and %eax its first word.
read_slot:
	mov %bp, %bx
	and $SLOTS-1, %bx
	inc %bx
read_block:
	mov $READ, %ax
transfer:
	pushal
	shl $7, %ebx			# 128 sectors in a block
	mov %ebx, packet+8
	movw $1, packet+2
	mov $packet, %si
	mov drive, %dl
	int $0x13
	jnc 1f
	mov $'E', %al
	call report_head
	hlt
	popal
	jmp transfer
1:	popal
	mov SECTOR, %eax
	ret

# Prints the letter %al and the record at %si twice: a migration may split one line between two nodes.
report_head:
	mov $HEAD, %si
report:	call line
line:	pushal
	mov $COM1, %dx
	out %al, %dx
	mov $3, %bp
1:	mov $' ', %al
	out %al, %dx
	lodsl
	mov %eax, %edi
	mov $8, %cx
2:	rol $4, %edi
	mov %di, %ax
	and $15, %al
	mov $digits, %bx
	xlat
	out %al, %dx
	loop 2b
	dec %bp
	jnz 1b
	mov $'\n', %al
	out %al, %dx
	popal
	ret

digits:	.ascii "0123456789abcdef"
drive:	.byte 0
packet:	.word 16, 1, SECTOR, 0		# size, sectors, buffer
	.quad 0				# first sector
	.org 508
blocks:	.word 0				# of the disk that have data; set by WriteGuest
	.word 0xaa55
