package servers

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"quorate/test/kit/terminal"
)

const (
	// appliance is the variant of servers that are installed from the ISO image.
	appliance    = "appliance"
	rootPassword = "open sesame"
)

// restartScript starts the emulator again after each reset, with the time of a clock that has run $2 times slower since the file $1.
const restartScript = `epoch=$(stat -c %Y "$1") slowdown=$2
shift 2
while "$@" -rtc "base=$(date -u -d "@$((epoch + ($(date +%s) - epoch) / slowdown))" +%FT%T)"; do :; done`

func (s *server) diskPath(serial string) string { return s.path("disk." + serial) }

// insertDisk gives the server an empty disk from its next start on.
func (s *server) insertDisk(t *testing.T, serial, size string) {
	local(t, "truncate", "-s", size, s.diskPath(serial))
}

// eraseFirmware leaves only Microsoft's keys, and no boot entries.
func (s *server) eraseFirmware(t *testing.T) {
	local(t, "cp", s.bed.tree+"/usr/share/OVMF/OVMF_VARS_4M.ms.fd", s.path("firmware"))
}

// powerOnAppliance starts s1 with a BIOS, and s2 with Secure Boot. A disk is NVMe if its serial number says so, and otherwise SCSI.
// With more than 4 GiB of memory, SeaBIOS 1.16 does not boot from NVMe.
func (s *server) powerOnAppliance(t *testing.T, more ...[]string) {
	argv := slices.Concat([]string{"sh", "-c", restartScript, "sh", s.bed.dir + "/state/epoch", fmt.Sprint(slowdown)}, s.emulator())
	argv = append(argv, "-vga", "std", "-device", "virtio-scsi-pci", "-serial", "chardev:console",
		"-chardev", "socket,id=console,server=on,wait=off,path="+s.path("serial")+",logappend=on,logfile="+s.path("console"))
	if s == s.bed.s2 {
		argv = append(argv, "-machine", "smm=on", "-global", "driver=cfi.pflash01,property=secure,value=on",
			"-drive", "if=pflash,format=raw,readonly=on,file="+s.bed.tree+"/usr/share/OVMF/OVMF_CODE_4M.secboot.fd",
			"-drive", "if=pflash,format=raw,file="+s.path("firmware"))
	}
	disks, err := filepath.Glob(s.diskPath("*"))
	must(t, err)
	for i, path := range disks {
		serial := filepath.Ext(path)[1:]
		device := "scsi-hd"
		if strings.HasSuffix(serial, "nvme") {
			device = fmt.Sprint("nvme,bus=bay", i)
			argv = append(argv, "-device", fmt.Sprintf("pcie-root-port,id=bay%d,slot=%[1]d", i))
		}
		options := fmt.Sprintf("%s,drive=disk%d,id=%s,serial=%[3]s", device, i, serial)
		if s == s.bed.s1 {
			options += fmt.Sprint(",bootindex=", 1+i)
		}
		argv = append(argv, "-device", options,
			"-drive", fmt.Sprintf("if=none,id=disk%d,format=raw,cache=unsafe,discard=unmap,detect-zeroes=unmap,file=%s", i, path))
	}
	s.start(t, append(argv, slices.Concat(more...)...))
}

func usbStick(file, options string) []string {
	return []string{
		"-device", "usb-ehci", "-drive", "if=none,id=stick,format=raw,snapshot=on,file=" + file,
		"-device", "usb-storage,drive=stick,removable=on" + options,
	}
}

func virtualCD(file, options string) []string {
	return []string{"-drive", "if=none,id=cd,format=raw,media=cdrom,file=" + file, "-device", "scsi-cd,drive=cd" + options}
}

// checkHostKey trusts the first key of a server. That must survive updates and a new installation with the same identity.
func (s *server) checkHostKey(_ string, _ net.Addr, key ssh.PublicKey) error {
	known, err := os.ReadFile(s.path("hostkey"))
	if err != nil {
		return os.WriteFile(s.path("hostkey"), key.Marshal(), 0o644)
	}
	if !bytes.Equal(known, key.Marshal()) {
		return fmt.Errorf("the host key of %s has changed", s.name)
	}
	return nil
}

