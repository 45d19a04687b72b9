package servers

import (
	"regexp"
	"strings"
	"testing"
)

// firstHour runs the commands of docs/start/first-hour.md verbatim, and performs the manual steps between them. The
// test's guest replaces the Debian image.
func firstHour(t *testing.T, b *bed) {
	b.reset(t)
	b.install(t, "current.deb")
	const image = "debian-12-nocloud-amd64.qcow2"
	local(t, "qemu-img", "convert", "-O", "qcow2", b.dir+"/share/guest.raw", b.dir+"/share/"+image)
	b.s1.run(t, "cp "+sharePath+"/"+image+" .")

	var web *guest
	var printed, pasted string
	steps := regexp.MustCompile(`(?m)^s([12])# (.*)$|^Switch s2 (off|on)|Switch s2 (on) again`).FindAllStringSubmatch(readFile(t,
		"../../docs/start/first-hour.md"), -1)
	for _, step := range steps {
		switch command := step[2]; {
		case step[3] == "off":
			web.check(t, b.s1, 1)
			b.s2.cutPower(t)
			b.s1.awaitVM(t, "web1", b.s1)
			web.check(t, b.s1, 2)
		case command == "":
			b.boot(t, b.s2)
			b.awaitHealthy(t)
		case strings.HasPrefix(command, "read "):
			pasted = command + " <<'END'\n" + printed + "\nEND\n" // each command has a shell of its own
		case step[1] == "2":
			printed = b.s2.run(t, command)
		case strings.Contains(command, "$LINE"):
			printed = b.s1.run(t, pasted+command)
		default:
			printed = b.s1.run(t, command)
		}
		if strings.HasPrefix(step[2], "clusterctl vm create web1 ") { // it also starts the VM
			web = b.observe(t, "web1")
		}
	}
	if !regexp.MustCompile(`(?m)^s2 +up`).MatchString(printed) {
		t.Fatalf("the last command printed\n%s\nwant a list of nodes in which s2 is up", printed)
	}
	b.markUsable(t)
	b.deleteAfterwards(t, "web1")
	web.check(t, b.s2, 2)
}
