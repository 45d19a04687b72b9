package minivm

// KeepsText is a script that lists the VM's hardware, stores a text in the TPM, and reports repeatedly
// whether it is still there. The bytes are TPM2_NV_Read, and once TPM2_NV_DefineSpace and TPM2_NV_Write (TPM
// 2.0 Library, Part 3, 31).
const KeepsText = `
ask() { printf "$1" | dd bs=64 2>/dev/null >&3; dd bs=4096 count=1 <&3 2>/dev/null; }
auth='\0\0\0\011\100\0\0\011\0\0\0\0\0'
index='\001\120\0\026'
have() { ask "\200\002\0\0\0\043\0\0\001\116\100\0\0\001$index$auth\0\010\0\0" | grep -a -o quorate1; }
exec 3<>/dev/tpm0
for i in $(seq 50); do ls /sys/block | grep -q '[sv]d' && break; sleep 0.1; done
echo "efi: $(ls -d /sys/firmware/efi) secure boot: $(dmesg | grep -c 'Secure boot enabled') disks: $(ls /sys/block | ` +
	`grep -v -e sr -e loop | tr '\n' ' ')cards: $(ls /sys/class/net | grep -v lo | tr '\n' ' ')"
have && echo "it was there"
have || { ask "\200\002\0\0\0\055\0\0\001\052\100\0\0\001$auth\0\0\0\016$index\0\013\002\006\0\006\0\0\0\010" >/dev/null
	ask "\200\002\0\0\0\053\0\0\001\067\100\0\0\001$index$auth\0\010quorate1\0\0" >/dev/null; }
n=0
while true; do n=$((n+1)); echo "tpm: $(have) $n"; sleep 0.2; done
`