// watchSerial returns a function that waits for a text which the server writes from now on, and after the previous text.
func (s *server) watchSerial(t *testing.T) (awaitText func(string)) {
	earlier, _ := os.ReadFile(s.path("console"))
	offset := len(earlier)
	return func(text string) {
		t.Helper()
		await(t, fmt.Sprintf("%q on the serial port", text), func() error {
			all, _ := os.ReadFile(s.path("console"))
			at := bytes.Index(all[offset:], []byte(text))
			if at < 0 {
				return fmt.Errorf("it is not in %s", s.path("console"))
			}
			offset += at + len(text)
			return nil
		})
	}
}

// serialPort is a terminal at a server's first serial port.
type serialPort struct {
	*terminal.Terminal
	t    *testing.T
	conn net.Conn
}

// openSerial needs a server that has booted, because a key stops the countdown of GRUB.
func (s *server) openSerial(t *testing.T) *serialPort {
	conn, err := net.Dial("unix", s.path("serial"))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	port := &serialPort{terminal.Attach(conn), t, conn}
	port.Type(terminal.Redraw)
	return port
}

// answer takes pairs of a text to wait for, and the keys to type then.
func (p *serialPort) answer(pairs ...string) {
	p.t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		p.find(regexp.QuoteMeta(pair[0]))
		p.t.Logf("the serial console shows\n%s", p.Text())
		p.Type(pair[1])
	}
}

// find waits for a pattern, and returns its groups as one text.
func (p *serialPort) find(pattern string) string {
	p.t.Helper()
	var found []string
	await(p.t, pattern, func() error {
		if found = regexp.MustCompile(pattern).FindStringSubmatch(p.Text()); found == nil {
			return fmt.Errorf("the serial console shows\n%s", p.Text())
		}
		return nil
	})
	return strings.Join(found[1:], "")
}

// inMenu unlocks the server's screen, chooses an item by its number, and answers the pages that follow.
func (s *server) inMenu(t *testing.T, item string, pairs ...string) {
	port := s.openSerial(t)
	defer port.conn.Close()
	port.answer("Server "+s.name, "\r", "Unlock", rootPassword+"\r", "Open a shell", item+"\r")
	port.answer(pairs...)
}

func (s *server) execute(t *testing.T, command string, arguments map[string]any) {
	t.Helper()
	m := s.monitor(t)
	defer m.Close()
	must(t, m.Execute(t.Context(), command, arguments, nil))
}

func (s *server) takePicture(t *testing.T, name string) {
	s.execute(t, "screendump", map[string]any{"filename": s.bed.dir + "/" + s.name + " " + name + ".png", "format": "png"})
}

// screenText reads the memory of VGA's text mode, which a server with a BIOS uses: a character and its colour for each of 80 x 25 cells.
func (s *server) screenText(t *testing.T) string {
	const address, size = 0xb8000, 80 * 25 * 2
	s.execute(t, "pmemsave", map[string]any{"val": address, "size": size, "filename": s.path("screen")})
	var text []byte
	for cell := range slices.Chunk([]byte(readFile(t, s.path("screen"))), 2) {
		text = append(text, cell[0])
	}
	return string(text)
}

// answerAtKeyboard is serialPort.answer for the server's own screen and keyboard.
func (s *server) answerAtKeyboard(t *testing.T, pairs ...string) {
	t.Helper()
	names := map[rune]string{'\r': "ret", '\t': "tab", ' ': "spc", '.': "dot", '/': "slash"}
	for pair := range slices.Chunk(pairs, 2) {
		await(t, pair[0], func() error {
			if _, err := os.Stat(s.path("qmp")); err != nil {
				return err
			}
			if text := s.screenText(t); !strings.Contains(text, pair[0]) {
				return fmt.Errorf("the screen shows %q", strings.Fields(text))
			}
			return nil
		})
		s.takePicture(t, pair[0])
		for _, key := range pair[1] {
			name, special := names[key]
			if !special {
				name = string(key)
			}
			s.execute(t, "send-key", map[string]any{"keys": []any{map[string]string{"type": "qcode", "data": name}}, "hold-time": 30})
		}
	}
}
