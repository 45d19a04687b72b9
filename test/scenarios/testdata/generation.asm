# A guest of one boot sector, for a VM with 32 MiB. Three times a second it prints "G BOOT ID" on its serial port: a number that
# differs for each boot, and the 16 bytes of its VM Generation ID, or zeros if it has none. It obeys the power button.
# It finds the ID as the ACPI method ADDR does: 40 bytes after the address in the object VGIA (docs/specs/vmgenid.rst of QEMU).
# To rebuild: as -o generation.o generation.asm && ld -Ttext=0x7c00 --oformat binary -o generation.bin generation.o
	.code16
	.globl _start

	.set COM1, 0x3f8
	.set PM1_STATUS, 0x600		# where SeaBIOS puts the ACPI registers (ACPI 6.5, 4.8.3)
	.set PM1_ENABLE, 0x602
	.set PM1_CONTROL, 0x604
	.set POWER_BUTTON, 0x100
	.set SLEEP_S5, 0x2000
	.set TOP, 32 << 20		# the ACPI tables are in the last MiB

_start:	xor %ax, %ax
	mov %ax, %ds
	mov %ax, %ss
	mov $0x7c00, %sp
	mov $PM1_ENABLE, %dx
	mov $POWER_BUTTON, %ax
	out %ax, %dx
	rdtsc
	mov %eax, boot

	call flatten
	mov $TOP-16, %esi
1:	dec %esi
	cmp $TOP-(1 << 20), %esi
	jb report
	cmpl $0x41494756, %fs:(%esi)	# "VGIA"
	jne 1b
	cmpb $0x0c, %fs:4(%esi)		# AML's DWordPrefix
	jne 1b
	mov %fs:5(%esi), %eax
	add $40, %eax
	mov %eax, id

report:	call flatten
	mov $COM1, %dx
	mov $'G', %al
	out %al, %dx
	mov $boot, %esi
	mov $4, %cx
	call bytes
	mov id, %esi
	mov $16, %cx
	call bytes
	mov $'\n', %al
	out %al, %dx

	sti
	mov $6, %cx			# timer ticks of 55 ms
1:	hlt
	loop 1b
	mov $PM1_STATUS, %dx
	in %dx, %ax
	test $POWER_BUTTON, %ax
	jz report
	mov $PM1_CONTROL, %dx
	mov $SLEEP_S5, %ax
	out %ax, %dx
	jmp report

# Prints a space, and %cx bytes at %esi in hexadecimal.
bytes:	mov $' ', %al
	out %al, %dx
	mov $digits, %bx
1:	mov %fs:(%esi), %al
	shr $4, %al
	xlat
	out %al, %dx
	mov %fs:(%esi), %al
	and $15, %al
	xlat
	out %al, %dx
	inc %esi
	loop 1b
	ret

# Lets %fs reach all memory. Interrupts stay off, because the BIOS may load the register again.
flatten:
	cli
	lgdt gdt
	mov %cr0, %eax
	inc %ax
	mov %eax, %cr0
	mov $8, %bx
	mov %bx, %fs
	dec %ax
	mov %eax, %cr0
	ret

digits:	.ascii "0123456789abcdef"
gdt:	.word 15			# the unused first descriptor holds the table's size and address
	.long gdt
	.word 0
	.quad 0x00cf92000000ffff
boot:	.long 0
id:	.long zeros
zeros:	.fill 16
	.org 510
	.word 0xaa55
